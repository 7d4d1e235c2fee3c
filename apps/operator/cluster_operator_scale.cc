// ClusterOperator: removal of several nodes: those of a host, or the highest-numbered ones before an orchestrator
// deletes them.
#include <algorithm>
#include <charconv>

#include "apps/operator/cluster_operator.h"
#include "runtime/features/membership.h"
#include "runtime/members.h"
#include "runtime/node_pools.h"
#include "runtime/node_profile.h"
#include "runtime/pending_removals.h"
#include "runtime/text.h"
#include "services/status/readiness.h"

namespace sandstore {

namespace {

bool parse_ordinal(std::string_view text, uint32_t* number) {
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), *number);
    return error == std::errc() && end == text.data() + text.size();
}

bool is_surplus(std::string_view node, const std::vector<NodeSetSize>& sizes) {
    const size_t dash = node.rfind('-');
    uint32_t ordinal = 0;
    if (dash == std::string_view::npos || !parse_ordinal(node.substr(dash + 1), &ordinal)) return false;
    return std::ranges::any_of(
        sizes, [&](const NodeSetSize& size) { return size.name == node.substr(0, dash) && ordinal >= size.replicas; });
}

}  // namespace

std::optional<NodeSetSize> parse_node_set_size(std::string_view text) {
    const size_t equals = text.find('=');
    uint32_t replicas = 0;
    if (equals == 0 || equals == std::string_view::npos || !parse_ordinal(text.substr(equals + 1), &replicas)) {
        return std::nullopt;
    }
    return NodeSetSize{std::string(text.substr(0, equals)), replicas};
}

std::string ClusterOperator::scale_down(const std::vector<NodeSetSize>& sizes) {
    if (std::string problem = look_with_leader(); !problem.empty()) return problem;
    const pb::RaftConfiguration members = leader().configuration();
    std::vector<std::string> surplus;
    bool keeps_voter = false;
    bool keeps_data_node = false;
    bool loses_data_node = false;
    for (const std::string& node : members_of(members)) {
        if (is_surplus(node, sizes)) {
            surplus.push_back(node);
            loses_data_node = loses_data_node || is_data_node(members, node);
        } else {
            keeps_voter = keeps_voter || standing_of(members, node) == Standing::kVoter;
            keeps_data_node = keeps_data_node || is_data_node(members, node);
        }
    }
    if (!keeps_voter || (loses_data_node && !keeps_data_node)) {
        return str_cat("no ", keeps_voter ? "data node" : "voter", " would remain; nothing was changed");
    }
    if (surplus.empty()) note("no member is beyond the given sizes");
    if (surplus.empty()) return departure_options_.dry_run ? "" : fill_voters();
    pb::RaftConfiguration after = after_departure(members, surplus, Departure::kRemove);
    after.mutable_candidates()->MergeFrom(after.hosts());  // As fill_voters() will do.
    if (!announce(surplus, std::move(after))) return "";
    const std::string problem = remove_together(surplus);
    return problem.empty() ? fill_voters() : problem;
}

std::vector<std::string> nodes_of_host(const pb::RaftConfiguration& configuration, std::string_view host) {
    std::vector<std::string> nodes;
    for (const std::string& node : members_of(configuration)) {
        if (!host.empty() && profile_of(configuration, node).host() == host) nodes.push_back(node);
    }
    return nodes;
}

std::string ClusterOperator::remove_node_or_host(const std::string& name, bool force) {
    if (std::string problem = look_with_leader(); !problem.empty()) return problem;
    const pb::RaftConfiguration members = leader().configuration();
    const std::vector<std::string> nodes = nodes_of_host(members, name);
    if (nodes.empty() || members_of(members).contains(name)) return remove(name, force);
    if (nodes.size() == members_of(members).size()) return str_cat(name, " is the only host; nothing was changed");
    pb::RaftConfiguration after = after_departure(members, nodes, Departure::kRemove);
    after.mutable_candidates()->MergeFrom(after.hosts());  // The leader gives them the free votes.
    if (!announce(nodes, std::move(after))) return "";
    if (!force) return remove_together(nodes);
    for (const std::string& node : nodes) {
        if (std::string problem = remove(node, true); !problem.empty()) return problem;
    }
    return "";
}

std::string ClusterOperator::remove_together(const std::vector<std::string>& nodes) {
    // All are marked first, so that no data moves to a node that leaves next. None is removed until all are empty, so
    // that a drain that fails leaves the membership as it was.
    for (const std::string& node : nodes) {
        const MembershipGoal goal{.kind = MembershipGoal::Kind::kDrain, .node = node};
        if (std::string problem = pursue(goal, Until::kDrainBegun); !problem.empty()) return problem;
    }
    if (std::string problem = record_removals(nodes); !problem.empty()) return problem;
    for (const std::string& node : nodes) {
        if (std::string problem = drain(node); !problem.empty()) return problem;
    }
    for (const std::string& node : nodes) {
        if (std::string problem = remove(node, false); !problem.empty()) return problem;
    }
    return "";
}

std::string ClusterOperator::record_removals(const std::vector<std::string>& nodes) {
    if (leader().configuration().feature_level() < feature::kPendingRemovals) return "";
    pb::ChangeMembership request;
    for (const std::string& node : nodes) {
        pb::PendingRemoval& removal = *request.add_remove_when_drained();
        removal.set_node_id(node);
        removal.set_together(true);
    }
    if (declared_) *request.mutable_expected_nodes() = recorded_pools(*declared_);
    return change(request, [&nodes](const pb::RaftConfiguration& now) {
        return std::ranges::all_of(nodes, [&now](const std::string& node) {
            return pending_removal_of(now, node) != nullptr || standing_of(now, node) == Standing::kNone;
        });
    });
}

// Nodes get their votes in the order in which they join, so the ones that left may have had votes that others lack.
std::string ClusterOperator::fill_voters() {
    const pb::RaftConfiguration members = leader().configuration();
    std::vector<std::string> ready(members.candidates().begin(), members.candidates().end());
    for (const pb::NodeStatus& line : status_.nodes()) {
        if (standing_of(members, line.id()) == Standing::kHost && not_ready(line).empty()) ready.push_back(line.id());
    }
    for (const std::string& node : next_voters(status_, members, std::move(ready))) {
        if (std::string problem = add_learner(node, ""); !problem.empty()) return problem;
        if (std::string problem = promote_if_safe(node); !problem.empty()) return problem;
    }
    return "";
}

}  // namespace sandstore
