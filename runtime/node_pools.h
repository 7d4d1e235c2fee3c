// The size that a cluster is meant to have, counted per pool: the members that can hold one kind of replica.
//
// A pool's expected size is the largest that it has had, so it grows automatically and a cluster that was created small
// expects no more. It shrinks only when an operator declares a smaller size. The root group's configuration records it
// once a pool loses a member; until then it is the number of members, including those that are draining.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "messages/raft.pb.h"
#include "runtime/features.h"

namespace sandstore {

inline constexpr uint32_t kExpectedNodesLevel = feature::kExpectedNodes;

// These names are stored in the log.
inline constexpr char kVoterPool[] = "voters";  // Of the root group. A draining node keeps its vote.
inline constexpr char kMasterPool[] = "masters";
inline constexpr char kDataPool[] = "data";                // Without metadata drives.
inline constexpr char kRangePool[] = "data-and-metadata";  // With them. Only a cluster that has had one counts it.
inline constexpr char kWitnessPool[] = "masters-and-data";

// The data nodes that can hold search shards: those of one storage tier, or all if `tier` is empty.
std::string search_pool(std::string_view tier);

// The pool of the nodes that can hold table ranges: kRangePool if the cluster counts it, and otherwise kDataPool.
const char* range_pool(const pb::RaftConfiguration& members);

using PoolSizes = std::map<std::string, uint32_t>;
using RecordedPools = google::protobuf::RepeatedPtrField<pb::NodePool>;

uint32_t pool_size(const PoolSizes& sizes, const std::string& pool);  // 0 if the pool is not listed.

PoolSizes member_nodes(const pb::RaftConfiguration& members);   // Including draining nodes.
PoolSizes staying_nodes(const pb::RaftConfiguration& members);  // Without them.
PoolSizes expected_nodes(const pb::RaftConfiguration& members);

// Whether two configurations agree on all that matters for placing data. Votes, storages and starts, which change after
// every restart, do not.
bool have_same_nodes(const pb::RaftConfiguration& a, const pb::RaftConfiguration& b);

RecordedPools recorded_pools(const PoolSizes& sizes);

// The record that makes `members` expect only the nodes that are not draining.
RecordedPools declared_size(const pb::RaftConfiguration& members);

// Records in `after` whatever is needed for it to expect at least as many nodes as `before`.
void keep_expected_nodes(const pb::RaftConfiguration& before, pb::RaftConfiguration* after);

}  // namespace sandstore
