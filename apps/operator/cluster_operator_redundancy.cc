// ClusterOperator: what a change costs in redundancy, and the declaration of a smaller cluster.
#include <algorithm>
#include <utility>

#include "apps/operator/cluster_operator.h"
#include "runtime/members.h"
#include "runtime/node_pools.h"
#include "runtime/text.h"
#include "runtime/tolerance.h"
#include "services/status/departure.h"

namespace sandstore {

bool ClusterOperator::announce(std::vector<std::string> nodes, pb::RaftConfiguration after) {
    if (plan_) return true;
    if (departure_options_.shrink) declared_ = staying_nodes(after);
    plan_ = Plan{std::move(nodes), std::move(after)};
    warn_of_departure();
    if (!departure_options_.dry_run) return true;
    note(plan_->has_warned ? "--dry-run: nothing was changed" : "--dry-run: the configured redundancy would be kept");
    return false;
}

bool ClusterOperator::announce(const std::string& node, Departure departure) {
    const pb::RaftConfiguration& members = leader().configuration();
    if (standing_of(members, node) == Standing::kNone) {
        if (departure_options_.dry_run) note(str_cat("--dry-run: ", node, " is not a member"));
        return !departure_options_.dry_run;
    }
    return announce({node}, after_departure(members, {node}, departure));
}

void ClusterOperator::warn_of_departure() {
    if (!plan_ || plan_->has_warned) return;
    for (const DepartureWarning& warning : departure_warnings(status_, plan_->nodes, plan_->after)) {
        const bool fails_health =
            warning.lacks_redundancy && !declared_ && leader().configuration().feature_level() >= kExpectedNodesLevel;
        note(str_cat("warning: ", warning.text,
                     fails_health ? "; /health fails until you add a node or run `sandstore cluster shrink`" : ""));
        plan_->has_warned = true;
    }
}

// A node that was a member before the command may be anything but a successor, unless an interrupted run has added it.
void ClusterOperator::announce_replacement(const std::string& old_node, const std::string& new_node,
                                           const pb::RaftConfiguration& first) {
    const pb::RaftConfiguration& members = leader().configuration();
    if (standing_of(members, old_node) == Standing::kNone) return;
    pb::RaftConfiguration after = after_departure(members, {old_node}, Departure::kRemove);
    if (standing_of(members, new_node) == Standing::kLearner) after.add_voters(new_node);
    if (const Standing was = standing_of(first, new_node); was == Standing::kNone || was == Standing::kLearner) {
        pb::RaftConfiguration without = after_departure(first, {new_node}, Departure::kRemove);
        *without.mutable_expected_nodes() = first.expected_nodes();
        declared_ = expected_nodes(without);
        *after.mutable_expected_nodes() = recorded_pools(*declared_);
    }
    announce({old_node}, std::move(after));
}

std::string ClusterOperator::weakened_by_vote_of(const std::string& node) const {
    const auto& voters = leader().configuration().voters();
    if (std::ranges::count(voters, node) > 0) return "";
    std::vector<std::string> after(voters.begin(), voters.end());
    after.push_back(node);
    return weakened_by_votes({voters.begin(), voters.end()}, after, domains_of(status_));
}

// An unsafe vote may become safe together with that of the next node, which the leader waits for.
std::string ClusterOperator::promote_if_safe(const std::string& node) {
    if (std::string problem = await_caught_up(node); !problem.empty()) return problem;
    const std::string crowded = weakened_by_vote_of(node);
    if (crowded.empty()) return promote(node);
    const bool can_wait = leader().configuration().feature_level() >= kCandidatesLevel;
    if (can_wait) {
        std::string problem = change({{Change::NOMINATE, node, ""}}, [&](const pb::RaftConfiguration& now) {
            return std::ranges::count(now.candidates(), node) > 0 || standing_of(now, node) == Standing::kVoter;
        });
        if (!problem.empty()) return problem;
    }
    note(str_cat(node, " stores data but remains a learner, because ", crowded, ". ",
                 can_wait ? "It gets a vote together with a node elsewhere, or with" : "To give it a vote, run",
                 " `sandstore cluster promote ", node, "`"));
    return "";
}

std::string ClusterOperator::tolerate(uint32_t failures) {
    constexpr uint64_t kGrowthPollUs = 300'000;
    pb::ChangeMembership request;
    request.set_tolerate(failures);
    std::string problem = change(request, [&](const pb::RaftConfiguration& now) { return now.tolerate() == failures; });
    for (; problem.empty(); problem = look_with_leader()) {
        const pb::RaftConfiguration& now = leader().configuration();
        const pb::GroupsReport& groups = status_.groups();
        const uint64_t ranges = groups.under_replicated().count() - groups.under_replicated().shards();
        const bool has_report = status_.has_groups() && groups.problem().empty();
        const bool has_voters = now.old_voters().empty() && std::cmp_greater_equal(now.voters_size(), root_voters(now));
        if (has_report && has_voters && ranges == 0) return "";
        const std::string waiting = str_cat("the root group has ", now.voters_size(), " of ", root_voters(now),
                                            " voters, and ", ranges, " ranges lack replicas");
        if (has_report) deadline_.note_remaining("ranges", ranges, calls_.now_us());
        if (time_is_over()) return out_of_time(waiting);
        note(waiting);
        calls_.pause(kGrowthPollUs);
    }
    return problem;
}

std::string ClusterOperator::shrink() {
    if (std::string problem = pursue({.kind = MembershipGoal::Kind::kShrink}); !problem.empty()) return problem;
    const PoolSizes sizes = staying_nodes(leader().configuration());
    note(str_cat("health is now judged against the present size (data nodes: ", pool_size(sizes, kDataPool),
                 ", voters: ", pool_size(sizes, kVoterPool), ")"));
    return "";
}

}  // namespace sandstore
