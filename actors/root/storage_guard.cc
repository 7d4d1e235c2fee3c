#include "actors/root/storage_guard.h"

#include <algorithm>
#include <string>

#include "actors/fs/extent_digest.h"
#include "actors/fs/file_handles.h"
#include "actors/fs/path.h"
#include "actors/fs/protection.h"
#include "actors/root/service_tables.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

// `backup restore` fills the directory .restore-ID, renames it to .restored-ID, and then moves its entries into place
// (apps/backup/restore_target.cc).
constexpr std::string_view kStagingPrefix = ".restore";
constexpr std::string_view kStagedPrefix = ".restored-";
constexpr int kStagingNamesMax = 64;  // That are examined in one directory.
constexpr int kGuardedHomesMax = 64;  // Likewise, directories with a hard link to one file.
// With more buckets, /.objects keeps its erasure coding whatever the root's becomes.
constexpr uint32_t kComparedBucketsMax = 4096;

constexpr std::string_view kObjectsRefusal =
    "/.objects holds the content of S3 objects, and only S3 may change it; see `sandstore s3 --help`";
constexpr std::string_view kTableRefusal =
    "the table belongs to S3 or the etcd gateway, and dropping it destroys their data; `sandstore kv drop --force` of "
    "release 0.4 or later does it anyway";

bool is_objects_name(uint64_t directory, std::string_view name) {
    return directory == kRootInode && name == kObjectData;
}

}  // namespace

StorageGuard::StorageGuard(const Namespace& files, const GroupTable& groups) : files_(files), groups_(groups) {
    const uint64_t id = files_.inodes_.find_entry(kRootInode, kObjectData);
    if (id == 0 || !files_.inodes_.at(id).is_directory()) return;
    const Inode& inode = files_.inodes_.at(id);
    const bool is_reserved = inode.uid == 0 && (inode.entries == 0 || groups_.has_table(kBucketsTable));
    if (is_reserved || has_bucket_tables()) objects_ = id;
}

bool StorageGuard::has_bucket_tables() const {
    return groups_.has_table_with_prefix(kObjectTables, is_bucket_table);
}

// --- Where things are ------------------------------------------------------------------------------------------------

// With `inode`: a name for that inode.
bool StorageGuard::has_name_with_prefix(uint64_t directory, std::string_view prefix, uint64_t inode) const {
    auto at = files_.inodes_.entries().lower_bound(EntryView{directory, prefix});
    for (int seen = 0; seen < kStagingNamesMax && at.valid(); ++seen, at.next()) {
        if (at.key().directory != directory || !at.key().name.starts_with(prefix)) return false;
        if (inode == 0 || at.value() == inode) return true;
    }
    return false;
}

// A restore of the whole namespace is moving its files into the root.
bool StorageGuard::is_restore_finishing() const {
    return has_name_with_prefix(kRootInode, kStagedPrefix);
}

bool StorageGuard::is_restored(uint64_t directory) const {
    while (files_.inodes_.at(directory).parent != kRootInode) directory = files_.inodes_.at(directory).parent;
    return has_name_with_prefix(kRootInode, kStagedPrefix, directory);
}

StorageGuard::Zone StorageGuard::zone_of_directory(uint64_t directory) const {
    if (objects_ == 0) return Zone::kFiles;
    bool is_apart = false;
    uint64_t below = 0;
    while (directory != objects_) {
        if (directory == kRootInode) return Zone::kFiles;
        const Inode& inode = files_.inodes_.at(directory);
        is_apart = is_apart || inode.is_apart();
        below = directory;
        directory = inode.parent;
    }
    const bool is_staged = below != 0 && has_name_with_prefix(objects_, kStagingPrefix, below);
    return is_apart || is_staged ? Zone::kSpare : Zone::kObjects;
}

// A missing /.objects counts too: S3 would follow a symbolic link of that name, or adopt a directory with its files.
StorageGuard::Zone StorageGuard::zone_of_name(const Located& place) const {
    if (place.parent == 0) return Zone::kFiles;
    if (is_objects_name(place.parent, place.name)) return place.inode == objects_ ? Zone::kObjects : Zone::kFiles;
    const Zone zone = zone_of_directory(place.parent);
    if (zone != Zone::kObjects) return zone;
    const bool is_staging = place.parent == objects_ && place.name.starts_with(kStagingPrefix);
    return is_staging || (place.inode != 0 && files_.inodes_.at(place.inode).is_apart()) ? Zone::kSpare : zone;
}

// An earlier release may have given a blob hard links outside /.objects.
bool StorageGuard::is_object_data(uint64_t inode) const {
    if (objects_ == 0) return false;
    const Inode& found = files_.inodes_.at(inode);
    if (found.is_directory()) return zone_of_directory(inode) == Zone::kObjects;
    if (found.home != 0) return zone_of_directory(found.home) == Zone::kObjects;
    uint64_t home = 0;
    for (int seen = 0; seen < kGuardedHomesMax; ++seen) {
        home = files_.usage_.first_home(inode, home + 1).directory;
        if (home == 0) return false;
        if (zone_of_directory(home) == Zone::kObjects) return true;
    }
    return false;
}

// --- Changes ---------------------------------------------------------------------------------------------------------

bool StorageGuard::may_change_name(const pb::At& at) const {
    Located place;
    return !files_.locate(at, &place).ok() || zone_of_name(place) != Zone::kObjects;
}

bool StorageGuard::may_remove(const pb::At& at) const {
    Located place;
    if (!files_.locate(at, &place).ok() || place.inode == 0 || zone_of_name(place) != Zone::kObjects) return true;
    return place.inode == objects_ && files_.inodes_.at(objects_).entries == 0 && !has_bucket_tables();
}

bool StorageGuard::may_write(const pb::At& at, AtEnd at_end) const {
    Located place;
    if (!files_.locate(at, &place, at_end).ok()) return true;
    return place.inode == 0 ? zone_of_name(place) != Zone::kObjects : !is_object_data(place.inode);
}

// Recovery creates the missing directory of a bucket whose table exists.
bool StorageGuard::may_make_directory(const pb::MakeDirectory& request) const {
    ParsedPath path;
    if (objects_ == 0 || !parse_path(request.at().path(), &path).ok()) return true;
    pb::At step;
    step.set_inode(request.at().inode());
    for (size_t i = 0; i < path.parts.size(); ++i) {
        step.set_path(std::string(path.parts[i]));
        Located place;
        if (!files_.locate(step, &place, AtEnd::kFollow).ok()) return true;
        step.set_inode(place.inode);
        if (place.inode != 0) continue;
        if (zone_of_name(place) != Zone::kObjects) return true;
        const std::string table = str_cat(kObjectTables, place.name);
        return place.parent == objects_ && i + 1 == path.parts.size() && is_bucket_table(table) &&
               groups_.has_table(table);
    }
    return true;
}

bool StorageGuard::may_rename(const pb::Rename& request) const {
    Located from;
    Located to;
    if (!files_.locate(request.from(), &from).ok() || !files_.locate(request.to(), &to).ok()) return true;
    if (from.inode == 0 || from.parent == 0) return true;
    const Zone source = zone_of_name(from);
    if (source == Zone::kObjects) return false;
    if (zone_of_name(to) != Zone::kObjects) return true;
    return to.inode == 0 && (source == Zone::kSpare || is_restored(from.parent));
}

bool StorageGuard::may_set(const pb::SetAttributes& request) const {
    uint64_t inode = 0;
    if (!files_.locate_existing(request.at(), &inode).ok() || !is_object_data(inode)) return true;
    pb::SetAttributes rest = request;
    rest.clear_at();
    rest.clear_copies();
    rest.clear_coding();
    // A restore gives the directories that it has created to root, as the gateways require.
    if (rest.uid() == 0) rest.clear_uid();
    if (rest.gid() == 0) rest.clear_gid();
    return rest.ByteSizeLong() == 0;
}

bool StorageGuard::may_set(const pb::SetExtendedAttribute& request) const {
    uint64_t inode = 0;
    if (!files_.locate_existing(request.at(), &inode).ok() || !is_object_data(inode)) return true;
    if (!files_.inodes_.at(inode).is_directory()) return false;
    const bool is_quota = request.name() == TreeUsage::kBytesMax || request.name() == TreeUsage::kInodesMax;
    return is_quota || is_restore_finishing() || has_name_with_prefix(objects_, kStagedPrefix);
}

bool StorageGuard::allows(const pb::Mutation& mutation) const {
    switch (mutation.operation_case()) {
        case pb::Mutation::kMakeDirectory:
            return may_make_directory(mutation.make_directory());
        case pb::Mutation::kCreateFile:
            return may_write(mutation.create_file().at(),
                             mutation.create_file().exclusive() ? AtEnd::kStay : AtEnd::kFollow);
        case pb::Mutation::kMakeNode:
            return may_change_name(mutation.make_node().at());
        case pb::Mutation::kRemoveFile:
            return may_remove(mutation.remove_file().at());
        case pb::Mutation::kRemoveDirectory:
            return may_remove(mutation.remove_directory().at());
        case pb::Mutation::kRemoveTree:
            return may_remove(mutation.remove_tree().at());
        case pb::Mutation::kRename:
            return may_rename(mutation.rename());
        case pb::Mutation::kLinkFile:
            return may_write(mutation.link_file().from(), AtEnd::kStay) && may_change_name(mutation.link_file().to());
        case pb::Mutation::kCopyTree:
            return may_change_name(mutation.copy_tree().to());
        case pb::Mutation::kSnapshotDirectory:  // S3 could not remove a directory that has snapshots.
            return may_write(mutation.snapshot_directory().at());
        case pb::Mutation::kSetAttributes:
            return may_set(mutation.set_attributes());
        case pb::Mutation::kSetExtendedAttribute:
            return may_set(mutation.set_extended_attribute());
        case pb::Mutation::kCommitExtents:
            return may_write(mutation.commit_extents().at());
        case pb::Mutation::kCloneRange:
            return may_write(mutation.clone_range().to());
        case pb::Mutation::kChangeRange:
            return may_write(mutation.change_range().at());
        case pb::Mutation::kReplaceExtents: {  // An extent that replaces itself changes only a replication factor.
            const pb::ReplaceExtents& replace = mutation.replace_extents();
            return replace.digest() == digest_of(replace.extent()) || may_write(replace.at());
        }
        case pb::Mutation::kLeaseFile: {
            const pb::LeaseFile& lease = mutation.lease_file();
            return !lease.upload() || lease.at().path().empty() || may_write(lease.at());
        }
        case pb::Mutation::kPublishFile:
            return may_write(mutation.publish_file().at());
        case pb::Mutation::kHoldChunks:
        case pb::Mutation::kReleaseHold:
        case pb::Mutation::kEndLease:
        case pb::Mutation::kAbandonChunks:
        case pb::Mutation::kStartJob:
        case pb::Mutation::kEndJob:
        case pb::Mutation::kEvictMount:
        case pb::Mutation::kKeepFiles:
        case pb::Mutation::kLockFile:
        case pb::Mutation::kMakeTable:
        case pb::Mutation::kRemoveTable:
        case pb::Mutation::kPlaceShards:
        case pb::Mutation::kRecoverGroup:
            return true;
        default:  // A new operation is refused until it is listed here.
            return false;
    }
}

Outcome StorageGuard::check(const pb::Mutation& mutation) const {
    const std::string& table = mutation.remove_table().name();
    if (is_service_table(table) && groups_.has_table(table)) return {pb::STATUS_EPERM, kTableRefusal};
    return allows(mutation) ? Outcome() : Outcome(pb::STATUS_EPERM, kObjectsRefusal);
}

// Whether a bucket that inherits the root's erasure coding would survive fewer failures with `coding`. That depends on
// the bucket's own replication factor.
bool StorageGuard::weakens_buckets(const FileCoding& coding, const StorageDefaults& defaults) const {
    if (files_.inodes_.coding_of(objects_).data != 0) return false;
    const auto is_weakened = [&](uint64_t directory) {
        if (!files_.inodes_.at(directory).is_directory() || files_.inodes_.coding_of(directory).data != 0) return false;
        const Protection now = files_.protection_in(directory, 0, defaults);
        const FileCoding then = defaults.resolve(coding, now.copies != 0).scheme;
        return (is_coded(then) ? then.parity : replicas_for(now.copies, defaults.copies) - 1) < now.parity;
    };
    if (files_.inodes_.at(objects_).entries > kComparedBucketsMax || is_weakened(objects_)) return true;
    auto at = files_.inodes_.entries().lower_bound(EntryView{objects_, ""});
    for (; at.valid() && at.key().directory == objects_; at.next()) {
        if (is_weakened(at.value())) return true;
    }
    return false;
}

std::optional<pb::SetAttributes> StorageGuard::settings_to_keep(const pb::SetAttributes& request,
                                                                const StorageDefaults& defaults) const {
    if (objects_ == 0 || (!request.has_copies() && !request.has_coding())) return std::nullopt;
    uint64_t inode = 0;
    if (!files_.locate_existing(request.at(), &inode).ok() || inode != kRootInode) return std::nullopt;
    if (is_restore_finishing()) return std::nullopt;  // The restored buckets had the restored root's settings.
    const uint32_t replicas = replicas_for(files_.protection_in(objects_, 0, defaults).copies, defaults.copies);
    pb::SetAttributes keep;
    if (request.has_copies() && files_.inodes_.copies_of(objects_) == 0 &&
        replicas_for(request.copies(), defaults.copies) < replicas) {
        keep.set_copies(std::min(replicas, kOwnCopiesMax));
    }
    // The factor that is kept would end the default coding.
    const bool has_default = files_.coding_at(objects_, defaults).is_default;
    if ((has_default && keep.has_copies()) ||
        (request.has_coding() && weakens_buckets(coding_of(request.coding()), defaults))) {
        const FileCoding coding = has_default ? kAutoCoding : files_.inodes_.coding_of(kRootInode);
        keep.mutable_coding()->set_data(std::max<uint32_t>(coding.data, 1));  // 1: off.
        keep.mutable_coding()->set_parity(coding.parity);
    }
    if (!keep.has_copies() && !keep.has_coding()) return std::nullopt;
    keep.mutable_at()->set_inode(objects_);
    return keep;
}

// --- Queries ---------------------------------------------------------------------------------------------------------

uint64_t StorageGuard::hidden_in(uint64_t directory) const {
    if (directory == kRootInode || objects_ == 0) return objects_;
    const Inode* inode = files_.inodes_.find(directory);
    if (inode == nullptr || !inode->is_directory() || !inode->is_frozen()) return 0;
    const Inode& above = files_.inodes_.at(inode->parent);
    if (!above.is_apart() || above.parent != kRootInode) return 0;
    return files_.inodes_.find_entry(directory, kObjectData);
}

Outcome StorageGuard::list_directory(const pb::ListDirectory& query, pb::QueryResult* result) const {
    if (Outcome outcome = files_.list_directory(query, result); !outcome.ok()) return outcome;
    const uint64_t directory = result->attributes().inode();
    const uint64_t hidden = hidden_in(directory);
    // A restore lists the root to decide whether its own /.objects is moved or merged.
    if (hidden == 0 || (directory == kRootInode && is_restore_finishing())) return {};
    auto& entries = *result->mutable_entries();
    const auto found = std::ranges::find(entries, kObjectData, &pb::DirectoryEntry::name);
    if (found == entries.end()) return {};
    entries.erase(found);
    if (!entries.empty() || !result->more()) return {};
    pb::ListDirectory rest = query;  // A client continues after a page's last name, so that page cannot be empty.
    rest.set_after(std::string(kObjectData));
    result->clear_more();
    return files_.list_directory(rest, result);
}

Outcome StorageGuard::stat(const pb::Stat& query, pb::QueryResult* result) const {
    const pb::At& at = query.at();
    if (at.inode() != 0 && at.path() == kObjectData && hidden_in(at.inode()) != 0) return pb::STATUS_ENOENT;
    if (Outcome outcome = files_.stat(query, result); !outcome.ok() || query.handle_root() == 0) return outcome;
    const bool is_hidden = at.inode() != 0 && is_object_data(result->attributes().inode());
    return FileHandles(files_).resolve(is_hidden ? 0 : query.handle_root(), result);
}

}  // namespace sandstore
