// Which nodes may add themselves after a removal.
#include "actors/raft/removals.h"

#include <gtest/gtest.h>

#include "actors/raft/configuration.h"
#include "runtime/features/membership.h"

namespace sandstore {
namespace {

class RemovalsTest : public testing::Test {
 protected:
    using Step = pb::ChangeMembership::Change;

    RemovalsTest() {
        members.set_feature_level(feature::kRemovals);
        members.add_voters("a");
        members.add_voters("b");
        members.add_storages()->set_id("b");
        members.mutable_storages(0)->set_storage(2);
    }

    static Step step(Step::Kind kind, const std::string& node, uint64_t storage = 0, bool is_new = false) {
        Step made;
        made.set_kind(kind);
        made.set_node_id(node);
        made.set_storage(storage);
        made.set_is_new(is_new);
        return made;
    }

    bool accepts(const Step& change) {
        pb::ChangeMembership request;
        *request.add_changes() = change;
        pb::RaftConfiguration planned;
        std::string problem;
        EXPECT_TRUE(plan_change(Configuration(members), request, &planned, &problem)) << problem;
        if (!plan_removals(members, request, &planned).empty()) return false;
        members = planned;
        return true;
    }

    pb::RaftConfiguration members;
};

TEST_F(RemovalsTest, a_directory_stays_out_under_any_name_and_after_its_name_is_reused) {
    ASSERT_TRUE(accepts(step(Step::JOIN, "data", 3, true)));
    ASSERT_TRUE(accepts(step(Step::DEMOTE, "b")));
    for (const auto& [node, storage] : {std::pair("b", 2U), {"data", 3U}}) {
        ASSERT_TRUE(accepts(step(Step::REMOVE, node)));
        EXPECT_FALSE(accepts(step(Step::JOIN, node, storage, true)));
        EXPECT_FALSE(accepts(step(Step::JOIN, "renamed", storage)));
        EXPECT_TRUE(accepts(step(Step::JOIN, node, storage + 10, true)));
        EXPECT_TRUE(accepts(step(Step::ADD_LEARNER, node)));
        EXPECT_TRUE(is_removed_directory(members, storage));
    }
}

TEST_F(RemovalsTest, an_unknown_directory_and_a_wiped_host_stay_out) {
    ASSERT_TRUE(accepts(step(Step::ADD_HOST, "data")));
    ASSERT_TRUE(accepts(step(Step::REMOVE, "data")));
    EXPECT_FALSE(accepts(step(Step::JOIN, "data", 3)));
    for (const Step::Kind kind : {Step::JOIN, Step::ADD_HOST}) {
        Step wiped = step(kind, "data", 4, true);
        wiped.set_was_member(true);
        wiped.mutable_profile()->set_no_master(true);
        EXPECT_FALSE(accepts(wiped));
    }
}

TEST_F(RemovalsTest, an_administrator_undoes_a_removal_by_command_or_flag) {
    Step flagged = step(Step::JOIN, "b", 2);
    flagged.set_undoes_removal(true);
    for (const Step& change : {flagged, step(Step::ADD_LEARNER, "b")}) {
        ASSERT_TRUE(accepts(step(Step::REMOVE, "b")));
        EXPECT_TRUE(is_removed_directory(members, 2));
        EXPECT_TRUE(accepts(change));
        EXPECT_EQ(members.removed_size(), 0);
    }
}

TEST_F(RemovalsTest, the_record_is_bounded_and_needs_its_feature_level) {
    members.set_feature_level(feature::kRemovals - 1);
    ASSERT_TRUE(accepts(step(Step::REMOVE, "b")));
    EXPECT_EQ(members.removed_size(), 0);
    members.set_feature_level(feature::kRemovals);
    Step former_voter = step(Step::JOIN, "b", 2);
    former_voter.set_has_log(true);
    EXPECT_FALSE(accepts(former_voter));
    for (uint64_t storage = 10; storage <= 10 + kRemovalsMax; ++storage) {
        ASSERT_TRUE(accepts(step(Step::JOIN, "data", storage, true)));
        ASSERT_TRUE(accepts(step(Step::REMOVE, "data")));
    }
    EXPECT_EQ(members.removed_size(), kRemovalsMax);
    EXPECT_EQ(members.removed(0).storage(), 11U);
}

}  // namespace
}  // namespace sandstore
