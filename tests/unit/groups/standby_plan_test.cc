// Which groups get, keep or lose a copy on the standby, and which copies count as incomplete.
#include "actors/groups/standby_plan.h"

#include <gtest/gtest.h>

#include "runtime/features/membership.h"

namespace sandstore {
namespace {

// Table 1 is on the only voter "a". "b" is the standby.
class StandbyPlanTest : public testing::Test {
 protected:
    StandbyPlanTest() {
        root.add_voters("a");
        root.add_learners("b");
        root.set_standby("b");
        root.set_feature_level(feature::kStandbyCopies);
        table.set_id(1);
        table.set_name("t");
        table.set_epoch(9);
        table.add_replicas()->set_node("a");
        own = census.add_nodes();
        own->set_node_id("b");
        own->mutable_replicas()->set_known_index(9);
    }
    void give_copy(pb::GroupReplica::Phase phase = pb::GroupReplica::STANDBY) {
        table.mutable_standby()->set_node("b");
        table.mutable_standby()->set_phase(phase);
        table.mutable_standby()->set_since(8);
    }
    std::optional<GroupMove> next() const { return StandbyPlan(root, up).next_move(groups, {}); }
    pb::GroupReplica::Phase next_phase() const { return next().value().change.standby().phase(); }
    std::string lack() const {
        const pb::GroupsReport::Finding found = StandbyPlan(root, up).incomplete_copies(groups, progress, census);
        return found.count() == 0 ? "" : found.examples(0).why();
    }

    pb::RaftConfiguration root;
    std::set<std::string> up = {"a", "b"};
    StandbyPlan::Groups groups;
    pb::Group& table = groups[1];
    StandbyProgress progress = {.with_log = {1}, .with_segments = {}};
    pb::GroupsCensus census;
    pb::GroupsCensus::Node* own = nullptr;
};

TEST_F(StandbyPlanTest, a_group_gets_one_copy_and_no_further_replica) {
    EXPECT_EQ(next_phase(), pb::GroupReplica::STANDBY_COMES);
    EXPECT_EQ(next()->change.replicas_size(), 1);
    give_copy();
    EXPECT_FALSE(next());
    up.erase("b");
    EXPECT_FALSE(next()) << "a standby that is down keeps its copy";
}

TEST_F(StandbyPlanTest, nothing_is_copied_below_the_feature_level) {
    root.set_feature_level(feature::kStandbyCopies - 1);
    EXPECT_FALSE(next());
}

TEST_F(StandbyPlanTest, a_split_or_merge_ends_first) {
    table.set_joins(2);
    EXPECT_FALSE(next());
    table.clear_joins();
    groups[2].set_parent(1);
    groups[2].set_begins(true);
    EXPECT_FALSE(next());
}

TEST_F(StandbyPlanTest, a_standby_that_is_drained_or_removed_loses_its_copy) {
    give_copy();
    root.add_leaving("b");
    EXPECT_EQ(next_phase(), pb::GroupReplica::STANDBY_GOES);
    root.clear_leaving();
    root.clear_learners();
    root.clear_standby();
    EXPECT_EQ(next_phase(), pb::GroupReplica::STANDBY_GOES);
    give_copy(pb::GroupReplica::STANDBY_GOES);
    EXPECT_FALSE(next());
}

TEST_F(StandbyPlanTest, a_former_standby_becomes_a_replica) {
    give_copy();
    root.clear_standby();
    const pb::ChangeGroup change = next().value().change;
    ASSERT_EQ(change.replicas_size(), 2);
    EXPECT_EQ(change.replicas(1).node(), "b");
    EXPECT_EQ(change.replicas(1).phase(), pb::GroupReplica::COMES);
}

TEST_F(StandbyPlanTest, the_last_copy_waits_for_the_operator_after_a_forced_recovery) {
    give_copy();
    root.Clear();
    root.add_voters("b");
    up = {"b"};
    EXPECT_FALSE(next());
    EXPECT_TRUE(StandbyPlan(root, up).has_former_standby(table));
}

TEST_F(StandbyPlanTest, a_standby_without_search_gets_no_shard_and_is_reported) {
    table.mutable_shard()->set_data_replicas(2);
    root.add_profiles()->set_id("b");
    root.mutable_profiles(0)->set_no_search(true);
    EXPECT_FALSE(next());
    EXPECT_EQ(lack(), "the standby's roles do not allow it");
}

TEST_F(StandbyPlanTest, a_copy_is_complete_only_if_both_the_leader_and_the_standby_say_so) {
    EXPECT_EQ(lack(), "it has not been copied");
    give_copy();
    EXPECT_EQ(lack(), "");
    progress.forget(1);
    EXPECT_EQ(lack(), "its latest writes have not been copied");
    progress.with_log = {1};
    own->mutable_replicas()->set_known_index(0);  // Its disk is new.
    EXPECT_EQ(lack(), "it is being copied");
    own->mutable_replicas()->add_incomplete(1);
    EXPECT_EQ(lack(), "its documents are being copied");
}

TEST_F(StandbyPlanTest, the_whole_log_does_not_make_a_shard_complete) {
    table.mutable_shard()->set_data_replicas(2);
    give_copy();
    EXPECT_EQ(lack(), "its documents are being copied");
    progress.with_segments = {1};
    EXPECT_EQ(lack(), "");
}

}  // namespace
}  // namespace sandstore
