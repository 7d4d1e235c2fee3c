// The number of drives whose simultaneous loss a cluster promises to survive, and what follows from it for metadata.
// Each drive is a node, and the nodes of one machine carry the same --host label.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "messages/raft.pb.h"

namespace sandstore {

inline constexpr uint32_t kPromisedFailuresMax = 3;

bool has_host_labels(const pb::RaftConfiguration& configuration);

// Returns the number that an operator has chosen, or else 2 if a member has a host label. Returns 0 if the cluster
// makes no such promise: each kind of data then has the redundancy of its own setting.
uint32_t promised_failures(const pb::RaftConfiguration& configuration);

// Returns 3, 5 or 7: the replicas of each Raft group that keep the promise, as far as there are data nodes for them.
// It follows the expected size (node_pools.h), so a cluster that loses nodes keeps its number until `cluster shrink`.
size_t metadata_replicas(const pb::RaftConfiguration& configuration);

// Returns the voters that the root group needs for the promise: an odd number, as far as there are masters for it.
size_t root_voters(const pb::RaftConfiguration& configuration);

// Returns 0 unless `text` is a number from 1 to kPromisedFailuresMax.
uint32_t parse_tolerance(std::string_view text);

// Returns why `failures` cannot be recorded as the promise, or "".
std::string problem_with_tolerance(const pb::RaftConfiguration& configuration, uint32_t failures);

// The promise and the replicas that follow from it, in a sentence or two.
std::string tolerance_text(const pb::RaftConfiguration& configuration);

}  // namespace sandstore
