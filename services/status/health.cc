#include "services/status/health.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "services/status/maintenance.h"
#include "services/status/problems.h"
#include "services/status/readiness.h"

namespace sandstore {
namespace {

// A single node's missing replicas are only a warning, because the leader's count decides about redundancy.
bool is_lack_of_redundancy(const Problem& problem) {
    return problem.kind == "under_replicated" && problem.node.empty();
}

bool is_other_critical_problem(const Problem& problem) {
    return problem.is_critical && !is_lack_of_redundancy(problem);
}

}  // namespace

std::string_view ClusterHealth::name(bool is_read_only) const {
    if (is_read_only) return "read-only";
    if (state == State::kUnavailable) return "unavailable";
    return state == State::kDegraded ? "degraded" : "healthy";
}

bool ClusterHealth::has_table_quorum() const {
    return std::ranges::none_of(problems, &Problem::stops_tables);
}

ClusterHealth::Color ClusterHealth::search_color() const {
    if (std::ranges::any_of(problems, &Problem::stops_shards)) return Color::kRed;
    return std::ranges::count(problems, "log_stuck", &Problem::kind) > 0 ? Color::kYellow : Color::kGreen;
}

Verdict node_serves(const pb::ClusterStatus& local_status, NodeUse use) {
    if (local_status.nodes().empty()) return {false, "the node did not report its status"};
    std::string why;
    for (const pb::NodeStatus& node : local_status.nodes()) {
        const std::vector<ReadyCheck> checks = ready_checks(node);
        const auto failed = std::ranges::find_if(checks, [use](const ReadyCheck& check) {
            return !check.passed && (use == NodeUse::kWrites || (check.name != "disk" && check.name != "chunks"));
        });
        if (failed == checks.end()) return {true, "the node is ready"};
        if (why.empty()) why = failed->detail;
    }
    return {false, why};
}

ClusterHealth health_of(const pb::ClusterStatus& status) {
    ClusterHealth health;
    health.problems = problems_of(status);
    const auto& problems = health.problems;
    if (!problems.empty()) health.state = ClusterHealth::State::kDegraded;
    auto worst = std::ranges::find(problems, "unavailable", &Problem::kind);
    if (worst != problems.end()) {
        health.state = ClusterHealth::State::kUnavailable;
    } else {
        worst = std::ranges::find_if(problems, is_other_critical_problem);
    }
    health.passes = worst == problems.end() && std::ranges::none_of(problems, is_lack_of_redundancy);
    if (worst != problems.end()) {
        health.summary = worst->message;
    } else {
        health.summary = health.passes ? cluster_serves(status).why : copies_are_intact(status).why;
    }
    return health;
}

}  // namespace sandstore
