// The one rule for whether a cluster has enough nodes for its configured redundancy.
//
// Each kind of replicated data states its demands: so many nodes of one pool (node_pools.h). A demand is limited by the
// pool's expected size, never by the nodes that remain. No repair can make up for a shortfall.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "messages/raft.pb.h"

namespace sandstore {

// With fewer voters than this, one failure stops the root group.
inline constexpr uint32_t kRootVotersWanted = 3;

inline constexpr uint32_t kUsualCopies = 3;  // The default of --copies.

// Returns the default replication factor for a node's --copies. The usual one rises with the promised failures.
uint32_t default_copies_for(uint32_t copies, const pb::RaftConfiguration& members);

using NodeDemands = google::protobuf::RepeatedPtrField<pb::NodeDemand>;

// Returns the entry of `demands` with these properties, after adding it if there was none.
pb::NodeDemand& demand_for(pb::NodeDemand::Kind kind, const std::string& pool, uint32_t nodes, NodeDemands* demands);

NodeDemands root_group_demands();

struct Shortfall {
    pb::NodeDemand demand;
    uint32_t wanted = 0;  // Nodes,
    uint32_t left = 0;    // and those that are not draining. Nodes that are down count.
};

std::vector<Shortfall> shortfalls(const pb::RaftConfiguration& members, const NodeDemands& demands);

// The number of chunks, ranges and shards whose demand for replicas is not met.
uint64_t count_short_of_replicas(const pb::RaftConfiguration& members, const NodeDemands& demands);

// "table t (group 7) and 2 more: 1 of 3 replicas; the root group: 2 of 3 voters".
std::string shortfalls_text(const std::vector<Shortfall>& found);

// Returns the bytes that fit into the nodes' `spaces` if each byte is stored on `copies` different nodes, or on all of
// them if there are fewer.
uint64_t usable_bytes(std::vector<uint64_t> spaces, uint32_t copies);

}  // namespace sandstore
