#include "actors/root/validate.h"

#include <algorithm>
#include <vector>

#include "actors/directory_bucket/object_changes.h"
#include "actors/fs/file_coding.h"
#include "actors/fs/file_condition.h"
#include "actors/fs/limits.h"
#include "actors/fs/move_names.h"
#include "actors/fs/path.h"
#include "actors/fs/protection.h"
#include "actors/journal/journal_limits.h"
#include "actors/keyspace/keyspace_table.h"
#include "actors/objects/object_keys.h"
#include "actors/objects/stored_blob.h"
#include "actors/root/cluster_dialect.h"
#include "actors/root/grant_table.h"
#include "actors/root/group_table.h"
#include "actors/table/search_tables.h"
#include "runtime/features/coding.h"
#include "runtime/features/imports.h"
#include "runtime/features/membership.h"
#include "runtime/features/objects.h"
#include "runtime/features/replication.h"
#include "runtime/names.h"

namespace sandstore {

namespace {

constexpr std::string_view kRowsElsewhere = "row operations must be sent to the table's group";

Outcome check_at(const pb::At& at) {
    ParsedPath parsed;
    return parse_path(at.path(), &parsed);
}

// Of one thing in a directory.
Outcome check_name(const std::string& name) {
    if (name.size() > kNameBytesMax) return pb::STATUS_ENAMETOOLONG;
    const bool is_name = !name.empty() && name != "." && name != ".." && name.find('/') == std::string::npos &&
                         name.find('\0') == std::string::npos;
    return is_name ? Outcome() : Outcome{pb::STATUS_EINVAL, "invalid file name"};
}

Outcome check_removal(const pb::At& at, uint64_t keep_us) {
    if (keep_us > kTrashKeptMaxUs) return {pb::STATUS_EINVAL, "the trash retention period must be at most ten years"};
    return check_at(at);
}

Outcome check_mode(uint32_t mode) {
    if ((mode & ~kModeMask) != 0) return {pb::STATUS_EINVAL, "a mode may contain only permission bits (at most 07777)"};
    return {};
}

Outcome first_failure(const Outcome& first, const Outcome& second) {
    return first.ok() ? second : first;
}

// Never a form of address such as "~3" or "@host:port": nodes send messages to the replicas that a commit names.
bool is_node_id(std::string_view text) {
    const auto fits = [](unsigned char letter) {
        return (letter >= 'a' && letter <= 'z') || (letter >= 'A' && letter <= 'Z') ||
               (letter >= '0' && letter <= '9') || letter == '-' || letter == '_' || letter == '.';
    };
    return !text.empty() && text.size() <= kNodeIdBytesMax && std::all_of(text.begin(), text.end(), fits);
}

Outcome check_replicas(const pb::ChunkId& id, const google::protobuf::RepeatedPtrField<std::string>& replicas) {
    if (id.term() == 0 || id.number() == 0) return {pb::STATUS_EINVAL, "an extent has no chunk id"};
    if (replicas.empty() || replicas.size() > kReplicasMax) {
        return {pb::STATUS_EINVAL, "a chunk must have 1 to 16 replicas"};
    }
    for (int i = 0; i < replicas.size(); ++i) {
        const std::string& node = replicas.at(i);
        if (!is_node_id(node)) return {pb::STATUS_EINVAL, "a replica is not a valid node id"};
        for (int j = 0; j < i; ++j) {
            if (replicas.at(j) == node) return {pb::STATUS_EINVAL, "a chunk's replica list contains a duplicate node"};
        }
    }
    return {};
}

Outcome check_copies(uint32_t copies) {
    if (copies <= kOwnCopiesMax) return {};
    return {pb::STATUS_EINVAL, "the replication factor must be 1 to 5, or 0 to inherit it from the parent directory"};
}

Outcome check_moves(const pb::MoveChunks& request) {
    if (request.moves_size() > kMovesPerCommandMax)
        return {pb::STATUS_INVALID_ARGUMENT, "too many chunks to move in one request"};
    for (const pb::MoveChunks::Move& move : request.moves()) {
        if (Outcome outcome = check_replicas(move.id(), move.to()); !outcome.ok()) return outcome;
    }
    return {};
}

Outcome check_coded(const pb::CodeRange& request);

Outcome check_new_stripe(const pb::Extent& extent) {
    pb::CodeRange range;
    range.set_length(extent.length());
    range.set_data(extent.new_stripe().data());
    range.set_part_bytes(extent.chunk_length());
    *range.mutable_parts() = extent.new_stripe().fragments();
    if (Outcome outcome = check_coded(range); !outcome.ok()) return outcome;
    const pb::ChunkId& first = range.parts(0).id();
    const pb::ChunkId& own = extent.chunk().id();
    if (own.term() == first.term() && own.number() - first.number() < range.data()) return {};
    return {pb::STATUS_EINVAL, "an extent that adds a stripe must use one of its data fragments"};
}

Outcome check_extent(const pb::Extent& extent) {
    if (extent.length() == 0) return {pb::STATUS_EINVAL, "an extent is empty"};
    if (extent.offset() > kFileBytesMax || extent.length() > kFileBytesMax - extent.offset()) return pb::STATUS_EFBIG;
    if (!extent.data().empty()) {
        const bool whole = extent.length() == extent.data().size() && !extent.has_chunk() &&
                           extent.chunk_offset() == 0 && extent.chunk_length() == 0;
        if (!whole) return {pb::STATUS_EINVAL, "an extent must have either inline data or a chunk"};
        if (extent.length() <= kInlineExtentBytesMax) return {};
        return {pb::STATUS_EINVAL, "an extent may carry at most 64 KiB of inline data; store the data as a chunk"};
    }
    if (extent.chunk_offset() > extent.chunk_length() ||
        extent.length() > extent.chunk_length() - extent.chunk_offset()) {
        return {pb::STATUS_EINVAL, "an extent extends beyond its chunk"};
    }
    if (Outcome copies = check_copies(extent.chunk().copies()); !copies.ok()) return copies;
    return check_replicas(extent.chunk().id(), extent.chunk().replicas());
}

Outcome check_replacement(const pb::ReplaceExtents& request) {
    if (!request.extent().data().empty()) {
        return {pb::STATUS_EINVAL, "a replacement extent must refer to a chunk, not inline data"};
    }
    if (request.extent().has_new_stripe()) {
        return {pb::STATUS_EINVAL, "a replacement extent cannot add a stripe"};
    }
    if (request.other_owners_size() > kOtherOwnersMax) {
        return {pb::STATUS_EINVAL, "too many owners in one request (limit 1024)"};
    }
    return first_failure(check_at(request.at()), check_extent(request.extent()));
}

Outcome check_attributes(const pb::SetAttributes& set) {
    if (Outcome at = check_at(set.at()); !at.ok()) return at;
    if (set.has_size() && set.size() > kFileBytesMax) return pb::STATUS_EFBIG;
    if (!is_coding(coding_of(set.coding()))) {
        return {pb::STATUS_EINVAL, "erasure coding requires 2 to 8 data fragments and 1 to 4 parity fragments"};
    }
    if (set.access_time_rest_ns() > kRestNanosecondsMax || set.modify_time_rest_ns() > kRestNanosecondsMax) {
        return {pb::STATUS_EINVAL, "the nanosecond remainder of a timestamp must be at most 999"};
    }
    return first_failure(set.has_mode() ? check_mode(set.mode()) : Outcome(), check_copies(set.copies()));
}

// Of a commit: what concerns bytes does not come with others.
Outcome check_after_content(const pb::SetAttributes& set) {
    if (set.has_size() || set.has_copies() || set.has_coding() || set.was_read()) {
        return {pb::STATUS_EINVAL, "a commit may set only the mode, owner and timestamps"};
    }
    return check_attributes(set);
}

Outcome check_commit(const pb::CommitExtents& commit) {
    if (Outcome at = check_at(commit.at()); !at.ok()) return at;
    if (commit.extents_size() > kExtentsPerCommandMax) {
        return {pb::STATUS_EINVAL, "too many extents in one request (limit 1024)"};
    }
    if (commit.has_deferred()) {
        if (!commit.create() || commit.has_object() || commit.at().inode() == 0)
            return {pb::STATUS_EINVAL, "a deferred create must name a directory's inode and create a file in it"};
        const Outcome file = first_failure(check_name(commit.at().path()), check_mode(commit.deferred().mode()));
        if (!file.ok()) return file;
    }
    if (commit.has_mode()) {
        if (!commit.create()) return {pb::STATUS_EINVAL, "a commit may have a mode only if it may create the file"};
        if (Outcome mode = check_mode(commit.mode()); !mode.ok()) return mode;
    }
    if (Outcome then = commit.has_then() ? check_after_content(commit.then()) : Outcome(); !then.ok()) return then;
    if (commit.append() && commit.offset() != 0) return {pb::STATUS_EINVAL, "an append must not have an offset"};
    if (commit.offset() > kFileBytesMax) return pb::STATUS_EFBIG;
    std::vector<std::pair<uint64_t, uint64_t>> ranges;
    ranges.reserve(static_cast<size_t>(commit.extents_size()));
    for (const pb::Extent& extent : commit.extents()) {
        if (Outcome outcome = check_extent(extent); !outcome.ok()) return outcome;
        if (Outcome stripe = extent.has_new_stripe() ? check_new_stripe(extent) : Outcome(); !stripe.ok())
            return stripe;
        if (extent.offset() + extent.length() > kFileBytesMax - commit.offset()) return pb::STATUS_EFBIG;
        ranges.emplace_back(extent.offset(), extent.offset() + extent.length());
    }
    std::sort(ranges.begin(), ranges.end());
    for (size_t i = 1; i < ranges.size(); ++i) {
        if (ranges[i].first < ranges[i - 1].second) return {pb::STATUS_EINVAL, "the extents of the request overlap"};
    }
    return {};
}

// Parts with consecutive numbers, one node each.
Outcome check_coded(const pb::CodeRange& request) {
    const FileCoding coding{request.data(), static_cast<uint32_t>(request.parts_size()) - request.data()};
    const bool fits = is_coded(coding) && request.length() > 0 && request.offset() <= kFileBytesMax &&
                      request.length() <= kFileBytesMax - request.offset() && request.part_bytes() <= kFileBytesMax &&
                      request.part_bytes() * request.data() >= request.length();
    if (!fits) return {pb::STATUS_INVALID_ARGUMENT, "the fragments do not cover the range"};
    for (int i = 0; i < request.parts_size(); ++i) {
        const pb::ChunkPlace& part = request.parts(i);
        if (Outcome outcome = check_replicas(part.id(), part.replicas()); !outcome.ok()) return outcome;
        const pb::ChunkId& first = request.parts(0).id();
        if (part.id().term() != first.term() || part.id().number() != first.number() + static_cast<uint64_t>(i)) {
            return {pb::STATUS_INVALID_ARGUMENT, "the fragments of a stripe must have consecutive chunk numbers"};
        }
    }
    return {};
}

Outcome check_stored(const pb::StoredBlob& stored) {
    const auto extents = extents_of(stored);
    if (stored.blob().size() != kBlobIdBytes || extents.empty() || (stored.data_fragments() == 0 && extents.size() > 1))
        return {pb::STATUS_EINVAL, "a blob must have an id of 16 bytes, and one chunk or one stripe"};
    if (stored.data_fragments() == 0) return check_extent(extents[0]);
    pb::CodeRange range;
    range.set_offset(stored.offset());
    range.set_length(stored.length());
    range.set_data(stored.data_fragments());
    range.set_part_bytes(extents[0].chunk_length());
    *range.mutable_parts() = stored.chunks();
    return check_coded(range);
}

Outcome check_blobs(const pb::ChangeBlobs& request) {
    if (!is_bucket_table(request.table()) || request.table().size() > GroupTable::kNameBytesMax)
        return {pb::STATUS_EINVAL, "the table does not belong to a bucket"};
    if (request.registered_size() + request.removed_size() > kBlobsPerEntryMax)
        return {pb::STATUS_INVALID_ARGUMENT, "too many blobs in one request (limit 256)"};
    for (const pb::StoredBlob& stored : request.registered()) {
        if (Outcome outcome = check_stored(stored); !outcome.ok()) return outcome;
    }
    return request.has_written() ? check_stored(request.written()) : Outcome();
}

Outcome check_abandoned(const pb::AbandonChunks& request) {
    if (request.chunks_size() > kAbandonedPerCommandMax) {
        return {pb::STATUS_INVALID_ARGUMENT, "too many chunks in one request (limit 256)"};
    }
    for (const pb::AbandonChunks::Chunk& chunk : request.chunks()) {
        if (chunk.id().term() == 0 || chunk.id().number() == 0) {
            return {pb::STATUS_INVALID_ARGUMENT, "a chunk to abandon has no id"};
        }
    }
    return {};
}

// A node that is made without bytes of its own.
Outcome check_node(const pb::MakeNode& node) {
    if (Outcome at = check_at(node.at()); !at.ok()) return at;
    const bool is_link = node.type() == pb::FILE_TYPE_SYMBOLIC_LINK;
    if (!pb::FileType_IsValid(node.type()) || node.type() < pb::FILE_TYPE_SYMBOLIC_LINK) {
        return {pb::STATUS_EINVAL, "regular files and directories must be created with their own operations"};
    }
    const std::string& target = node.target();
    if (is_link && target.empty()) return pb::STATUS_ENOENT;
    if (target.size() > kLinkTargetBytesMax) return pb::STATUS_ENAMETOOLONG;
    if ((!is_link && !target.empty()) || target.find('\0') != std::string::npos) {
        return {pb::STATUS_EINVAL, "only a symbolic link may have a target, and it must not contain NUL bytes"};
    }
    return check_mode(node.mode());
}

Outcome check_attribute(const pb::SetExtendedAttribute& set) {
    if (Outcome at = check_at(set.at()); !at.ok()) return at;
    if (set.name().empty() || set.name().size() > kNameBytesMax) {
        return {pb::STATUS_ERANGE, "an attribute name must be 1 to 255 bytes long"};
    }
    if (set.name().find('\0') != std::string::npos) return {pb::STATUS_EINVAL, "a name must not contain a NUL byte"};
    if (set.value().size() > kAttributeValueBytesMax) return pb::STATUS_E2BIG;
    return {};
}

Outcome check_range(const pb::ChangeRange& range) {
    if (Outcome at = check_at(range.at()); !at.ok()) return at;
    if (range.length() == 0) return {pb::STATUS_EINVAL, "the range is empty"};
    if (!pb::RangeChange_IsValid(range.change())) return pb::STATUS_EOPNOTSUPP;
    if (range.offset() > kFileBytesMax || range.length() > kFileBytesMax - range.offset()) return pb::STATUS_EFBIG;
    return {};
}

Outcome check_kept(const pb::KeepFiles& request) {
    if (request.finished_size() > journal::kFinishedFilesMax)
        return {pb::STATUS_INVALID_ARGUMENT, "too many closed files in one request (limit 128)"};
    if (request.description().ByteSizeLong() > GrantTable::kTextBytesMax)
        return {pb::STATUS_INVALID_ARGUMENT, "the description of a mount may have at most 2048 bytes"};
    if (std::max({request.returned_size(), request.writing_size(), request.opened_size() + request.closed_size()}) <=
        kFilesKeptPerCommandMax)
        return {};
    return {pb::STATUS_INVALID_ARGUMENT, "too many files in one request (limit 10000)"};
}

Outcome check_lock(const pb::Lock& lock) {
    if (lock.end() != 0 && lock.end() <= lock.begin()) return {pb::STATUS_EINVAL, "the range is empty"};
    if (!pb::LockType_IsValid(lock.type())) return {pb::STATUS_EINVAL, "unknown lock type"};
    return {};
}

}  // namespace

Outcome check_operation(const pb::Mutation& mutation) {
    if (mutation.has_condition() && conditional_target(mutation) == nullptr)
        return {pb::STATUS_INVALID_ARGUMENT, "this operation cannot have a condition"};
    switch (mutation.operation_case()) {
        case pb::Mutation::kOpenSession:
        case pb::Mutation::kCloseSession:
            return {};
        case pb::Mutation::kMakeDirectory:
            return first_failure(check_at(mutation.make_directory().at()),
                                 check_mode(mutation.make_directory().mode()));
        case pb::Mutation::kCreateFile:
            return first_failure(check_at(mutation.create_file().at()), check_mode(mutation.create_file().mode()));
        case pb::Mutation::kRemoveFile:
            return check_removal(mutation.remove_file().at(), time_in_trash_us(mutation.remove_file()));
        case pb::Mutation::kRemoveDirectory:
            return check_removal(mutation.remove_directory().at(), mutation.remove_directory().keep_us());
        case pb::Mutation::kRename:
            return first_failure(check_at(mutation.rename().from()), check_at(mutation.rename().to()));
        case pb::Mutation::kSetAttributes:
            return check_attributes(mutation.set_attributes());
        case pb::Mutation::kCommitExtents:
            return check_commit(mutation.commit_extents());
        case pb::Mutation::kReplaceExtents:
            return check_replacement(mutation.replace_extents());
        case pb::Mutation::kHoldChunks:
            if (mutation.hold_chunks().lifetime_us() == 0 ||
                mutation.hold_chunks().lifetime_us() > kHoldLifetimeMaxUs) {
                return {pb::STATUS_INVALID_ARGUMENT, "a hold may last at most one day"};
            }
            return {};
        case pb::Mutation::kChangeBlobs:
            return check_blobs(mutation.change_blobs());
        case pb::Mutation::kChangeJournal:
        case pb::Mutation::kEvictMount:
        case pb::Mutation::kRecall:
        case pb::Mutation::kLeaderNotes:
        case pb::Mutation::kReleaseHold:
        case pb::Mutation::kChangeFileObject:
        case pb::Mutation::kEndLease:
        case pb::Mutation::kEndJob:
            return {};
        case pb::Mutation::kLeaseFile:
            return check_at(mutation.lease_file().at());
        case pb::Mutation::kPublishFile:
            return first_failure(check_at(mutation.publish_file().at()), check_mode(mutation.publish_file().mode()));
        case pb::Mutation::kMoveChunks:
            return check_moves(mutation.move_chunks());
        case pb::Mutation::kCodeRange:
            return check_coded(mutation.code_range());
        case pb::Mutation::kAbandonChunks:
            return check_abandoned(mutation.abandon_chunks());
        case pb::Mutation::kStartJob:
            if (mutation.start_job().kind() == pb::JOB_NONE || !pb::JobKind_IsValid(mutation.start_job().kind())) {
                return {pb::STATUS_INVALID_ARGUMENT, "this version does not support the job type"};
            }
            return {};
        case pb::Mutation::kMakeNode:
            return check_node(mutation.make_node());
        case pb::Mutation::kLinkFile:
            return first_failure(check_at(mutation.link_file().from()), check_at(mutation.link_file().to()));
        case pb::Mutation::kSetExtendedAttribute:
            return check_attribute(mutation.set_extended_attribute());
        case pb::Mutation::kChangeRange:
            return check_range(mutation.change_range());
        case pb::Mutation::kCloneRange:
            return first_failure(check_at(mutation.clone_range().from()), check_at(mutation.clone_range().to()));
        case pb::Mutation::kKeepFiles:
            return check_kept(mutation.keep_files());
        case pb::Mutation::kLockFile:
            return check_lock(mutation.lock_file().lock());
        case pb::Mutation::kRemoveTree:
            return check_removal(mutation.remove_tree().at(), mutation.remove_tree().keep_us());
        case pb::Mutation::kCopyTree:
            return first_failure(check_at(mutation.copy_tree().from()), check_at(mutation.copy_tree().to()));
        case pb::Mutation::kSnapshotDirectory:
            return first_failure(check_at(mutation.snapshot_directory().at()),
                                 check_name(mutation.snapshot_directory().name()));
        case pb::Mutation::kMakeTable:  // Judged by the state (actors/root/group_table.h).
        case pb::Mutation::kRemoveTable:
        case pb::Mutation::kPlaceShards:
        case pb::Mutation::kChangeGroup:
        case pb::Mutation::kSplitGroup:
        case pb::Mutation::kRecoverGroup:
        case pb::Mutation::kMergeGroup:
        case pb::Mutation::kChangeIdentities:
            return {};
        case pb::Mutation::kDivideRows:
        case pb::Mutation::kCloseRows:
        case pb::Mutation::kTakeRows:
        case pb::Mutation::kChangeKeyspace:
        case pb::Mutation::kChangeObject:
        case pb::Mutation::kChangeRows:
        case pb::Mutation::kChangeShardRows:
        case pb::Mutation::kLeaseRows:
            return {pb::STATUS_INVALID_ARGUMENT, kRowsElsewhere};
        case pb::Mutation::OPERATION_NOT_SET:
            break;
    }
    return {pb::STATUS_INVALID_ARGUMENT, "the mutation has no operation that this version supports"};
}

uint32_t level_needed(const pb::Mutation& mutation) {
    if (mutation.has_first_dialect()) return feature::kFirstDialect;
    if (mutation.change_object().has_import()) return feature::kImportedVersions;
    if (coding_of(mutation.set_attributes().coding()) == kAutoCoding || mutation.start_job().kind() == pb::JOB_RECODE ||
        mutation.leader_notes().has_stable_members())
        return feature::kAutoCoding;
    const pb::ChangeFileObject& object =
        mutation.has_commit_extents() ? mutation.commit_extents().object() : mutation.change_file_object();
    if (mutation.change_group().has_standby() ||
        std::ranges::any_of(mutation.recover_group().adopt().groups(), &pb::Group::has_standby))
        return feature::kStandbyCopies;
    if (object.restores_ownership()) return feature::kFileOwnership;
    if (mutation.change_journal().has_guard() || !mutation.change_journal().subscribe().guard().empty())
        return feature::kSourceGuard;
    if (!mutation.leader_notes().fenced().empty()) return feature::kDroppedTables;
    if (mutation.has_leader_notes()) return feature::kLeaderNotes;
    if (mutation.has_condition()) return feature::kFileConditions;
    if (std::ranges::any_of(mutation.commit_extents().extents(), &pb::Extent::has_new_stripe))
        return feature::kCodedWrites;
    if (mutation.hold_chunks().has_needed_up_to()) return feature::kNarrowHolds;
    if (mutation.release_hold().has_good_backup_age_us()) return feature::kLastBackup;
    if (mutation.commit_extents().deferred().fenced()) return feature::kFencedCreates;
    if (mutation.has_clone_range()) return feature::kCloneRange;
    if (mutation.has_evict_mount() || mutation.keep_files().has_description()) return feature::kMountRegistry;
    if (mutation.has_change_journal() || !mutation.keep_files().finished().empty() || object.change().has_origin() ||
        mutation.change_object().has_origin() || mutation.take_rows().journal_rows() != 0)
        return feature::kJournal;
    if (mutation.remove_file().moved() || mutation.remove_directory().moved() || object.change().remove().moved() ||
        !mutation.keep_files().writing().empty())
        return feature::kMovedFiles;
    if (object.has_pruning() || object.change().put().kept_inode() != 0 ||
        mutation.change_object().put_part().part().has_own_range())
        return feature::kFileIdentity;
    if (mutation.has_delegation() || mutation.has_recall()) return kDelegationLevel;
    const pb::ChangeObject& step = mutation.change_object();
    if (mutation.has_change_blobs() || step.has_forget_rows() || step.put().has_unregistered()) return kBlobBlocksLevel;
    const pb::MakeTable& table = mutation.make_table();
    if (mutation.has_change_shard_rows() || mutation.has_place_shards() || table.has_shard() ||
        !table.witnesses().empty() || is_search_table(table.name()) ||
        is_search_table(mutation.recover_group().adopt().table())) {
        return kSearchLevel;
    }
    if (mutation.change_keyspace().has_import_step()) return feature::kEtcdImport;
    if (mutation.change_keyspace().result_bytes_max() != 0) return feature::kBoundedResults;
    if (mutation.change_keyspace().has_limits()) return keyspace::kIndexedLevel;
    if (mutation.has_change_keyspace() || mutation.make_table().name() == keyspace::kTable) return keyspace::kLevel;
    if (changes_file_object(mutation) || AttributeTable::is_of_object(mutation.set_extended_attribute().name()))
        return kDirectoryBucketsLevel;
    if (mutation.fenced() || mutation.keep_files().renew()) return kFencingLevel;
    if (mutation.recover_group().has_adopt()) return GroupTable::kAdoptionLevel;
    if (mutation.has_change_object() || is_object_table(mutation.make_table().name())) return kObjectsLevel;
    if (mutation.start_job().kind() == pb::JOB_MAINTENANCE) return kObjectsLevel;
    if (mutation.has_caller() || mutation.has_change_identities()) return kIdentitiesLevel;
    if (mutation.has_recover_group()) return kRecoveryLevel;
    if (mutation.has_merge_group() || mutation.has_close_rows() || mutation.has_take_rows())
        return GroupTable::kMergeLevel;
    if (mutation.set_extended_attribute().name().starts_with(kOwnAttributes)) return kQuotaLevel;
    const bool is_kept = mutation.remove_file().keep_us() != 0 || mutation.remove_directory().keep_us() != 0;
    const bool sets_more = mutation.commit_extents().has_then();
    if (mutation.operation_case() >= pb::Mutation::kRemoveTree || is_kept || sets_more) return kTreesLevel;
    const pb::SetAttributes& set = mutation.set_attributes();
    const bool of_level_4 = mutation.operation_case() >= pb::Mutation::kMakeNode || mutation.umask() != 0 ||
                            mutation.rename().exchange() || set.access_time_now() || set.modify_time_now() ||
                            set.was_read() || set.drop_set_id() || set.access_time_rest_ns() != 0 ||
                            set.modify_time_rest_ns() != 0;
    if (of_level_4) return kPosixLevel;
    const auto is_new = [](const pb::Extent& extent) { return !extent.data().empty() || extent.chunk().copies() != 0; };
    const bool of_level_3 = mutation.has_start_job() || mutation.has_end_job() || mutation.has_code_range() ||
                            mutation.set_attributes().has_copies() || mutation.set_attributes().has_coding() ||
                            is_new(mutation.replace_extents().extent()) ||
                            std::ranges::any_of(mutation.commit_extents().extents(), is_new);
    if (of_level_3) return feature::kContent;
    return mutation.has_abandon_chunks() ? feature::kAbandonChunks : feature::kBase;
}

bool is_of_the_cluster(const pb::Mutation& mutation) {
    return mutation.has_move_chunks() || mutation.has_code_range() || mutation.has_change_group() ||
           mutation.has_split_group() || mutation.has_divide_rows() || mutation.has_merge_group() ||
           mutation.has_close_rows() || mutation.has_take_rows() || mutation.has_change_identities() ||
           mutation.has_recall() || mutation.has_leader_notes();
}

static Outcome check_caller(const pb::Caller& caller) {
    if (caller.groups_size() <= kCallerListMax && caller.exports_size() <= kCallerListMax) return {};
    return {pb::STATUS_INVALID_ARGUMENT, "a caller may have at most 64 groups and 64 exports"};
}

Outcome check_mutation(const pb::Mutation& mutation) {
    if (Outcome outcome = check_first_dialect(mutation); !outcome.ok()) return outcome;
    if (Outcome outcome = check_caller(mutation.caller()); !outcome.ok()) return outcome;
    if (mutation.has_open_session()) {
        if (mutation.session_id() == 0) return {};
        return {pb::STATUS_INVALID_ARGUMENT, "open_session must be sent without a session"};
    }
    if (Outcome outcome = check_operation(mutation); !outcome.ok()) return outcome;
    if ((mutation.has_delegation() || mutation.commit_extents().has_deferred()) && mutation.delegation().holder() == 0)
        return {pb::STATUS_INVALID_ARGUMENT, "a delegation must name its holder"};
    if (is_of_the_cluster(mutation)) {
        if (mutation.session_id() == 0) return {};
        return {pb::STATUS_INVALID_ARGUMENT, "cluster-internal operations must be sent without a session"};
    }
    if (mutation.session_id() == 0 && mutation.has_end_job()) return {};  // It is done: the Mover says so.
    if (mutation.session_id() == 0)
        return {pb::STATUS_INVALID_ARGUMENT, "a mutation requires a session; open one first"};
    if ((mutation.umask() & ~0777u) != 0)
        return {pb::STATUS_INVALID_ARGUMENT, "a umask may contain only permission bits"};
    if (mutation.filler().size() > kFillerBytesMax)
        return {pb::STATUS_INVALID_ARGUMENT, "filler must be at most 1 MiB"};
    if (mutation.sequence() == 0) return {pb::STATUS_INVALID_ARGUMENT, "sequence numbers start at 1"};
    if (mutation.oldest_needed() > mutation.sequence()) {
        return {pb::STATUS_INVALID_ARGUMENT, "oldest_needed must not be greater than sequence"};
    }
    return {};
}

Outcome check_query(const pb::Query& query) {
    if (Outcome outcome = check_caller(query.caller()); !outcome.ok()) return outcome;
    switch (query.operation_case()) {
        case pb::Query::kStat:
            return check_at(query.stat().at());
        case pb::Query::kListDirectory:
            if (query.list_directory().limit() > kDirectoryEntriesMax) {
                return {pb::STATUS_INVALID_ARGUMENT, "limit must be at most 10000"};
            }
            if (query.list_directory().after().size() > kNameBytesMax) return pb::STATUS_ENAMETOOLONG;
            return check_at(query.list_directory().at());
        case pb::Query::kReadExtents:
            if (query.read_extents().content() != 0 && !query.read_extents().at().path().empty()) {
                return {pb::STATUS_INVALID_ARGUMENT, "reading by content id requires an inode without a path"};
            }
            return check_at(query.read_extents().at());
        case pb::Query::kStatFileSystem:
            return query.stat_file_system().has_at() ? check_at(query.stat_file_system().at()) : Outcome();
        case pb::Query::kCopiesAt:
            return first_failure(check_at(query.copies_at().at()), check_at(query.copies_at().coded_like()));
        case pb::Query::kChunksOfNode:
            if (query.chunks_of_node().node_id().empty() != query.chunks_of_node().every_node()) {
                return {pb::STATUS_INVALID_ARGUMENT, "the node id is missing"};
            }
            if (query.chunks_of_node().candidates().size() > kAuditCandidatesMax) {
                return {pb::STATUS_INVALID_ARGUMENT, "too many chunks in one request"};
            }
            if (query.chunks_of_node().limit() > kAuditChunksMax) {
                return {pb::STATUS_INVALID_ARGUMENT, "limit must be at most 10000"};
            }
            return {};
        case pb::Query::kRangesToCode:
        case pb::Query::kReadJournal:
        case pb::Query::kListMounts:
        case pb::Query::kWatchChanges:
            return {};
        case pb::Query::kReadLink:
            return check_at(query.read_link().at());
        case pb::Query::kGetExtendedAttribute:
            if (query.get_extended_attribute().name().empty())
                return {pb::STATUS_ERANGE, "the attribute name is missing"};
            return check_at(query.get_extended_attribute().at());
        case pb::Query::kListExtendedAttributes:
            return check_at(query.list_extended_attributes().at());
        case pb::Query::kTestLock:
            return check_lock(query.test_lock().lock());
        case pb::Query::kExportState:
            if (query.any_node()) return {pb::STATUS_INVALID_ARGUMENT, "only the leader can export the namespace"};
            if ((query.export_state().export_id() == 0) != (query.export_state().piece() == 0)) {
                return {pb::STATUS_INVALID_ARGUMENT,
                        "the export id must be omitted for the first piece and set for all others"};
            }
            return {};
        case pb::Query::kReadFileObjects:
            return check_caller(query.read_file_objects().caller());
        case pb::Query::kListGroups:
        case pb::Query::kReadIdentities:
            return {};
        case pb::Query::kReadKeyspace:
        case pb::Query::kReadObjects:
        case pb::Query::kReadRows:
        case pb::Query::kWatchRows:
        case pb::Query::kDigestRows:
            return {pb::STATUS_INVALID_ARGUMENT, kRowsElsewhere};
        case pb::Query::OPERATION_NOT_SET:
            break;
    }
    return {pb::STATUS_INVALID_ARGUMENT, "the query has no operation that this version supports"};
}

Outcome check_audit(const pb::ChunkAudit& audit) {
    if (audit.node_id().empty()) return {pb::STATUS_INVALID_ARGUMENT, "the node id is missing"};
    if (audit.candidates().size() > kAuditCandidatesMax) {
        return {pb::STATUS_INVALID_ARGUMENT, "too many chunks in one request"};
    }
    return {};
}

}  // namespace sandstore
