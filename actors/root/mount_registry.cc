#include "actors/root/mount_registry.h"

#include <algorithm>
#include <map>

#include "actors/fs/file_handles.h"

namespace sandstore {

namespace {

constexpr int kMountsPerPage = 256;
constexpr int kLocksListedMax = 1000;  // Of one mount.

void add_holdings(const Namespace& files, const GrantTable& grants, uint64_t holder, pb::MountStatus* mount) {
    size_t budget = kEntriesScannedForPathMax;
    std::map<uint64_t, std::string> paths;
    const auto describe = [&](uint64_t inode, pb::MountStatus::Held* held) {
        if (!paths.contains(inode)) paths[inode] = FileHandles(files).find_path(inode, &budget);
        held->set_inode(inode);
        held->set_path(paths[inode]);
        return held;
    };
    const LockTable& locks = files.locks();
    mount->set_lock_count(locks.count_of(mount->id()));
    const auto listed = static_cast<int>(std::min<uint64_t>(mount->lock_count(), kLocksListedMax));
    for (auto at = locks.locks().begin(); at.valid() && mount->locks_size() < listed; at.next()) {
        if (at.value().session != mount->id()) continue;
        LockTable::fill(at.key().inode, at.value(), describe(at.key().inode, mount->add_locks())->mutable_lock());
    }
    for (auto at = locks.waiting().begin(); at.valid(); at.next()) {
        if (at.value().lock.session != mount->id()) continue;
        pb::MountStatus::Held* wanted = describe(at.value().inode, mount->add_locks());
        LockTable::fill(at.value().inode, at.value().lock, wanted->mutable_lock());
        wanted->set_waiting(true);
    }
    for (auto at = grants.all(GrantTable::kDelegation).begin(); at.valid(); at.next()) {
        if (at.value().holder == holder) describe(at.key(), mount->add_delegations());
    }
}

}  // namespace

void note_mount(const pb::Mutation& mutation, const Namespace& files, GrantTable* grants) {
    const uint64_t session = mutation.session_id();
    if (!mutation.has_keep_files() && !mutation.delegation().wants_directory()) return;
    if (!files.open_files().is_client(session)) return grants->erase(GrantTable::kMount, session);
    const GrantTable::Grant* known = grants->find(GrantTable::kMount, session);
    const bool describes = mutation.keep_files().has_description();
    if (!describes && (known == nullptr || known->holder != 0)) return;
    GrantTable::Grant mount = known == nullptr ? GrantTable::Grant() : *known;
    if (mount.holder == 0) mount.holder = mutation.delegation().holder();
    if (describes) mount.table = mutation.keep_files().description().SerializeAsString();
    grants->set(GrantTable::kMount, session, std::move(mount));
}

void forget_ended_mounts(const Namespace& files, GrantTable* grants) {
    const GrantTable::Grants before = grants->all(GrantTable::kMount);
    for (auto at = before.begin(); at.valid(); at.next()) {
        if (!files.open_files().is_client(at.key())) grants->erase(GrantTable::kMount, at.key());
    }
}

Outcome evict_mount(uint64_t session, Namespace* files, GrantTable* grants) {
    if (!files->open_files().is_client(session))
        return {pb::STATUS_ENOENT, "no mount has this id; see `sandstore cluster mounts`"};
    const GrantTable::Grant* mount = grants->find(GrantTable::kMount, session);
    // `sandstore lock` would take the end of its wait for a grant, and an earlier mount's creates are not fenced.
    if (mount == nullptr) {
        return {pb::STATUS_EOPNOTSUPP,
                "this client is `sandstore lock` or a mount of an earlier release, and cannot be fenced; stop it, and "
                "its locks end within a minute"};
    }
    const uint64_t holder = mount->holder;
    const GrantTable::Grants before = grants->all(GrantTable::kDelegation);
    for (auto at = before.begin(); at.valid(); at.next()) {
        if (at.value().holder == holder) grants->erase(GrantTable::kDelegation, at.key());
    }
    grants->erase(GrantTable::kMount, session);
    files->end_client(session);
    return {};
}

void list_mounts(const pb::ListMounts& query, const Namespace& files, const GrantTable& grants, uint64_t clock_us,
                 pb::QueryResult* result) {
    if (query.only_ids()) {
        for (auto at = grants.all(GrantTable::kMount).begin(); at.valid(); at.next())
            result->add_mounts()->set_id(at.key());
        return;
    }
    bool is_full = false;
    for (auto at = files.open_files().clients().upper_bound(query.after()); at.valid(); at.next()) {
        if (is_full) return result->set_more(true);
        pb::MountStatus& mount = *result->add_mounts();
        mount.set_id(at.key());
        mount.set_silent_us(clock_us + kOpenFilesClientUs - at.value().ends_us);
        const GrantTable::Grant* described = grants.find(GrantTable::kMount, at.key());
        if (described != nullptr) mount.mutable_description()->ParseFromString(described->table);
        add_holdings(files, grants, described == nullptr ? 0 : described->holder, &mount);
        is_full = result->mounts_size() == kMountsPerPage || !mount.locks().empty() || !mount.delegations().empty();
    }
}

}  // namespace sandstore
