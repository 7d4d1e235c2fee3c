// What follows from a node's condition.
#pragma once

#include "messages/cluster.pb.h"

namespace sandstore {

// The node leads, stores new fragments and serves reads only if no other node can.
inline bool is_impaired(const pb::NodeCondition& condition) {
    return condition.slow() || condition.stopping() || condition.probation() != pb::PROBATION_NONE;
}

// Clients of this node would wait for it again and again, so they should connect to another one.
inline bool stalls_clients(const pb::NodeCondition& condition) {
    return condition.probation() > pb::PROBATION_CRASHES;
}

// Completes a sentence that begins with the node.
inline const char* symptom_of(pb::Probation reason) {
    if (reason == pb::PROBATION_CRASHES) return "has crashed or lost its connections repeatedly";
    return reason == pb::PROBATION_OUTAGES ? "has stopped responding repeatedly"
                                           : "responds far more slowly than the other nodes";
}

// However slow the node's disks are, the cluster cannot do without slow ones.
inline bool shares_slow_disks(const pb::NodeStatus& node) {
    return node.view().slow_sync_us() > 0 && !node.view().condition().slow();
}

// A write of the root log has taken longer than an election timeout, and not because the cluster has only slow disks.
inline bool has_stalled_log(const pb::NodeStatus& node) {
    return node.raft().disk_slow() && !shares_slow_disks(node);
}

}  // namespace sandstore
