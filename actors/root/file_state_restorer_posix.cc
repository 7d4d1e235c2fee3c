// Records of version 6: what feature level 4 brought.
#include "actors/fs/limits.h"
#include "actors/fs/posix_acl.h"
#include "actors/objects/object_keys.h"
#include "actors/root/file_state_restorer.h"
#include "runtime/names.h"

namespace sandstore {

StateRestorer::Problem FileStateRestorer::read_attribute(StateDecoder& in) {
    Namespace& files = state_.namespace_;
    const uint64_t id = in.number();
    const std::string_view name = in.text(kNameBytesMax);
    const std::string_view value = in.text(kAttributeValueBytesMax);
    if (in.damaged()) return "A record is truncated";
    const Inode* inode = files.inodes_.find(id);
    if (inode == nullptr || !EntryOrder()(last_attribute_, EntryView{id, name})) return "Attributes are out of order";
    if (name == AttributeTable::kLinkTarget) {
        if (inode->kind != InodeKind::kSymbolicLink || inode->size != value.size() || value.empty()) {
            return "A link target belongs to no symbolic link";
        }
        --link_targets_;
    }
    const bool is_acl = name == AttributeTable::kAccessAcl || name == AttributeTable::kDefaultAcl;
    if (is_acl && !PosixAcl::parse(value)) return "Invalid access control list";
    files.attributes_.set(id, name, std::string(value));
    if (name.starts_with(kOwnAttributes) && inode->is_directory()) files.learn_bounds(id);
    last_attribute_ = {id, std::string(name)};
    return {};
}

// --- Open files ------------------------------------------------------------------------------------------------------

StateRestorer::Problem FileStateRestorer::read_client(StateDecoder& in) {
    const uint64_t session = in.number();
    OpenFiles::Client client;
    client.seen_index = in.number();
    client.ends_us = in.number();
    if (in.damaged()) return "A record is truncated";
    if (session <= last_client_ || client.seen_index > state_.applied_index_) return "Clients are out of order";
    if (!state_.namespace_.open_files_.restore_client(session, client)) return "A client is duplicated";
    last_client_ = session;
    return {};
}

StateRestorer::Problem FileStateRestorer::read_removed_file(StateDecoder& in) {
    Namespace& files = state_.namespace_;
    const uint64_t id = in.number();
    const uint64_t index = in.number();
    if (in.damaged()) return "A record is truncated";
    const Inode* inode = files.inodes_.find(id);
    if (id <= last_removed_ || index > state_.applied_index_) return "Removed files are out of order";
    const bool removed = inode != nullptr && !inode->is_directory() && inode->links == 0 && !inode->is_named;
    if (!removed || !files.open_files_.restore_removed(id, index)) return "A removed file has a name";
    last_removed_ = id;
    return {};
}

StateRestorer::Problem FileStateRestorer::read_file_use(StateDecoder& in) {
    OpenFiles::Use use;
    use.session = in.number();
    use.inode = in.number();
    if (in.damaged()) return "A record is truncated";
    if (use <= last_use_) return "Uses of removed files are out of order";
    if (!state_.namespace_.open_files_.restore_use(use.session, use.inode))
        return "An open unlinked file is not recorded as removed";
    last_use_ = use;
    return {};
}

// --- Locks -----------------------------------------------------------------------------------------------------------

StateRestorer::Problem FileStateRestorer::read_lock_fields(StateDecoder& in, LockTable::Lock* lock) const {
    lock->session = in.number();
    lock->owner = in.number();
    lock->begin = in.number();
    lock->end = in.number();
    const uint64_t process = in.number();
    const uint64_t flags = in.number();
    if (in.damaged()) return "A record is truncated";
    if (lock->begin >= lock->end || process > UINT32_MAX || flags > 3) return "Invalid lock record";
    lock->process = static_cast<uint32_t>(process);
    lock->whole_file = (flags & 2) != 0;
    lock->is_write = (flags & 1) != 0;
    return {};
}

StateRestorer::Problem FileStateRestorer::read_lock(StateDecoder& in) {
    Namespace& files = state_.namespace_;
    LockTable::Key key;
    key.inode = in.number();
    key.number = in.number();
    LockTable::Lock lock;
    if (Problem problem = read_lock_fields(in, &lock); !problem.empty()) return problem;
    const bool fits = key > last_lock_ && key.number < files.locks_.next_number() && files.inodes_.find(key.inode) &&
                      files.locks_.size() < kLocksMax;
    if (!fits) return "Locks are out of order";
    files.locks_.restore(key, lock);
    if (!files.open_files_.is_client(lock.session)) files.locks_.restore_ended(lock.session);
    last_lock_ = key;
    return {};
}

StateRestorer::Problem FileStateRestorer::read_waiting_lock(StateDecoder& in) {
    Namespace& files = state_.namespace_;
    const uint64_t id = in.number();
    LockTable::Waiting waiting;
    waiting.inode = in.number();
    if (Problem problem = read_lock_fields(in, &waiting.lock); !problem.empty()) return problem;
    // It has the number of the entry that made it wait.
    const bool fits = id > last_waiting_ && id <= state_.applied_index_ && files.inodes_.find(waiting.inode) &&
                      files.locks_.waiting().size() < kWaitingLocksMax;
    if (!fits) return "Lock waiters are out of order";
    files.locks_.restore_waiting(id, waiting);
    last_waiting_ = id;
    return {};
}

StateRestorer::Problem FileStateRestorer::read_group(StateDecoder& in) {
    const uint64_t id = in.number();
    const uint64_t kind = in.number();
    GroupTable::Group group;
    group.name = in.text(GroupTable::kNameBytesMax);
    group.from = in.text(GroupTable::kKeyBytesMax);
    group.to = in.text(GroupTable::kKeyBytesMax);
    group.created = in.number();
    group.epoch = in.number();
    const uint64_t parent = in.number();
    const uint64_t marks = in.number();
    group.begins = (marks & kGroupBegins) != 0;
    if ((marks & kGroupRecovered) != 0) group.recovered_at = in.number();
    group.feature_level = static_cast<uint32_t>(in.number());
    if (version_ >= kStateFormatVersionWithMerges) {
        group.joins = static_cast<uint32_t>(in.number());
        group.gone_at_us = in.number();
    }
    if (marks > (kGroupBegins | kGroupRecovered | kGroupShard) || group.recovered_at > group.epoch)
        return "A group has an invalid state";
    if (parent >= id) return "A group is older than its parent";
    group.parent = static_cast<uint32_t>(parent);
    const uint64_t founders = in.number();
    if (founders == 0 || founders > GroupTable::kReplicasMax)
        return "A group has an invalid number of initial replicas";
    for (uint64_t i = 0; i < founders; ++i) {
        GroupTable::Founder& founder = group.founders.emplace_back();
        founder.node = in.text(kNodeIdBytesMax);
        founder.storage = in.number();
    }
    const uint64_t replicas = in.number();
    if (replicas == 0 || replicas > 2 * GroupTable::kReplicasMax) return "A group has an invalid number of replicas";
    for (uint64_t i = 0; i < replicas; ++i) {
        GroupTable::Replica& replica = group.replicas.emplace_back();
        replica.node = in.text(kNodeIdBytesMax);
        const uint64_t phase = in.number();
        if (phase > pb::GroupReplica::Phase_MAX) return "A replica has an invalid phase";
        replica.phase = static_cast<pb::GroupReplica::Phase>(phase);
        replica.since = in.number();
        replica.witness = (marks & kGroupShard) != 0 && in.number() != 0;
    }
    if ((marks & kGroupShard) != 0) {
        group.data_replicas = static_cast<uint32_t>(in.number());
        const uint64_t tiers = in.number();
        if (group.data_replicas == 0 || tiers > GroupTable::kTiersMax) return "A shard has an invalid placement";
        for (uint64_t i = 0; i < tiers; ++i) group.tiers.emplace_back(in.text(GroupTable::kNameBytesMax));
    }
    if (in.damaged()) return "A record is truncated";
    if (kind != pb::GROUP_TABLE || id > UINT32_MAX || group.epoch > state_.groups_.epoch())
        return "Invalid group type, id or epoch";
    group.kind = pb::GROUP_TABLE;
    if (!state_.groups_.restore_group(static_cast<uint32_t>(id), std::move(group))) return "Groups are out of order";
    return {};
}

StateRestorer::Problem FileStateRestorer::read_identity(StateDecoder& in) {
    const std::string path(in.text(IdentityTable::kPathBytesMax));
    const std::string json(in.text(IdentityTable::kRecordBytesMax));
    if (in.damaged()) return "A record is truncated";
    if (!state_.identities_.restore(path, json)) return "Identities are out of order, or too many";
    return {};
}

StateRestorer::Problem FileStateRestorer::read_grant(StateDecoder& in) {
    const uint64_t kind = in.number();
    const uint64_t id = in.number();
    GrantTable::Grant grant{in.number(), in.number(), in.number(), std::string(in.text(GrantTable::kTextBytesMax))};
    if (in.damaged()) return "A record is truncated";
    if (kind >= GrantTable::kKinds || std::pair(kind, id) <= last_grant_) return "Grants are out of order";
    if (kind == GrantTable::kBlock && !is_bucket_table(grant.table)) return "A block belongs to no bucket";
    last_grant_ = {kind, id};
    state_.grants_.set(static_cast<GrantTable::Kind>(kind), id, std::move(grant));
    return {};
}

}  // namespace sandstore
