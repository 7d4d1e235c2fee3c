// The number of drives whose simultaneous loss a cluster promises to survive, and what follows from it for metadata.
// Each drive is a node, and the nodes of one machine carry the same --host label.
#pragma once

#include <cstddef>
#include <cstdint>

#include "messages/raft.pb.h"

namespace sandstore {

inline constexpr uint32_t kPromisedFailuresMax = 3;

bool has_host_labels(const pb::RaftConfiguration& configuration);

// Returns the number that an operator has chosen, or else 2 if a member has a host label. Returns 0 if the cluster
// makes no such promise: each kind of data then has the redundancy of its own setting.
uint32_t promised_failures(const pb::RaftConfiguration& configuration);

// Returns 3, 5 or 7: the replicas of each Raft group that keep the promise, as far as there are data nodes for them.
// Nodes that are down count, and draining nodes do not.
size_t metadata_replicas(const pb::RaftConfiguration& configuration);

}  // namespace sandstore
