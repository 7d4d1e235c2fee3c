#include "services/status/membership_plan.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "runtime/check.h"
#include "runtime/features/membership.h"
#include "runtime/members.h"
#include "runtime/node_pools.h"
#include "runtime/node_profile.h"
#include "runtime/pending_removals.h"
#include "runtime/text.h"
#include "services/status/maintenance.h"
#include "services/status/replicated_data.h"
#include "services/status/status_json.h"

namespace sandstore {
namespace {

// For a cluster that has a leader and no membership change in progress.
class MembershipPlanner {
 public:
    MembershipPlanner(const LedCluster& cluster, const MembershipGoal& goal, const std::vector<pb::Group>* groups)
        : cluster_(cluster),
          members_(cluster.members()),
          goal_(goal),
          node_(goal.node),
          groups_(groups),
          stage_(goal.stage) {}

    MembershipStep plan() {
        switch (goal_.kind) {
            case MembershipGoal::Kind::kDrain:
                return drain();
            case MembershipGoal::Kind::kUndrain:
                return is_leaving(node_) ? change(Kind::kEndDrain, Change::STAY, node_) : step(Kind::kDone);
            case MembershipGoal::Kind::kRemove:
                return remove();
            case MembershipGoal::Kind::kDemote:
                return demote();
            case MembershipGoal::Kind::kShrink:
                break;
        }
        return shrink();
    }

 private:
    using Change = pb::ChangeMembership::Change;
    using Kind = MembershipStep::Kind;

    bool is_member(const std::string& id) const { return members_of(members_).contains(id); }
    bool is_voter(const std::string& id) const { return std::ranges::count(members_.voters(), id) > 0; }
    bool is_learner(const std::string& id) const { return std::ranges::count(members_.learners(), id) > 0; }
    bool is_leaving(const std::string& id) const { return std::ranges::count(members_.leaving(), id) > 0; }
    bool is_only_voter() const { return members_.voters_size() == 1 && is_voter(node_); }
    bool is_cancelled() const { return stage_ != DrainStage::kNotBegun && !is_leaving(node_); }

    MembershipStep step(Kind kind, std::string why = "") const {
        return {.kind = kind, .why = std::move(why), .stage = stage_};
    }

    MembershipStep cancelled() const {
        return step(Kind::kNotDraining, str_cat("the drain of ", node_, " was cancelled"));
    }

    void add_change(Change::Kind kind, const std::string& id, MembershipStep* next) const {
        Change& added = *next->change.add_changes();
        added.set_kind(kind);
        added.set_node_id(id);
        const bool departs = kind == Change::LEAVE || kind == Change::REMOVE || kind == Change::DEMOTE;
        if (departs && goal_.declared_size && members_.feature_level() >= kExpectedNodesLevel) {
            *next->change.mutable_expected_nodes() = recorded_pools(*goal_.declared_size);
        }
    }

    MembershipStep change(Kind step_kind, Change::Kind kind, const std::string& id) const {
        MembershipStep next = step(step_kind);
        add_change(kind, id, &next);
        return next;
    }

    std::optional<MembershipStep> promote_standby() const {
        if (!is_only_voter() || members_.candidates().empty()) return std::nullopt;
        return change(Kind::kPromoteStandby, Change::PROMOTE, members_.candidates(0));
    }

    // Returns nothing if another voter remains.
    std::optional<MembershipStep> keep_a_voter() const {
        if (std::optional<MembershipStep> promotion = promote_standby()) return promotion;
        if (!is_only_voter() || !goal_.successor.empty()) return std::nullopt;
        return step(Kind::kImpossible, "cannot remove or demote the last voter");
    }

    bool must_hand_over() const { return cluster_.leader.id() == node_ && members_.voters_size() > 1; }

    // Returns what may still be on the node although the status does not show it, or "".
    std::string unreported_replicas() const {
        if (cluster_.status.has_groups()) return "";
        if (groups_ == nullptr) return "the leader has not reported where the table replicas are";
        for (const pb::Group& group : *groups_) {
            if (group.gone_at_us() == 0 && std::ranges::count(group.replicas(), node_, &pb::GroupReplica::node) > 0)
                return str_cat("Raft group ", group.id(), " has not removed the node yet");
        }
        return "";
    }

    // As when an interrupted removal is run again with --shrink. Two commands with sizes that contradict each other do
    // not take turns, because the record only falls.
    bool lowers_recorded_size() const {
        if (!goal_.declared_size) return false;
        PoolSizes recorded = expected_nodes(members_);
        for (const pb::NodePool& pool : members_.expected_nodes()) recorded[pool.name()] = pool.nodes();
        const auto is_lower = [&recorded](const auto& pool) { return pool.second < pool_size(recorded, pool.first); };
        const auto is_higher = [&recorded](const auto& pool) { return pool.second > pool_size(recorded, pool.first); };
        return std::ranges::any_of(*goal_.declared_size, is_lower) &&
               std::ranges::none_of(*goal_.declared_size, is_higher);
    }

    // Adds the record of the removal to the step that begins the drain, or writes it before the first wait.
    MembershipStep with_record(MembershipStep moving) const {
        const pb::PendingRemoval* recorded = pending_removal_of(members_, node_);
        const bool is_current = recorded != nullptr && !lowers_recorded_size() &&
                                (recorded->successor() == goal_.successor || goal_.successor.empty());
        if (!goal_.is_recorded || is_current || members_.feature_level() < feature::kPendingRemovals) return moving;
        if (moving.kind != Kind::kBeginDrain) moving = step(Kind::kRecordRemoval);
        pb::PendingRemoval& removal = *moving.change.add_remove_when_drained();
        removal.set_node_id(node_);
        if (recorded != nullptr && goal_.successor.empty()) removal = *recorded;
        if (!goal_.successor.empty()) removal.set_successor(goal_.successor);
        if (goal_.declared_size) *moving.change.mutable_expected_nodes() = recorded_pools(*goal_.declared_size);
        return moving;
    }

    // Returns nothing once the node is empty.
    std::optional<MembershipStep> move_data() {
        if (!is_leaving(node_)) return change(Kind::kBeginDrain, Change::LEAVE, node_);
        const pb::CopiesReport& report = cluster_.leader.copies_report();
        const bool is_counted =
            report.current() && report.configuration_index() >= cluster_.leader.raft().configuration_index();
        const auto count = std::ranges::find(report.nodes(), node_, &pb::CopiesReport::Node::node_id);
        const bool has_chunks = is_counted && count != report.nodes().end() && count->places() > 0;
        const bool is_seen_to_hold_data = has_chunks || ranges_on(cluster_.status, node_).replicas() > 0;
        const Verdict drained = is_drained(cluster_.status, node_);
        if (drained.yes || (stage_ == DrainStage::kDrained && !is_seen_to_hold_data)) {
            std::string unreported = unreported_replicas();
            stage_ = unreported.empty() ? DrainStage::kDrained : DrainStage::kDraining;
            if (unreported.empty()) return std::nullopt;
            return step(Kind::kAwaitReplicas, std::move(unreported));
        }
        stage_ = DrainStage::kDraining;
        if (!is_counted) return step(Kind::kAwaitCount, drained.why);
        return step(has_chunks ? Kind::kAwaitChunks : Kind::kAwaitReplicas, drained.why);
    }

    MembershipStep drain() {
        if (!is_member(node_)) {
            return step(Kind::kNotMember, str_cat(node_, " is not a member; see `sandstore cluster members`"));
        }
        if (is_cancelled()) return cancelled();
        if (std::optional<MembershipStep> promotion = promote_standby()) return *promotion;
        const auto takes_no_chunks = [this](const std::string& id) { return id == node_ || is_leaving(id); };
        if (is_data_node(members_, node_) && members_.standby().empty() &&
            std::ranges::all_of(data_nodes_of(members_), takes_no_chunks)) {
            return step(Kind::kImpossible, str_cat("no other node accepts chunks, so the chunks on ", node_,
                                                   " cannot be moved; add a node first"));
        }
        if (std::optional<MembershipStep> moving = move_data()) return *moving;
        return step(Kind::kDone);
    }

    // Returns nothing once the member can be removed.
    std::optional<MembershipStep> prepare_removal() {
        if (is_cancelled()) return cancelled();
        if (std::optional<MembershipStep> first = keep_a_voter()) return first;
        if (!goal_.force) {
            if (ranges_on(cluster_.status, node_).shards() > 0 && range_nodes_of(members_) == std::set{node_}) {
                return step(Kind::kImpossible,
                            str_cat("cannot remove ", node_, ": it is the last data node and holds search shards. ",
                                    "Add a data node, or use --force to accept the loss"));
            }
            if (std::optional<MembershipStep> moving = move_data()) return with_record(std::move(*moving));
        }
        if (must_hand_over()) return step(Kind::kHandOver);
        return std::nullopt;
    }

    MembershipStep remove() {
        const std::string& successor = goal_.successor;
        if (!successor.empty() && !is_voter(successor) && !is_learner(successor)) {
            return step(Kind::kImpossible, str_cat(successor, " is not a learner: add it first"));
        }
        if (is_member(node_)) {
            if (std::optional<MembershipStep> first = prepare_removal()) return *first;
        }
        MembershipStep last = step(Kind::kLeave);
        if (is_learner(successor)) add_change(Change::PROMOTE, successor, &last);
        if (is_member(node_)) add_change(Change::REMOVE, node_, &last);
        return last.change.changes().empty() ? step(Kind::kDone) : last;
    }

    MembershipStep demote() const {
        if (is_learner(node_)) return step(Kind::kDone);
        if (!is_voter(node_)) {
            return step(is_member(node_) ? Kind::kImpossible : Kind::kNotMember, str_cat(node_, " is not a voter"));
        }
        if (std::optional<MembershipStep> first = keep_a_voter()) return *first;
        return must_hand_over() ? step(Kind::kHandOver) : change(Kind::kLeave, Change::DEMOTE, node_);
    }

    MembershipStep shrink() const {
        const PoolSizes staying = staying_nodes(members_);
        const auto is_met = [&staying](const auto& pool) { return pool.second == pool_size(staying, pool.first); };
        if (!goal_.force && std::ranges::all_of(expected_nodes(members_), is_met)) return step(Kind::kDone);
        MembershipStep next = step(Kind::kDeclareSize);
        *next.change.mutable_expected_nodes() = declared_size(members_);
        return next;
    }

    const LedCluster cluster_;
    const pb::RaftConfiguration& members_;
    const MembershipGoal& goal_;
    const std::string& node_;
    const std::vector<pb::Group>* const groups_;
    DrainStage stage_;
};

}  // namespace

MembershipStep next_step(const pb::ClusterStatus& status, const MembershipGoal& goal,
                         const std::vector<pb::Group>* groups) {
    const pb::NodeStatus* leader = best_informed(status);
    if (leader == nullptr || leader->id() != status.leader_id()) {
        return {.kind = MembershipStep::Kind::kAwaitLeader, .why = "the cluster has no leader", .stage = goal.stage};
    }
    // A configuration that is not committed may still be lost, so nothing is concluded from it.
    const pb::RaftStatus& raft = leader->raft();
    if (!raft.configuration().old_voters().empty() || raft.commit_index() < raft.configuration_index()) {
        return {.kind = MembershipStep::Kind::kAwaitChange,
                .why = "the membership change has not taken effect",
                .stage = goal.stage};
    }
    return MembershipPlanner({status, *leader}, goal, groups).plan();
}

MembershipStep next_step(const pb::ClusterStatus& status, const pb::PendingRemoval& removal) {
    return next_step(status, MembershipGoal{.kind = MembershipGoal::Kind::kRemove,
                                            .node = removal.node_id(),
                                            .successor = removal.successor(),
                                            .stage = DrainStage::kDraining});
}

std::optional<MembershipStep> next_recorded_step(const pb::ClusterStatus& status) {
    const pb::NodeStatus* leader = best_informed(status);
    if (leader == nullptr) return std::nullopt;
    const auto& removals = leader->raft().configuration().pending_removals();
    const bool awaits_others = std::ranges::any_of(removals, [&status](const pb::PendingRemoval& removal) {
        return removal.together() && next_step(status, removal).stage != DrainStage::kDrained;
    });
    std::optional<MembershipStep> hand_over;  // Last, or two leaving nodes could pass the leadership back and forth.
    for (const pb::PendingRemoval& removal : removals) {
        if (removal.together() && awaits_others) continue;
        MembershipStep step = next_step(status, removal);
        if (step.kind == MembershipStep::Kind::kHandOver) hand_over = step;
        if (step.kind != MembershipStep::Kind::kLeave) continue;
        SANDSTORE_CHECK(step.stage == DrainStage::kDrained, "removing ", removal.node_id(), " before it is drained");
        step.change.set_if_configuration_index(leader->raft().configuration_index());
        return step;
    }
    return hand_over;
}

}  // namespace sandstore
