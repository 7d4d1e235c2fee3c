// Which nodes may add themselves after a removal.
#include "actors/raft/removals.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "actors/raft/configuration.h"
#include "runtime/features/membership.h"
#include "runtime/member_directories.h"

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

class SuccessorsTest : public RemovalsTest {
 protected:
    SuccessorsTest() { members.set_feature_level(feature::kMemberDirectories); }

    // What a node that no leader reaches asks for.
    static Step move(const std::string& node, uint64_t storage, const std::string& address) {
        Step made = step(Step::SET_PROFILE, node, storage);
        made.set_address(address);
        made.set_restarted(true);
        return made;
    }
};

TEST_F(SuccessorsTest, a_forced_recovery_does_not_make_a_successor_seem_removed) {
    ASSERT_TRUE(accepts(step(Step::JOIN, "retired", 4, true)));
    ASSERT_TRUE(accepts(step(Step::REMOVE, "retired")));
    ASSERT_TRUE(accepts(step(Step::REMOVE, "b")));
    ASSERT_TRUE(accepts(step(Step::JOIN, "b", 3, true)));
    for (const std::string survivor : {"a", "b"}) {
        pb::RaftConfiguration recovered;
        recovered.add_voters(survivor);
        keep_removals(members, &recovered);
        EXPECT_EQ(std::ranges::count(recovered.removed(), "b", &pb::RaftStorage::id), survivor == "b" ? 1 : 0);
        EXPECT_EQ(std::ranges::count(recovered.removed(), "retired", &pb::RaftStorage::id), 1);
        EXPECT_TRUE(is_removed_directory(recovered, 2));
        EXPECT_FALSE(is_removed_directory(recovered, 3));
    }
}

TEST_F(SuccessorsTest, a_name_that_is_added_again_goes_to_the_directory_at_its_address) {
    Step added = step(Step::ADD_LEARNER, "b");
    added.set_address("new:1");
    for (const uint64_t answering : {2U, 3U}) {
        ASSERT_TRUE(accepts(step(Step::REMOVE, "b")));
        ASSERT_TRUE(accepts(added));
        EXPECT_TRUE(ousted_directories(members).empty());
        EXPECT_FALSE(accepts(move("b", 2, "old:1")));
        ASSERT_TRUE(accepts(step(Step::SET_PROFILE, "b", answering)));
        EXPECT_EQ(is_removed_directory(members, 2), answering != 2);
    }
    EXPECT_EQ(ousted_directories(members), std::set<uint64_t>{2});
    EXPECT_FALSE(accepts(step(Step::SET_PROFILE, "b", 2)));
    EXPECT_FALSE(accepts(move("b", 0, "old:1"))) << "an earlier release names no directory";
    EXPECT_TRUE(accepts(move("b", 3, "moved:1")));
}

TEST_F(SuccessorsTest, a_replaced_directory_moves_no_address_and_is_removed_with_its_member) {
    ASSERT_TRUE(accepts(move("b", 2, "old:1")));
    ASSERT_TRUE(accepts(move("b", 3, "new:1")));
    EXPECT_EQ(members.storages(0).storage(), 2U) << "the vote does not move with it";
    EXPECT_FALSE(accepts(move("b", 2, "old:1")));
    ASSERT_TRUE(accepts(step(Step::REJOIN, "b", 3)));
    EXPECT_FALSE(accepts(move("b", 2, "old:1")));
    ASSERT_TRUE(accepts(step(Step::SET_PROFILE, "b", 2)));  // At the member's address.
    EXPECT_FALSE(accepts(move("b", 3, "elsewhere:1")));
    ASSERT_TRUE(accepts(step(Step::REMOVE, "b")));
    ASSERT_TRUE(accepts(step(Step::JOIN, "b", 10, true)));
    EXPECT_EQ(ousted_directories(members), (std::set<uint64_t>{2, 3}));
    for (uint64_t storage = 11; storage < 20; ++storage) ASSERT_TRUE(accepts(step(Step::SET_PROFILE, "b", storage)));
    EXPECT_EQ(members.replaced_size(), kReplacedPerMemberMax);
}

TEST_F(SuccessorsTest, an_emptied_host_is_known_by_its_address) {
    ASSERT_TRUE(accepts(move("b", 2, "old:1")));
    ASSERT_TRUE(accepts(step(Step::REMOVE, "b")));
    Step joining = step(Step::JOIN, "b", 3, true);
    joining.set_address("new:1");
    ASSERT_TRUE(accepts(joining));
    Step emptied = move("b", 4, "old:1");
    emptied.set_was_member(true);
    EXPECT_FALSE(accepts(emptied));
    emptied.set_address("moved:1");  // The successor has lost its disk and its address.
    EXPECT_TRUE(accepts(emptied));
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
