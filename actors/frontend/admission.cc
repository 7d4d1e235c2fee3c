#include "actors/frontend/admission.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>

#include "actors/frontend/resource_monitor.h"
#include "actors/keyspace/request_check.h"
#include "actors/objects/object_keys.h"
#include "actors/table/search_tables.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

// Other groups on the node use up the same room for inline content at the same time.
constexpr uint64_t kInlineShareInFlight = 4;
// Inline content is an optimization, so it leaves most of the state memory to what has no other place.
constexpr uint64_t kInlineShareOfState = 3;
constexpr uint64_t kMemoryPerRowByte = 4;        // For rows so small that the overhead dominates.
constexpr size_t kCatalogBookkeepingBytes = 32;  // Of one value.

// What a mutation does to the size of the state.
enum class Effect {
    kFrees,       // It deletes, or serves deletes and reads within a fixed limit. Always accepted.
    kMayAdd,      // A delete that can add a record, as a delete marker does.
    kKeepsSize,   // Needs log space, but no memory to speak of.
    kAddsInodes,  // Creates or empties a file, and needs no log space for content.
    kGrows,
};

Effect effect_of(const pb::ChangeObject& step) {
    switch (step.step_case()) {
        case pb::ChangeObject::kRemove: {
            const bool adds_marker =
                step.remove().version() == kCurrentVersion && step.versioning() != pb::VERSIONING_OFF;
            return adds_marker ? Effect::kMayAdd : Effect::kFrees;
        }
        case pb::ChangeObject::kAbortUpload:
        case pb::ChangeObject::kRenew:
        case pb::ChangeObject::kRelease:
        case pb::ChangeObject::kForget:
        case pb::ChangeObject::kForgetRows:
        case pb::ChangeObject::kNameVersion:
        case pb::ChangeObject::kSeal:  // The first step of deleting a bucket.
            return Effect::kFrees;
        case pb::ChangeObject::kAmend:  // A legal hold or a retention period may have to be lifted before a delete.
            return step.amend().tags().tags().empty() ? Effect::kFrees : Effect::kGrows;
        case pb::ChangeObject::kPut:  // Completing an upload replaces the rows of its parts.
            return step.put().object().upload() != 0 ? Effect::kKeepsSize : Effect::kGrows;
        case pb::ChangeObject::kBatch: {
            Effect effect = Effect::kFrees;
            for (const pb::ChangeObject& one : step.batch().steps()) effect = std::max(effect, effect_of(one));
            return effect;
        }
        default:
            return Effect::kGrows;
    }
}

// A node deletes a bucket by first marking its row, with a compare-and-swap. The same update sets a lifecycle rule or
// lifts a policy, which may be how the objects get deleted.
bool replaces_one_row(const pb::ChangeRows& rows) {
    return rows.changes_size() == 1 && rows.conditions_size() == 1 && rows.conditions(0).version() != 0 &&
           rows.conditions(0).key() == rows.changes(0).put().key();
}

// A node deletes an index or a template with a change that also renews the search catalog's head and may record a task
// (services/search/catalog/catalog_rows.h).
bool deletes_from_catalog(const pb::ChangeRows& rows) {
    const auto frees = [](const pb::ChangeRows::Change& change) {
        const pb::TableRow& row = change.put();
        const bool is_bookkeeping = row.key() == "head" || row.key().starts_with("task/");
        return change.has_remove() || (is_bookkeeping && row.value().size() <= kCatalogBookkeepingBytes);
    };
    return rows.conditions_size() == 1 && rows.conditions(0).key() == "head" &&
           std::ranges::any_of(rows.changes(), &pb::ChangeRows::Change::has_remove) &&
           std::ranges::all_of(rows.changes(), frees);
}

// The steps of a lifecycle policy lead to the deletion of an index. Each replaces the index's record, and perhaps its
// settings, so they cannot add up.
bool advances_policy(const pb::ChangeRows& rows) {
    const auto is_record = [](const pb::ChangeRows::Change& change) {
        return change.put().key().starts_with("record/index/");
    };
    const auto replaces = [&](const pb::ChangeRows::Change& change) {
        const std::string& key = change.put().key();
        return change.has_remove() || is_record(change) || key == "head" || key.starts_with("task/") ||
               key.starts_with("index/");
    };
    return rows.conditions_size() == 1 && rows.conditions(0).key() == "head" &&
           std::ranges::any_of(rows.changes(), is_record) && std::ranges::all_of(rows.changes(), replaces);
}

// Freeing space in search may take fewer replicas, the removal of a block or an alias, a new retention policy, or a
// task that deletes documents or a snapshot (services/search/tasks/task_table.h).
bool administers_search(const pb::ChangeRows& rows) {
    const auto is_administration = [](const pb::ChangeRows::Change& change) {
        const std::string& key = change.put().key();
        return change.has_remove() || key == "head" || key == "settings" || key.starts_with("index/") ||
               key.starts_with("task/") || key.starts_with("record/policy/") || key.starts_with("running/") ||
               key.starts_with("result/");
    };
    return rows.changes_size() > 1 && std::ranges::all_of(rows.changes(), is_administration);
}

Effect effect_of(const pb::ChangeRows& rows, bool from_node) {
    const bool only_removes = std::ranges::none_of(rows.changes(), &pb::ChangeRows::Change::has_put);
    const bool serves_delete =
        from_node && (replaces_one_row(rows) || deletes_from_catalog(rows) || advances_policy(rows));
    if (only_removes || serves_delete) return Effect::kFrees;
    return from_node && administers_search(rows) ? Effect::kMayAdd : Effect::kGrows;
}

// Whether the row holds a whole batch that only deletes documents or refreshes (docs/reference/formats.md).
bool is_batch_of_deletes(const pb::TableRow& row) {
    constexpr int kIdBytes = 8;
    constexpr std::string_view kWholeBatch("\0SSWB\1", 6);  // No further parts, the magic and the format.
    constexpr uint64_t kDelete = 2;
    google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(row.value().data()),
                                              static_cast<int>(row.value().size()));
    uint64_t last = 0;
    const auto number = [&] { return in.ReadVarint64(&last); };
    const auto text = [&] { return number() && in.Skip(static_cast<int>(last)); };
    std::string start;
    if (!in.Skip(kIdBytes) || !in.ReadString(&start, kWholeBatch.size()) || start != kWholeBatch) return false;
    // The batch's number, two ids, the time, the sequence number, the refresh flag, the definition and the count.
    bool deletes = number() && in.Skip(2 * kIdBytes) && number() && number() && number() && text() && number();
    for (uint64_t left = last; deletes && left > 0; --left)  // Kind, id, routing, version and source.
        deletes = number() && last == kDelete && text() && text() && number() && text();
    return deletes;
}

// Batches of writes are the rows that begin with "t" (actors/shard/shard_rows.h). The other rows are the bookkeeping
// with which a shard drops its flushed batches.
Effect effect_on_shard(const pb::ChangeRows& rows) {
    const auto adds_batch = [](const pb::ChangeRows::Change& change) { return change.put().key().starts_with('t'); };
    const auto batch = std::ranges::find_if(rows.changes(), adds_batch);
    if (batch == rows.changes().end()) return Effect::kFrees;
    return is_batch_of_deletes(batch->put()) ? Effect::kMayAdd : Effect::kGrows;
}

// The history that deletes add is trimmed to the leader's limit. A refused keepalive would delete the lease's keys.
Effect effect_of(const pb::ChangeKeyspace& change) {
    if (!change.import_step().keys().empty() || !change.import_step().leases().empty()) return Effect::kGrows;
    return change.has_grant() || keyspace::contents_of(change.txn()).puts ? Effect::kGrows : Effect::kFrees;
}

Effect effect_of(const pb::Mutation& mutation, bool from_node) {
    switch (mutation.operation_case()) {
        case pb::Mutation::kOpenSession:
        case pb::Mutation::kCloseSession:
        case pb::Mutation::kRemoveFile:
        case pb::Mutation::kRemoveDirectory:
        case pb::Mutation::kRemoveTree:
        case pb::Mutation::kRemoveTable:
        case pb::Mutation::kHoldChunks:
        case pb::Mutation::kReleaseHold:
        case pb::Mutation::kEndLease:
        case pb::Mutation::kAbandonChunks:
        case pb::Mutation::kStartJob:
        case pb::Mutation::kEndJob:
        case pb::Mutation::kChangeJournal:
        case pb::Mutation::kEvictMount:
        case pb::Mutation::kKeepFiles:
        case pb::Mutation::kLockFile:
        case pb::Mutation::kChangeIdentities:  // A key must be removable at any time.
        case pb::Mutation::kChangeGroup:       // Replicas must be able to leave a full node.
        case pb::Mutation::kRecoverGroup:
        case pb::Mutation::kPlaceShards:  // Fewer replicas free space.
        case pb::Mutation::kMergeGroup:   // Once begun: nobody can read the rows before it is done.
        case pb::Mutation::kCloseRows:
        case pb::Mutation::kTakeRows:
            return Effect::kFrees;
        case pb::Mutation::kLeaderNotes:  // Further drops need the records of fenced tables to be removed.
            return mutation.leader_notes().fenced().empty() ? Effect::kKeepsSize : Effect::kFrees;
        case pb::Mutation::kRename:
        case pb::Mutation::kPublishFile:
        case pb::Mutation::kReplaceExtents:
            return Effect::kKeepsSize;
        case pb::Mutation::kChangeFileObject:
            return mutation.change_file_object().has_change() ? effect_of(mutation.change_file_object().change())
                                                              : Effect::kFrees;
        case pb::Mutation::kChangeBlobs:  // Objects refer to the blobs that are registered.
            return mutation.change_blobs().has_written() ? Effect::kGrows : Effect::kFrees;
        case pb::Mutation::kChangeObject:
            return effect_of(mutation.change_object());
        case pb::Mutation::kChangeKeyspace:
            return effect_of(mutation.change_keyspace());
        case pb::Mutation::kChangeRows:
            return effect_of(mutation.change_rows(), from_node);
        case pb::Mutation::kChangeShardRows:
            return effect_on_shard(mutation.change_shard_rows());
        case pb::Mutation::kLeaseRows:  // A refused renewal would delete the lease's rows.
            if (mutation.lease_rows().lease_id() != 0) return Effect::kFrees;
            return from_node ? Effect::kMayAdd : Effect::kGrows;  // A task that deletes has a lease too.
        case pb::Mutation::kMakeTable:
            return mutation.make_table().name() == kSearchTasksTable ? Effect::kKeepsSize : Effect::kGrows;
        case pb::Mutation::kLeaseFile:
            return mutation.lease_file().upload() ? Effect::kGrows : Effect::kFrees;
        case pb::Mutation::kSetAttributes:
            return mutation.set_attributes().has_size() ? Effect::kFrees : Effect::kKeepsSize;
        case pb::Mutation::kSetExtendedAttribute:
            return mutation.set_extended_attribute().has_value() ? Effect::kGrows : Effect::kFrees;
        case pb::Mutation::kChangeRange:  // A hole may cut an extent in two.
            return mutation.change_range().change() == pb::RANGE_PUNCH ? Effect::kMayAdd : Effect::kKeepsSize;
        case pb::Mutation::kCommitExtents:
            if (!mutation.commit_extents().extents().empty()) return Effect::kGrows;
            return mutation.commit_extents().create() ? Effect::kAddsInodes : Effect::kFrees;
        default:
            return Effect::kGrows;
    }
}

uint64_t inline_bytes_of(const pb::ChangeObject& step) {
    const uint64_t own = step.put().object().data().size();
    uint64_t bytes = own > kAlwaysInlineBytes ? own : 0;
    for (const pb::ChangeObject& one : step.batch().steps()) bytes += inline_bytes_of(one);
    return bytes;
}

uint64_t room_of(const pb::MemoryStatus& memory) {
    return memory.limit_bytes() - std::min(memory.limit_bytes(), memory.used_bytes());
}

uint64_t inline_room_of(const pb::MemoryStatus& memory) {
    if (memory.limit_bytes() == 0) return UINT64_MAX;
    const uint64_t share = memory.limit_bytes() / kInlineShareOfState;
    return share - std::min(share, memory.used_bytes());
}

// A group may be within its service's share although the node is full, or out of that share although it is not.
bool is_nearly_full(const pb::MemoryStatus& memory) {
    return memory.limit_bytes() != 0 &&
           memory.used_bytes() >= memory.limit_bytes() / 100 * ResourceMonitor::kResumePercent;
}

std::string in_mebibytes(uint64_t bytes) {
    return str_format("%.1f MiB", static_cast<double>(bytes) / (1 << 20));
}

}  // namespace

bool may_go_on_full_disk(const pb::Mutation& mutation, bool from_node) {
    const Effect effect = effect_of(mutation, from_node);
    return mutation.filler().empty() && effect != Effect::kKeepsSize && effect != Effect::kGrows;
}

bool has_room_to_split(const pb::GroupLimits& limits) {
    return !limits.disk_low() && !limits.memory().full() && !is_nearly_full(limits.memory());
}

// The closed range keeps its rows for ten minutes, and no delete reaches them. So merges leave a quarter free.
bool has_room_to_merge(const pb::GroupLimits& limits, uint64_t row_bytes) {
    const pb::MemoryStatus& memory = limits.memory();
    const bool has_memory =
        memory.limit_bytes() == 0 ||
        room_of(memory) > memory.limit_bytes() / 4 + (memory.has_cache_bytes() ? 0 : row_bytes * kMemoryPerRowByte);
    return has_memory && !limits.disk_low();
}

std::string Admission::why_refused(const pb::Mutation& mutation, bool from_node) const {
    const pb::MemoryStatus& memory = limits_.memory();
    if (!memory.full()) return "";
    const Effect effect = effect_of(mutation, from_node);
    const bool is_far_over =
        memory.limit_bytes() != 0 && memory.used_bytes() > memory.limit_bytes() + memory.limit_bytes() / 4;
    if (effect == Effect::kFrees || effect == Effect::kKeepsSize || (effect == Effect::kMayAdd && !is_far_over)) {
        return "";
    }
    if (limits_.disk_low() && !is_nearly_full(memory)) {
        return str_cat("the disk of ", limits_.node_id(), " is nearly full, and the remaining space is reserved for ",
                       "other services (twice --disk-reserve). Delete data, or add disk space");
    }
    return str_cat(limits_.node_id(), " has reached its memory limit for replicated state (",
                   in_mebibytes(memory.used_bytes()), " used, limit ", in_mebibytes(memory.limit_bytes()),
                   "). Delete data, or give the node more memory (--state-memory)");
}

uint64_t Admission::inline_bytes_max(uint64_t setting) const {
    return inline_room_of(limits_.memory()) == 0 ? std::min(setting, kAlwaysInlineBytes) : setting;
}

Admission::Claim Admission::add_limits(uint32_t feature_level, pb::Command* command) {
    Claim claim;
    if (feature_level < kAdmissionLevel) return claim;
    const pb::Mutation& mutation = command->mutation();
    if (mutation.has_change_rows() || mutation.has_lease_rows() || mutation.has_change_keyspace() ||
        mutation.has_change_shard_rows()) {
        command->set_history_bytes_max(limits_.history_bytes_max());
    }
    if (limits_.memory().full() && mutation.has_change_blobs())
        command->mutable_mutation()->mutable_change_blobs()->clear_opened();
    if (limits_.disk_low() || limits_.memory().full() || is_nearly_full(limits_.memory())) {
        if (mutation.has_delegation()) command->mutable_mutation()->mutable_delegation()->clear_wants_directory();
    }
    if (feature_level >= feature::kJournal && (limits_.disk_low() || limits_.memory().full()))
        command->set_journal_full(true);
    const bool needs_memory = !limits_.memory().has_cache_bytes() || limits_.disk_low();
    const bool copies =
        mutation.has_copy_tree() || mutation.has_snapshot_directory() || mutation.lease_file().has_copy_of();
    if (copies && limits_.memory().limit_bytes() != 0 && needs_memory) {
        // Concurrent copies get a half, a sixth, a twelfth and so on of the room, after the first one's whole.
        const uint64_t share = std::max<uint64_t>(1, copies_in_flight_ * (copies_in_flight_ + 1));
        command->set_memory_room_bytes(room_of(limits_.memory()) / share);
        claim.is_copy = true;
        ++copies_in_flight_;
    }
    const uint64_t bytes = inline_bytes_of(mutation.change_object());
    const uint64_t room = std::min(inline_room_of(limits_.memory()),
                                   limits_.has_inline_room_bytes() ? limits_.inline_room_bytes() : UINT64_MAX);
    if (bytes != 0 && inline_bytes_in_flight_ + bytes > room / kInlineShareInFlight) {
        command->set_inline_full(true);
    } else {
        claim.inline_bytes = bytes;
        inline_bytes_in_flight_ += bytes;
    }
    return claim;
}

void Admission::release(const Claim& claim) {
    inline_bytes_in_flight_ -= claim.inline_bytes;
    copies_in_flight_ -= claim.is_copy ? 1 : 0;
}

}  // namespace sandstore
