// The root group's record of dropped tables whose replicas may still serve requests (pb::LeaderNotes::dropped).
//
// A drop is one entry of the root log, so it needs no replica of the table. But clients cache routes, and a replica
// serves until its node has applied that entry. If the name were used again by then, the old groups would acknowledge
// writes that the new table never sees. So the name stays reserved until the table is fenced: none of its ranges can
// reach a majority again. The root group's leader finds that out (actors/groups/table_fences.h).
//
// The name of a shard is never used again, but that of its index is. So the catalog waits for the fence instead: for a
// table that is not fenced yet, ListGroups fails with ENOENT and has the entry that dropped it in `groups_epoch`.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

#include "actors/state/outcome.h"
#include "messages/fs.pb.h"

namespace sandstore {

inline constexpr size_t kDroppedTablesBytesMax = 128 << 10;  // Of the notes; about 2,000 tables.

// `notes` is a serialized pb::LeaderNotes, and `groups` are all groups of the table.
void note_dropped_table(const google::protobuf::RepeatedPtrField<pb::Group>& groups, uint64_t index,
                        std::string* notes);

// Returns the entry that dropped the table, or for a shard any shard of its index, unless that is fenced: then 0.
uint64_t unfenced_drop(const std::string& table, const std::string& notes);

// Returns RESOURCE_EXHAUSTED, which clients of all releases retry, if the mutation has to wait for a fence.
Outcome check_dropped_tables(const pb::Mutation& mutation, const std::string& notes);

// Whether each range of the table lacks a majority without the nodes for which `has_stopped` holds.
bool lacks_majority(const pb::LeaderNotes::DroppedTable& table,
                    const std::function<bool(const std::string& node)>& has_stopped);

}  // namespace sandstore
