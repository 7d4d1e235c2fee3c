#include "services/status/membership_plan.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "runtime/features/membership.h"
#include "runtime/node_pools.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

using GoalKind = MembershipGoal::Kind;
using StepKind = MembershipStep::Kind;

// A status under construction. "a" leads, all nodes vote, and each has 10 chunks.
class PlannedCluster {
 public:
    explicit PlannedCluster(const std::string& nodes = "abcd") {
        status_.set_leader_id("a");
        status_.mutable_groups();
        for (const char name : nodes) {
            const std::string id(1, name);
            status_.add_nodes()->set_id(id);
            status_.mutable_nodes(status_.nodes_size() - 1)->set_up(true);
            members().add_voters(id);
            raft().add_voters(id);
            pb::CopiesReport::Node& count = *report().add_nodes();
            count.set_node_id(id);
            count.set_places(10);
        }
        members().set_feature_level(kExpectedNodesLevel);
        raft().set_configuration_index(7);
        raft().set_commit_index(9);
        report().set_current(true);
        report().set_configuration_index(7);
    }

    const pb::ClusterStatus& status() const { return status_; }

    PlannedCluster& draining(const std::string& id) {
        members().add_leaving(id);
        return *this;
    }
    PlannedCluster& drained(const std::string& id) {
        report().mutable_nodes(id[0] - 'a')->set_places(0);
        return draining(id);
    }
    PlannedCluster& uncounted() {
        report().set_configuration_index(6);
        return *this;
    }
    PlannedCluster& with_shard_on(const std::string& id) {
        pb::GroupsReport::Node& line = *status_.mutable_groups()->add_nodes();
        line.set_node_id(id);
        line.set_replicas(1);
        line.set_shards(1);
        return *this;
    }
    PlannedCluster& with_learner(const std::string& id) {
        members().add_learners(id);
        return *this;
    }
    PlannedCluster& with_host(const std::string& id) {
        members().add_hosts(id);
        return *this;
    }
    PlannedCluster& with_standby(const std::string& id) {
        members().add_candidates(id);
        members().set_standby(id);
        return with_learner(id);
    }
    PlannedCluster& without_data_role(const std::string& id) {
        pb::NodeProfile& profile = *members().add_profiles();
        profile.set_id(id);
        profile.set_no_data(true);
        return *this;
    }
    PlannedCluster& recording() {
        members().set_feature_level(feature::kPendingRemovals);
        return *this;
    }
    PlannedCluster& removing(const std::string& id, bool together = false) {
        pb::PendingRemoval& removal = *members().add_pending_removals();
        removal.set_node_id(id);
        removal.set_together(together);
        return recording();
    }
    PlannedCluster& without_report_on_ranges() {
        status_.clear_groups();
        return *this;
    }
    PlannedCluster& leaderless() {
        status_.clear_leader_id();
        return *this;
    }
    PlannedCluster& uncommitted() {
        raft().set_commit_index(6);
        return *this;
    }
    PlannedCluster& joint() {
        members().add_old_voters("a");
        return *this;
    }

 private:
    pb::RaftStatus& raft() { return *status_.mutable_nodes(0)->mutable_raft(); }
    pb::RaftConfiguration& members() { return *raft().mutable_configuration(); }
    pb::CopiesReport& report() { return *status_.mutable_nodes(0)->mutable_copies_report(); }

    pb::ClusterStatus status_;
};

struct PlanRow {
    const char* situation;
    PlannedCluster cluster;
    MembershipGoal goal;
    StepKind kind;
    std::string changes = {};
};

void expect_steps(const std::vector<PlanRow>& rows) {
    for (const PlanRow& row : rows) {
        const MembershipStep step = next_step(row.cluster.status(), row.goal);
        std::string changes;
        for (const auto& change : step.change.changes()) {
            str_append(&changes, changes.empty() ? "" : ", ", pb::ChangeMembership::Change::Kind_Name(change.kind()),
                       " ", change.node_id());
        }
        EXPECT_EQ(step.kind, row.kind) << row.situation << ": " << step.why;
        EXPECT_EQ(changes, row.changes) << row.situation;
        const bool acts = step.is_change() || step.kind == StepKind::kHandOver || step.kind == StepKind::kDone;
        EXPECT_EQ(step.why.empty(), acts) << row.situation;
    }
}

MembershipGoal goal_of(GoalKind kind, std::string node, DrainStage stage = DrainStage::kNotBegun) {
    return {.kind = kind, .node = std::move(node), .stage = stage};
}

TEST(MembershipPlan, nothing_is_concluded_without_a_leader_and_a_committed_configuration) {
    for (const GoalKind kind :
         {GoalKind::kDrain, GoalKind::kUndrain, GoalKind::kRemove, GoalKind::kDemote, GoalKind::kShrink}) {
        expect_steps({
            {"no leader", PlannedCluster().leaderless(), goal_of(kind, "x"), StepKind::kAwaitLeader},
            {"uncommitted", PlannedCluster().uncommitted(), goal_of(kind, "x"), StepKind::kAwaitChange},
            {"joint", PlannedCluster().joint(), goal_of(kind, "x"), StepKind::kAwaitChange},
        });
    }
}

TEST(MembershipPlan, a_drain_waits_for_every_kind_of_data) {
    const MembershipGoal drain = goal_of(GoalKind::kDrain, "b");
    const MembershipGoal drain_first = goal_of(GoalKind::kDrain, "a");
    expect_steps({
        {"active", PlannedCluster(), drain, StepKind::kBeginDrain, "LEAVE b"},
        {"an old count", PlannedCluster().drained("b").uncounted(), drain, StepKind::kAwaitCount},
        {"chunks", PlannedCluster().draining("b"), drain, StepKind::kAwaitChunks},
        {"replicas", PlannedCluster().drained("b").with_shard_on("b"), drain, StepKind::kAwaitReplicas},
        {"empty", PlannedCluster().drained("b"), drain, StepKind::kDone},
        {"a drained leader stays", PlannedCluster().drained("a"), drain_first, StepKind::kDone},
        {"a stranger", PlannedCluster("a"), drain, StepKind::kNotMember},
        {"the only node", PlannedCluster("a"), drain_first, StepKind::kImpossible},
        {"the others drain", PlannedCluster("ab").draining("a"), drain, StepKind::kImpossible},
        {"the others store nothing", PlannedCluster("ab").without_data_role("a"), drain, StepKind::kImpossible},
        {"cancelled", PlannedCluster(), goal_of(GoalKind::kDrain, "b", DrainStage::kDraining), StepKind::kNotDraining},
        {"undo", PlannedCluster().draining("b"), goal_of(GoalKind::kUndrain, "b"), StepKind::kEndDrain, "STAY b"},
        {"undone", PlannedCluster(), goal_of(GoalKind::kUndrain, "b"), StepKind::kDone},
    });
}

TEST(MembershipPlan, a_node_is_removed_only_when_it_is_empty_and_does_not_lead) {
    const MembershipGoal remove = goal_of(GoalKind::kRemove, "b");
    const MembershipGoal remove_leader = goal_of(GoalKind::kRemove, "a");
    const MembershipGoal once_empty = goal_of(GoalKind::kRemove, "b", DrainStage::kDrained);
    expect_steps({
        {"active", PlannedCluster(), remove, StepKind::kBeginDrain, "LEAVE b"},
        {"chunks", PlannedCluster().draining("b"), remove, StepKind::kAwaitChunks},
        {"an old count", PlannedCluster().drained("b").uncounted(), remove, StepKind::kAwaitCount},
        {"empty", PlannedCluster().drained("b"), remove, StepKind::kLeave, "REMOVE b"},
        {"gone", PlannedCluster("a"), remove, StepKind::kDone},
        {"a leader with data", PlannedCluster().draining("a"), remove_leader, StepKind::kAwaitChunks},
        {"an empty leader", PlannedCluster().drained("a"), remove_leader, StepKind::kHandOver},
        {"the new leader counts", PlannedCluster().draining("b").uncounted(), once_empty, StepKind::kLeave, "REMOVE b"},
        {"it finds chunks", PlannedCluster().draining("b"), once_empty, StepKind::kAwaitChunks},
        {"it finds replicas", PlannedCluster().drained("b").with_shard_on("b"), once_empty, StepKind::kAwaitReplicas},
        {"cancelled at the end", PlannedCluster(), once_empty, StepKind::kNotDraining},
        {"the last voter", PlannedCluster("a").with_host("b"), remove_leader, StepKind::kImpossible},
        {"the last shards", PlannedCluster("ab").without_data_role("a").with_shard_on("b"), remove,
         StepKind::kImpossible},
    });
}

TEST(MembershipPlan, without_a_report_on_ranges_the_list_of_groups_decides) {
    const PlannedCluster cluster = PlannedCluster().drained("b").without_report_on_ranges();
    const MembershipGoal remove = goal_of(GoalKind::kRemove, "b");
    EXPECT_EQ(next_step(cluster.status(), remove).kind, StepKind::kAwaitReplicas);
    std::vector<pb::Group> groups(1);
    groups[0].add_replicas()->set_node("c");
    EXPECT_EQ(next_step(cluster.status(), remove, &groups).kind, StepKind::kLeave);
    groups[0].add_replicas()->set_node("b");
    EXPECT_EQ(next_step(cluster.status(), remove, &groups).kind, StepKind::kAwaitReplicas);
}

TEST(MembershipPlan, a_removal_is_recorded_before_its_first_wait) {
    const MembershipGoal remove{.kind = GoalKind::kRemove, .node = "b", .is_recorded = true};
    expect_steps({
        {"draining", PlannedCluster().recording().draining("b"), remove, StepKind::kRecordRemoval},
        {"recorded", PlannedCluster().draining("b").removing("b"), remove, StepKind::kAwaitChunks},
        {"empty", PlannedCluster().recording().drained("b"), remove, StepKind::kLeave, "REMOVE b"},
        {"an earlier level", PlannedCluster().draining("b"), remove, StepKind::kAwaitChunks},
    });
    EXPECT_EQ(next_step(PlannedCluster().recording().status(), remove).change.remove_when_drained_size(), 1);
    EXPECT_EQ(next_step(PlannedCluster().status(), remove).change.remove_when_drained_size(), 0);
}

TEST(MembershipPlan, the_leader_removes_only_empty_members_whose_removal_is_recorded) {
    const auto planned = [](const PlannedCluster& cluster) -> std::string {
        const std::optional<MembershipStep> step = next_recorded_step(cluster.status());
        if (!step || step->kind == StepKind::kHandOver) return step ? "hand over" : "";
        EXPECT_EQ(step->change.if_configuration_index(), 7U);
        return step->change.changes(0).node_id();
    };
    EXPECT_EQ(planned(PlannedCluster().recording().drained("b")), "");
    EXPECT_EQ(planned(PlannedCluster().draining("b").removing("b")), "");
    EXPECT_EQ(planned(PlannedCluster().drained("b").removing("b").uncounted()), "");
    EXPECT_EQ(planned(PlannedCluster().drained("b").removing("b").with_shard_on("b")), "");
    EXPECT_EQ(planned(PlannedCluster().drained("b").removing("b")), "b");
    EXPECT_EQ(planned(PlannedCluster().drained("a").removing("a")), "hand over");
    EXPECT_EQ(planned(PlannedCluster().drained("a").removing("a").drained("b").removing("b")), "b");
    EXPECT_EQ(planned(PlannedCluster().draining("b").removing("b").drained("c").removing("c")), "c");
    EXPECT_EQ(planned(PlannedCluster().draining("b").removing("b", true).drained("c").removing("c", true)), "");
}

TEST(MembershipPlan, force_skips_only_the_drain) {
    const auto forced = [](const char* node) {
        return MembershipGoal{.kind = GoalKind::kRemove, .node = node, .force = true};
    };
    expect_steps({
        {"chunks", PlannedCluster(), forced("b"), StepKind::kLeave, "REMOVE b"},
        {"the last shards", PlannedCluster("ab").without_data_role("a").with_shard_on("b"), forced("b"),
         StepKind::kLeave, "REMOVE b"},
        {"the leader", PlannedCluster(), forced("a"), StepKind::kHandOver},
        {"the last voter", PlannedCluster("a"), forced("a"), StepKind::kImpossible},
        {"a standby", PlannedCluster("a").with_standby("b"), forced("a"), StepKind::kPromoteStandby, "PROMOTE b"},
    });
}

TEST(MembershipPlan, the_standby_votes_before_the_only_voter_leaves) {
    const PlannedCluster two = PlannedCluster("a").with_standby("b");
    expect_steps({
        {"drain", two, goal_of(GoalKind::kDrain, "a"), StepKind::kPromoteStandby, "PROMOTE b"},
        {"remove", two, goal_of(GoalKind::kRemove, "a"), StepKind::kPromoteStandby, "PROMOTE b"},
        {"demote", two, goal_of(GoalKind::kDemote, "a"), StepKind::kPromoteStandby, "PROMOTE b"},
        {"the standby itself", two, goal_of(GoalKind::kRemove, "b"), StepKind::kBeginDrain, "LEAVE b"},
        {"a refusal changes nothing", two, goal_of(GoalKind::kRemove, "a", DrainStage::kDraining),
         StepKind::kNotDraining},
    });
}

TEST(MembershipPlan, a_successor_gets_its_vote_in_the_removing_change) {
    const auto replace = [](const char* node) {
        return MembershipGoal{.kind = GoalKind::kRemove, .node = node, .successor = "d"};
    };
    expect_steps({
        {"data first", PlannedCluster("abc").with_learner("d"), replace("b"), StepKind::kBeginDrain, "LEAVE b"},
        {"both", PlannedCluster("abc").with_learner("d").drained("b"), replace("b"), StepKind::kLeave,
         "PROMOTE d, REMOVE b"},
        {"the only voter", PlannedCluster("a").with_learner("d").drained("a"), replace("a"), StepKind::kLeave,
         "PROMOTE d, REMOVE a"},
        {"it votes already", PlannedCluster().drained("b"), replace("b"), StepKind::kLeave, "REMOVE b"},
        {"the old one is gone", PlannedCluster("a").with_learner("d"), replace("b"), StepKind::kLeave, "PROMOTE d"},
        {"done", PlannedCluster(), replace("x"), StepKind::kDone},
        {"no successor", PlannedCluster("abc").drained("b"), replace("b"), StepKind::kImpossible},
    });
}

TEST(MembershipPlan, a_demotion_moves_no_data) {
    const MembershipGoal demote = goal_of(GoalKind::kDemote, "b");
    expect_steps({
        {"a voter", PlannedCluster(), demote, StepKind::kLeave, "DEMOTE b"},
        {"the leader", PlannedCluster(), goal_of(GoalKind::kDemote, "a"), StepKind::kHandOver},
        {"the last voter", PlannedCluster("a"), goal_of(GoalKind::kDemote, "a"), StepKind::kImpossible},
        {"a learner", PlannedCluster("a").with_learner("b"), demote, StepKind::kDone},
        {"a host", PlannedCluster("a").with_host("b"), demote, StepKind::kImpossible},
        {"a stranger", PlannedCluster("a"), demote, StepKind::kNotMember},
    });
}

TEST(MembershipPlan, a_smaller_size_is_recorded_only_when_it_is_declared) {
    const MembershipGoal shrink = goal_of(GoalKind::kShrink, "");
    EXPECT_EQ(next_step(PlannedCluster().status(), shrink).kind, StepKind::kDone);
    EXPECT_EQ(next_step(PlannedCluster().status(), {.kind = GoalKind::kShrink, .force = true}).kind,
              StepKind::kDeclareSize);
    const MembershipStep declaration = next_step(PlannedCluster().draining("b").status(), shrink);
    EXPECT_EQ(declaration.kind, StepKind::kDeclareSize);
    EXPECT_FALSE(declaration.change.expected_nodes().empty());

    MembershipGoal remove = goal_of(GoalKind::kRemove, "b");
    EXPECT_TRUE(next_step(PlannedCluster().status(), remove).change.expected_nodes().empty());
    remove.declared_size = PoolSizes{{kDataPool, 3}};
    EXPECT_EQ(next_step(PlannedCluster().status(), remove).change.expected_nodes_size(), 1);
    EXPECT_EQ(next_step(PlannedCluster().drained("b").status(), remove).change.expected_nodes_size(), 1);
}

TEST(MembershipPlan, the_stage_follows_what_was_seen) {
    const auto stage_after = [](const PlannedCluster& cluster, DrainStage before) {
        return next_step(cluster.status(), goal_of(GoalKind::kRemove, "a", before)).stage;
    };
    EXPECT_EQ(stage_after(PlannedCluster(), DrainStage::kNotBegun), DrainStage::kNotBegun);
    EXPECT_EQ(stage_after(PlannedCluster().draining("a"), DrainStage::kNotBegun), DrainStage::kDraining);
    EXPECT_EQ(stage_after(PlannedCluster().drained("a"), DrainStage::kDraining), DrainStage::kDrained);
    EXPECT_EQ(stage_after(PlannedCluster().leaderless(), DrainStage::kDrained), DrainStage::kDrained);
    EXPECT_EQ(stage_after(PlannedCluster().draining("a"), DrainStage::kDrained), DrainStage::kDraining);
}

}  // namespace
}  // namespace sandstore
