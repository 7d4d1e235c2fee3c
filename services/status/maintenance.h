// Verdicts on the whole cluster, from its status alone and over all kinds of data (replicated_data.h). The health
// endpoints, the web console, the REST API and the commands all use these.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "messages/cluster.pb.h"

namespace sandstore {

struct Verdict {
    bool yes = false;
    std::string why;  // A sentence, also for a yes.
};

// Without this node every Raft group must keep a majority that is in sync, and no chunk may lose its last replica.
Verdict may_be_stopped(const pb::ClusterStatus& status, std::string_view node_id);

// Whether everything can be written: every Raft group has a majority that is in sync and has disk space, and no member
// is at its memory limit.
Verdict cluster_serves(const pb::ClusterStatus& status);

// Whether all data has as many replicas as configured. A node that is down for less than --repair-delay counts as
// having its replicas, unless no reachable node has one.
Verdict copies_are_intact(const pb::ClusterStatus& status);

// The two ways in which that can fail; both are empty without a leader. Repair ends the first, and only an operator the
// second: too few nodes remain for the configured redundancy.
std::string awaited_repairs(const pb::ClusterStatus& status);
std::string node_shortage(const pb::ClusterStatus& status);

// The numbers of chunks, and of ranges and shards, that have fewer replicas than configured for either reason.
uint64_t under_replicated_chunks(const pb::ClusterStatus& status);
uint64_t under_replicated_ranges(const pb::ClusterStatus& status);

// Whether health_of() passes (health.h), and its summary.
Verdict cluster_health(const pb::ClusterStatus& status);

// Whether all data would stay readable and writable after the loss of any one node that is up now, and of any
// one labeled host if there are several hosts.
Verdict survives_node_loss(const pb::ClusterStatus& status);

// Whether a draining node, up or down, can be removed because other nodes have taken over all its data.
Verdict is_drained(const pb::ClusterStatus& status, const std::string& node_id);

// Empty without a leader.
std::vector<std::string> members_down(const pb::ClusterStatus& status);

// What waits for an operator though the cluster serves.
std::vector<std::string> warnings(const pb::ClusterStatus& status);

// Entries of the leader's log that this node has yet to acknowledge, both told by the leader at one moment, so that it
// is right under load too; nothing when no leader tells. The leader's own: what it has yet to apply.
std::optional<uint64_t> lag_of(const pb::ClusterStatus& status, const pb::NodeStatus& node);

}  // namespace sandstore
