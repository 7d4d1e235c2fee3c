// The maintenance check, which people and programs run before they restart a node.
#pragma once

#include <string_view>

#include "messages/cluster.pb.h"
#include "runtime/text.h"
#include "services/status/maintenance.h"

namespace sandstore {

// The cluster can do without the node (may_be_stopped), and the node could start again. Fault tolerance and readiness
// depend only on the former.
inline Verdict may_be_restarted(const pb::ClusterStatus& status, std::string_view node_id) {
    for (const pb::NodeStatus& node : status.nodes()) {
        if (node.id() == node_id && node.up() && !node.start_problem().empty())
            return {false, str_cat(node_id, " could not start again: ", node.start_problem())};
    }
    return may_be_stopped(status, node_id);
}

}  // namespace sandstore
