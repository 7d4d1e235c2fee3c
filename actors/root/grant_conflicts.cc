#include "actors/root/grant_conflicts.h"

#include <algorithm>
#include <vector>

#include "actors/directory_bucket/object_changes.h"
#include "actors/directory_bucket/pruning.h"
#include "actors/objects/object_keys.h"
#include "actors/objects/stored_blob.h"
#include "actors/root/blob_registry.h"
#include "runtime/hex.h"
#include "runtime/planted.h"

namespace sandstore {

std::optional<pb::Conflict> GrantConflicts::of(const pb::Mutation& mutation) {
    if (grants_.all(GrantTable::kDelegation).empty() && grants_.all(GrantTable::kBlock).empty()) return std::nullopt;
    is_change_ = true;
    if (changes_file_object(mutation)) {
        const auto& change =
            mutation.has_commit_extents() ? mutation.commit_extents().object() : mutation.change_file_object();
        is_change_ = change.has_change();
        check_key(change.directory(), is_change_ ? change.change().key() : change.lease(), Reach::kDirectory);
        if (const uint64_t pruned = change.has_pruning() ? directory_pruned_by(files_, change) : 0; pruned != 0) {
            check_subtree(pruned);
            check_directory(files_.inodes().at(pruned).parent);
        }
    } else if (mutation.has_change_blobs()) {
        for (const std::string& blob : mutation.change_blobs().removed()) check_blob(blob);
    } else if (mutation.has_hold_chunks()) {
        if (mutation.hold_chunks().hold_id() == 0) check_subtree(kRootInode);  // A backup begins.
    } else if (mutation.has_set_attributes()) {
        const pb::SetAttributes& set = mutation.set_attributes();
        const bool is_inherited =
            set.has_mode() || set.has_uid() || set.has_gid() || set.has_copies() || set.has_coding();
        awaits_blocks_ = true;
        check_path(set.at(), is_inherited ? Reach::kSubtree : Reach::kDirectory);
    } else if (mutation.has_commit_extents()) {
        check_path(mutation.commit_extents().at(), Reach::kName);
    } else {
        sets_quota_ = mutation.set_extended_attribute().name().starts_with("sandstore.quota.");
        is_change_ = !mutation.has_lease_file() && !mutation.make_directory().parents();
        check_paths(mutation, mutation.has_make_directory() ? Reach::kName : Reach::kSubtree);
    }
    return conflict_;
}

// A name that is found needs no recall, because mounts and gateways defer only new names.
std::optional<pb::Conflict> GrantConflicts::of(const pb::Query& query, pb::StatusCode outcome) {
    if (grants_.all(GrantTable::kDelegation).empty() && grants_.all(GrantTable::kBlock).empty()) return std::nullopt;
    if (query.stale() || (outcome != pb::STATUS_OK && outcome != pb::STATUS_ENOENT)) return std::nullopt;
    if (query.has_read_file_objects()) {
        const pb::ReadObjects& read = query.read_file_objects().read();
        const std::string_view prefix = read.list().prefix();
        const std::string_view key = read.has_list() ? prefix.substr(0, prefix.rfind('/') + 1) : read.key();
        check_key(query.read_file_objects().directory(), key, read.has_list() ? Reach::kSubtree : Reach::kDirectory);
    } else if (query.has_list_directory()) {
        awaits_blocks_ = query.list_directory().after().empty();
        check_path(query.list_directory().at(), Reach::kDirectory);
    } else if (outcome == pb::STATUS_ENOENT && !planted("lookup-misses-recall")) {
        check_paths(query, Reach::kName);
    }
    return conflict_;
}

// Reflection finds every path, also those of operations that are added later.
void GrantConflicts::check_paths(const google::protobuf::Message& request, Reach reach) {
    const google::protobuf::Reflection& reflection = *request.GetReflection();
    const auto* chosen = reflection.GetOneofFieldDescriptor(request, request.GetDescriptor()->oneof_decl(0));
    const google::protobuf::Message& operation = reflection.GetMessage(request, chosen);
    for (int i = 0; i < chosen->message_type()->field_count(); ++i) {
        const google::protobuf::FieldDescriptor* field = chosen->message_type()->field(i);
        if (field->message_type() != pb::At::descriptor()) continue;
        check_path(static_cast<const pb::At&>(operation.GetReflection()->GetMessage(operation, field)),
                   is_change_ ? reach : Reach::kName);
    }
}

void GrantConflicts::check_key(const pb::BucketDirectory& bucket, std::string_view key, Reach reach) {
    if (bucket.inode() == 0) return;
    pb::At at;
    at.set_inode(bucket.inode());
    at.set_path(std::string(key));
    check_path(at, reach);
}

void GrantConflicts::check_path(const pb::At& at, Reach reach) {
    for (const Namespace::AtEnd at_end : {Namespace::AtEnd::kStay, Namespace::AtEnd::kFollow}) {
        std::vector<uint64_t> searched;
        Namespace::Located place;
        place.searched = &searched;
        const pb::StatusCode code = files_.locate(at, &place, at_end).code;
        if (code == pb::STATUS_ENOENT && !searched.empty()) check_directory(searched.back());
        if (code != pb::STATUS_OK) return;
        if (place.parent != 0 && (is_change_ || place.inode == 0)) {
            check_directory(place.parent);
            if (is_blob_directory(place.parent)) check_blob(from_hex(place.name).value_or(""));
        }
        if (place.inode == 0) return;
        const InodeKind kind = files_.inodes().at(place.inode).kind;
        if (kind == InodeKind::kDirectory && reach != Reach::kName) {
            if (reach == Reach::kSubtree && !planted("ancestor-misses-recall")) check_subtree(place.inode);
            check_directory(place.inode);
            if (awaits_blocks_ && is_blob_directory(place.inode)) check_blocks(place.inode);
            if (sets_quota_ && (place.inode == kRootInode || place.inode == all_buckets())) check_blocks(all_buckets());
        }
        if (kind != InodeKind::kSymbolicLink || at.no_follow()) return;
    }
}

// --- Delegations

void GrantConflicts::check_directory(uint64_t directory) {
    const GrantTable::Grant* grant = grants_.find(GrantTable::kDelegation, directory);
    if (grant != nullptr && grant->holder != holder_) add(directory, false, grant->ends_us);
}

void GrantConflicts::check_subtree(uint64_t top) {
    for (auto at = grants_.all(GrantTable::kDelegation).begin(); at.valid(); at.next()) {
        if (at.value().holder != holder_ && is_or_is_below(at.key(), [top](uint64_t above) { return above == top; })) {
            add(top, true, at.value().ends_us);
        }
    }
}

bool GrantConflicts::is_recalled(uint64_t directory) const {
    return !grants_.all(GrantTable::kRecall).empty() && is_or_is_below(directory, [&](uint64_t above) {
        const GrantTable::Grant* recall = grants_.find(GrantTable::kRecall, above);
        return recall != nullptr && (above == directory || recall->value != 0);
    });
}

// A directory that its holder has moved too deep counts as being below everything.
template <typename Test>
bool GrantConflicts::is_or_is_below(uint64_t directory, const Test& test) const {
    if (files_.inodes().find(directory) == nullptr) return false;
    for (uint64_t depth = 0; depth <= kDelegatedDepthMax && !test(directory); ++depth) {
        if (directory == kRootInode) return false;
        directory = files_.inodes().at(directory).parent;
    }
    return true;
}

// --- Blocks

bool GrantConflicts::is_blob_directory(uint64_t directory) const {
    return !grants_.all(GrantTable::kBlock).empty() && files_.inodes().at(directory).parent == all_buckets();
}

// Until its block is closed, a missing blob may still be registered, and a removed one could be registered again.
void GrantConflicts::check_blob(std::string_view blob) {
    if (grants_.find(GrantTable::kBlock, block_of(blob)) == nullptr || planted("backup-misses-unregistered-blob"))
        return;
    if (!conflict_) conflict_.emplace();
    conflict_->set_until_us(UINT64_MAX);
}

void GrantConflicts::check_blocks(uint64_t directory) {
    for (auto at = grants_.all(GrantTable::kBlock).begin(); at.valid(); at.next()) {
        if (at.value().ends_us > files_.clock_us_ &&
            (directory == all_buckets() || blob_directory_in(files_, at.value().table) == directory)) {
            add(directory, false, at.value().ends_us);
        }
    }
}

// One recall at a time: the repeated request finds the next.
void GrantConflicts::add(uint64_t directory, bool subtree, uint64_t until_us) {
    if (!conflict_) conflict_.emplace();
    conflict_->set_until_us(std::max(conflict_->until_us(), until_us));
    const GrantTable::Grant* recall = grants_.find(GrantTable::kRecall, directory);
    if (conflict_->has_recall() || (recall != nullptr && (recall->value != 0 || !subtree))) return;
    conflict_->mutable_recall()->set_directory(directory);
    conflict_->mutable_recall()->set_subtree(subtree);
}

}  // namespace sandstore
