// The questions that every kind of replicated data answers: the root Raft group, chunks and stripes, and the ranges of
// tables and buckets. Health checks, status, drain and removal (maintenance.h) ask only this interface, so a new kind
// takes part in all of them once it is listed in replicated_data().
#pragma once

#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "messages/cluster.pb.h"
#include "runtime/redundancy.h"

namespace sandstore {

// The status of a cluster that has a leader. Borrows both.
struct LedCluster {
    const pb::ClusterStatus& status;
    const pb::NodeStatus& leader;

    const pb::NodeStatus* find(std::string_view node_id) const;  // Null: the status has no such line.
    const pb::RaftConfiguration& members() const { return leader.raft().configuration(); }
};

// Returns nothing if no node that responded is the leader.
std::optional<LedCluster> led_cluster(const pb::ClusterStatus& status);

// Nodes that would stop together: one node, or all nodes of a labeled host.
struct Stop {
    std::string name;  // "node-2" or "host h1".
    std::set<std::string> nodes;
    std::string host = {};  // Empty: it is one node.
};

// Each function returns a problem as a clause for an operator, or an empty string if there is none. A replica counts
// only by the rule of runtime/replica_condition.h; where the answer is not known yet, that is the problem.
class ReplicatedData {
 public:
    virtual ~ReplicatedData() = default;

    // Why some of it cannot be written now.
    virtual std::string unavailable(const LedCluster& cluster) const = 0;
    // How many nodes it needs for its configured redundancy, regardless of how many there are (runtime/redundancy.h).
    virtual NodeDemands demands(const LedCluster& cluster) const = 0;
    // Why some of it has fewer replicas than the members could hold. A node that is down for less than --repair-delay
    // still counts.
    virtual std::string under_replicated(const LedCluster& cluster) const = 0;
    // Why stopping these nodes would cost a quorum or the last intact replica. Each has a line in the status.
    virtual std::string needs(const LedCluster& cluster, const Stop& stop) const = 0;
    // What has yet to leave a draining node.
    virtual std::string remains_on(const LedCluster& cluster, const std::string& node_id) const = 0;
    // Why it would not survive the loss of one node, host, rack or zone as it should.
    virtual std::string exposed(const LedCluster& cluster) const = 0;
    // How many more drives and hosts may fail. Returns nothing if that is not known now.
    virtual std::optional<pb::FailureMargin> margin(const LedCluster& cluster) const = 0;
};

// All kinds. They live as long as the program.
std::span<const ReplicatedData* const> replicated_data();

// The first reason why any kind of data, or a relayed link between two other nodes, needs these nodes. Empty: none.
std::string why_needed(const LedCluster& cluster, const Stop& stop);

// The demands of all kinds.
NodeDemands node_demands(const LedCluster& cluster);

// "table t (group 7) has no majority: node-2 is down; likewise table u (group 8)". Empty: no range was found.
std::string finding_text(const pb::GroupsReport::Finding& finding, std::string_view predicate);

// The report's line about a node; an empty one if the node holds no range.
const pb::GroupsReport::Node& ranges_on(const pb::ClusterStatus& status, std::string_view node_id);

bool is_damaged_single_node(const pb::ClusterStatus& status);

}  // namespace sandstore
