// The one list of what is wrong with a cluster. /health, /status, `sandstore status`, the web console and the metric
// behind the alert all show it. docs/reference/health.md lists the kinds.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "messages/cluster.pb.h"

namespace sandstore {

struct Problem {
    std::string_view kind;     // A constant, for programs.
    bool is_critical = false;  // Requests fail, or data is unreadable. /health then fails too.
    std::string node;          // Empty: it concerns the cluster.
    std::string message;       // A clause, which names the node.
    std::string advice;        // Sentences.

    const char* severity() const { return is_critical ? "critical" : "warning"; }
};

// Those of the cluster first, then each member's.
std::vector<Problem> problems_of(const pb::ClusterStatus& status);

// The part of them that concerns one node which is up.
std::vector<Problem> problems_of_node(const pb::NodeStatus& node);

// Two lines for each problem. One whose message is part of `verdict`, the text above them, gets only its advice.
std::string problems_text(const std::vector<Problem>& problems, std::string_view verdict);

}  // namespace sandstore
