// ClusterOperator: the loop around the membership planner, and the progress of a drain.
#include <algorithm>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "apps/operator/cluster_operator.h"
#include "apps/terminal/progress_bar.h"
#include "runtime/members.h"
#include "runtime/message_of.h"
#include "runtime/pending_removals.h"
#include "runtime/text.h"
#include "services/status/maintenance.h"
#include "services/status/membership_plan.h"
#include "services/status/replicated_data.h"
#include "services/status/status_json.h"

namespace sandstore {

namespace {

constexpr uint64_t kDrainPauseUs = 200'000;
constexpr uint64_t kListGroupsTimeoutUs = 5'000'000;
// In a row, of the leader's, in which no chunk left the node: those that are in danger come first, in rounds of their
// own.
constexpr uint64_t kStuckRounds = 8;
// A range without a majority cannot move. It gets this long to recover.
constexpr uint64_t kRangeStuckUs = 15'000'000;

bool is_leaving(const pb::RaftConfiguration& configuration, const std::string& node) {
    return std::ranges::count(configuration.leaving(), node) > 0;
}

pb::CopiesReport::Node count_of(const pb::CopiesReport& report, const std::string& node) {
    for (const pb::CopiesReport::Node& line : report.nodes()) {
        if (line.node_id() == node) return line;
    }
    return {};
}

std::string chunks(uint64_t count) {
    return str_cat(count, count == 1 ? " chunk" : " chunks");
}

// Of removing the node now.
std::string loss(const pb::CopiesReport& report, const std::string& node) {
    const pb::CopiesReport::Node count = count_of(report, node);
    if (count.last() > 0)
        return str_cat(chunks(count.last()), " would be lost, because only ", node, " has an intact replica");
    if (report.none() > 0 && count.places() > 0 && !count.counted()) {
        return str_cat("up to ", chunks(std::min(report.none(), count.places())),
                       " would be lost, because no other node has an intact replica");
    }
    return "no data would be lost immediately, but chunks would be under-replicated";
}

}  // namespace

const pb::CopiesReport& ClusterOperator::copies() const {
    return best_informed(status_)->copies_report();
}

struct ClusterOperator::DrainProgress {
    uint64_t fewest_chunks = UINT64_MAX;
    uint64_t first_chunks = 0;
    uint64_t round = 0;
    uint64_t stuck_rounds = 0;
    std::optional<ProgressBar> bar;  // Its line ends before anything else is said.
    bool has_no_chunks = false;
    uint64_t ranges_moving_at_us = 0;
    std::string stuck;  // Why not all data can be moved.
};

MembershipStep ClusterOperator::plan_step(const MembershipGoal& goal) {
    const MembershipStep step = next_step(status_, goal);
    if (status_.has_groups() || step.kind != MembershipStep::Kind::kAwaitReplicas) return step;
    pb::Query query;
    query.mutable_list_groups();
    std::vector<NodeCalls::Question> questions;
    questions.push_back({best_informed(status_)->address(), pb::ACTOR_FILES, message_of(std::move(query))});
    const Message reply = std::move(calls_.ask_all(std::move(questions), kListGroupsTimeoutUs).front());
    const pb::QueryResult& listed = reply->query_result();
    // A cluster that does not know the query has no tables.
    const bool is_known =
        listed.status().code() == pb::STATUS_OK || listed.status().code() == pb::STATUS_INVALID_ARGUMENT;
    if (!reply->has_query_result() || !is_known) return step;
    const std::vector<pb::Group> groups(listed.groups().begin(), listed.groups().end());
    return next_step(status_, goal, &groups);
}

std::string ClusterOperator::pursue(MembershipGoal goal, Until until) {
    using Kind = MembershipStep::Kind;
    goal.declared_size = declared_;
    goal.is_recorded = true;
    if (goal.force && until == Until::kDone) {
        if (std::string problem = say_what_is_lost(goal.node); !problem.empty()) return problem;
    }
    DrainProgress progress;
    while (true) {
        if (std::string problem = look_with_leader(); !problem.empty()) return problem;
        const MembershipStep step = plan_step(goal);
        goal.stage = step.stage;
        if (step.kind == Kind::kAwaitLeader || step.kind == Kind::kAwaitChange) {
            if (until == Until::kStandbyVotes && departure_options_.dry_run) return "";
            if (time_is_over()) return out_of_time(step.why);
            calls_.pause(kDrainPauseUs);
            continue;
        }
        if (until == Until::kStandbyVotes && (step.kind != Kind::kPromoteStandby || departure_options_.dry_run))
            return "";
        if (until == Until::kDrainBegun && step.stage != DrainStage::kNotBegun) return "";
        const bool awaits_chunks = step.kind == Kind::kAwaitCount || step.kind == Kind::kAwaitChunks;
        const bool chunks_are_gone = step.kind == Kind::kAwaitReplicas || step.stage == DrainStage::kDrained;
        if (chunks_are_gone && progress.bar) progress.bar->update(progress.first_chunks);
        if (!awaits_chunks) progress.bar.reset();
        if (chunks_are_gone && !std::exchange(progress.has_no_chunks, true))
            note(str_cat("no chunks remain on ", goal.node));
        if (step.kind == Kind::kDone || step.is_refusal()) return step.why;
        if (!step.awaits_data()) {
            if (std::string problem = carry_out(step, goal); !problem.empty()) return problem;
            // A further status could come from a node that was just removed, and knows no leader.
            if (step.kind == Kind::kLeave && plan_step(goal).kind == Kind::kDone) return "";
            continue;
        }
        std::string problem = awaits_chunks ? watch_chunks(goal.node, step.kind == Kind::kAwaitChunks, &progress)
                                            : watch_replicas(goal.node, step.why, &progress);
        if (!progress.stuck.empty()) return give_up_drain(goal, progress.stuck);
        if (!problem.empty()) {
            const bool is_recorded = pending_removal_of(leader().configuration(), goal.node) != nullptr;
            return str_cat(problem, ". The drain continues",
                           is_recorded ? ", and the leader then removes the node" : "", "; `sandstore cluster drain ",
                           goal.node, " --undo` cancels it");
        }
        calls_.pause(kDrainPauseUs);
    }
}

std::string ClusterOperator::carry_out(const MembershipStep& step, const MembershipGoal& goal) {
    using Kind = MembershipStep::Kind;
    if (step.kind == Kind::kPromoteStandby) return promote(step.change.changes(0).node_id());
    // The count of chunks is newer than at the announcement.
    if (step.stage == DrainStage::kDrained && goal.successor.empty()) warn_of_departure();
    if (step.kind == Kind::kHandOver) {
        note(str_cat(goal.node, " is the leader; transferring leadership first"));
        return transfer("");
    }
    std::string problem =
        change(step.change, [&](const pb::RaftConfiguration&) { return plan_step(goal).kind != step.kind; });
    if (!problem.empty()) return problem;
    if (step.kind == Kind::kBeginDrain)
        note(str_cat(goal.node, " receives no new chunks; its chunks are being moved to other nodes"));
    if (step.kind == Kind::kEndDrain) note(str_cat(goal.node, " remains a member"));
    return "";
}

std::string ClusterOperator::give_up_drain(const MembershipGoal& goal, const std::string& stuck) {
    if (goal.kind == MembershipGoal::Kind::kDrain) {
        const bool is_recorded = pending_removal_of(leader().configuration(), goal.node) != nullptr;
        return str_cat(goal.node, " is not empty: ", stuck,
                       ". The drain continues once you start the nodes that are down or add a node",
                       is_recorded ? ", and the leader then removes the node; " : "; ", "`sandstore cluster drain ",
                       goal.node, " --undo` cancels it");
    }
    const std::string problem = take_back(goal.node);
    return str_cat(goal.node, " was not removed: ", stuck,
                   ". Start the nodes that are down or add a node, or use --force to remove it anyway",
                   problem.empty() ? "" : str_cat(". It still receives no new chunks: ", problem));
}

std::string ClusterOperator::drain(const std::string& node) {
    const MembershipGoal goal{.kind = MembershipGoal::Kind::kDrain, .node = node};
    if (std::string problem = pursue(goal, Until::kStandbyVotes); !problem.empty()) return problem;
    if (const MembershipStep first = plan_step(goal); first.is_refusal()) return first.why;
    const bool is_whole_operation = !plan_;
    if (!announce(node, Departure::kDrain)) return "";
    // No change follows that could declare it.
    if (is_whole_operation && declared_ && is_leaving(leader().configuration(), node)) {
        if (std::string problem = shrink(); !problem.empty()) return problem;
    }
    return pursue(goal);
}

std::string ClusterOperator::undrain(const std::string& node) {
    if (std::string problem = look_with_leader(); !problem.empty()) return problem;
    if (!is_leaving(leader().configuration(), node)) {
        note(str_cat(node, " is not being drained"));
        return "";
    }
    return take_back(node);
}

std::string ClusterOperator::watch_chunks(const std::string& node, bool is_counted, DrainProgress* progress) {
    const pb::CopiesReport& report = copies();
    const uint64_t places = count_of(report, node).places();
    if (is_counted) {
        if (!progress->bar) {
            progress->first_chunks = places;
            progress->bar.emplace(str_cat("draining ", node), places, ProgressUnit::kChunks);
        }
        progress->bar->update(progress->first_chunks - std::min(progress->first_chunks, places));
        if (std::exchange(progress->round, report.rounds()) != report.rounds()) {
            progress->stuck_rounds = places < progress->fewest_chunks ? 0 : progress->stuck_rounds + 1;
            progress->fewest_chunks = std::min(progress->fewest_chunks, places);
        }
        deadline_.note_remaining("chunks on " + node, places, calls_.now_us());
    }
    if (progress->stuck_rounds >= kStuckRounds) {
        progress->bar.reset();
        const std::string why = report.problem().empty() ? "no other node is up and has room" : report.problem();
        progress->stuck = str_cat(chunks(places), " cannot be moved elsewhere (", why, "); ", loss(report, node));
        return "";
    }
    // The count can stand still for a long round, or while more urgent chunks are copied.
    deadline_.note_copied(report.copied_bytes(), calls_.now_us());
    last_problem_ = report.problem();
    return time_is_over() ? out_of_time(str_cat(chunks(places), places == 1 ? " is" : " are", " still on ", node)) : "";
}

std::string ClusterOperator::watch_replicas(const std::string& node, const std::string& why, DrainProgress* progress) {
    const pb::GroupsReport::Node& ranges = ranges_on(status_, node);
    std::string awaited;  // A member that is down can be the only possible successor.
    for (const std::string& down : members_down(status_)) {
        if (down != node) str_append(&awaited, awaited.empty() ? "; down: " : ", ", down);
    }
    if (ranges.replicas() > 0)
        note(str_cat("moving ", ranges.shards() > 0 ? "shard and " : "", "table replicas off ", node, awaited));
    if (ranges.stuck().count() == 0 || progress->ranges_moving_at_us == 0)
        progress->ranges_moving_at_us = calls_.now_us();
    const std::string dead = finding_text(ranges.stuck(), "has no majority and cannot be moved");
    if (calls_.now_us() - progress->ranges_moving_at_us >= kRangeStuckUs) {
        progress->stuck = str_cat(dead, " (if that data is lost, run `sandstore cluster recover-tables` first)");
        return "";
    }
    deadline_.note_remaining("replicas on " + node, ranges.replicas(), calls_.now_us());
    last_problem_ = dead.empty() ? said_ : dead;
    return time_is_over() ? out_of_time(str_cat(node, " is not empty: ", why)) : "";
}

std::string ClusterOperator::say_what_is_lost(const std::string& node) {
    const std::set<std::string> members = members_of(leader().configuration());
    if (members.size() < 2 || !members.contains(node)) return "";
    while (!copies().current() && !time_is_over()) {
        calls_.pause(kDrainPauseUs);
        if (std::string problem = look_with_leader(); !problem.empty()) return problem;
    }
    note(str_cat("--force: no chunks are moved; ", loss(copies(), node)));
    const pb::GroupsReport::Node& ranges = ranges_on(status_, node);
    if (ranges.needed().count() > 0) {
        note(str_cat("--force: without ", node, ", ", finding_text(ranges.needed(), "has no majority"),
                     "; run `sandstore cluster recover-tables` afterwards"));
    } else if (ranges.replicas() > 0) {
        note(str_cat("--force: ", ranges.replicas(),
                     " table replicas are rebuilt afterwards; wait until /health is 200"));
    }
    return "";
}

// It stays, and gets chunks like any other.
std::string ClusterOperator::take_back(const std::string& node) {
    if (!is_leaving(leader().configuration(), node)) return "";
    return pursue({.kind = MembershipGoal::Kind::kUndrain, .node = node});
}

}  // namespace sandstore
