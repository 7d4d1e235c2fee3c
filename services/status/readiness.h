// Whether a node is of use: the one rule behind /readyz, /health, /health?maintenance, the status page, `sandstore
// status`, `cluster members` and `top`. A node is ready when its leader has its acknowledgements up to now, its table
// replicas are in sync, and its disks work, even if they are full. Judged from what the node says of itself (its
// line of the status), to which its leader adds with each heartbeat what it has heard of the node.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "messages/cluster.pb.h"
#include "runtime/replica_condition.h"

namespace sandstore {

// One that passed may warn all the same.
struct ReadyCheck {
    std::string name;
    bool passed = false;
    std::string detail;
    bool warns = false;
};

// In the order in which they are told.
inline constexpr std::string_view kReadyChecks[] = {"status", "started",   "leader", "acknowledged", "applied",  "disk",
                                                    "chunks", "deletions", "tables", "memory",       "probation"};

// Of a node's own line, `up` or not.
std::vector<ReadyCheck> ready_checks(const pb::NodeStatus& node);

// Why the node is not ready, a part of a sentence; empty when it is. The check named `besides` is left out.
std::string not_ready(const pb::NodeStatus& node, std::string_view besides = "");

// The same for a table in which its detail stands anyway: "not ready: ..."; empty also when it is down.
std::string not_ready_remark(const pb::NodeStatus& node);

// A node with full disks stays ready, because it serves reads and deletes.
bool has_full_log(const pb::NodeStatus& node);
bool has_full_chunk_store(const pb::NodeStatus& node);  // A chunk of the default size does not fit.
bool has_hung_disk(const pb::NodeStatus& node);

// Why the flags that a running node was started with differ from its profile in `members`. Empty: they do not.
std::string unrecorded_roles(const pb::NodeStatus& node, const pb::RaftConfiguration& members);

// Empty unless the node belongs to a new cluster and lacks the feature level that buckets, tables and search need.
std::string missing_feature_level(const pb::NodeStatus& node);

// Empty unless the node is at its memory limit. Such a node stays ready, because it serves reads and deletes.
std::string memory_problem(const pb::NodeStatus& node);

}  // namespace sandstore
