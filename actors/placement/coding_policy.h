// The erasure coding scheme that `auto` stands for, derived from the members, whether they are up or down.
//
//   drives on one host   3     4     5, 6   7, 8   9 and more
//   scheme               2+1   2+2   3+2    4+2    6+2
//
//   hosts with two or more drives each   2     3, 4   5 and more
//   scheme                               2+2   4+2    6+2
//
// The parity is the number of failures that the cluster promises to survive (runtime/tolerance.h).
#pragma once

#include <cstdint>

#include "actors/placement/chunk_nodes.h"
#include "actors/placement/failure_domains.h"
#include "messages/chunk.pb.h"
#include "messages/raft.pb.h"

namespace sandstore {

// Returns the most data fragments that a stripe with this parity can have on `nodes` without overloading a domain.
uint32_t data_that_fits(const FailureDomains& domains, const Locations& nodes, uint32_t parity);

// `copies` is the node's --copies. Another value than the usual one is a choice, so `auto` is not the default then.
pb::CodingPolicy derive_coding_policy(const ChunkNodes& nodes, const pb::RaftConfiguration& members, uint32_t copies);

}  // namespace sandstore
