// Which groups there are, as ranges are split and merged.
#include "actors/root/group_table.h"

#include <gtest/gtest.h>

#include <string>

namespace sandstore {
namespace {

constexpr uint64_t kNow = 1'000'000;

class GroupTableTest : public testing::Test {
 protected:
    void SetUp() override {
        pb::MakeTable make;
        make.set_name("t");
        for (const char* node : {"n1", "n2", "n3"}) make.add_replicas()->set_id(node);
        pb::MutationResult result;
        ASSERT_TRUE(table_.make_table(make, ++index_, &result).ok());
        ASSERT_EQ(split(1, "m"), pb::STATUS_OK);
    }
    pb::Group group(uint32_t id) const {
        pb::QueryResult all;
        EXPECT_TRUE(table_.list({}, &all).ok());
        for (const pb::Group& each : all.groups()) {
            if (each.id() == id) return each;
        }
        return {};
    }
    pb::StatusCode split(uint32_t id, const std::string& at) {
        pb::SplitGroup request;
        request.set_id(id);
        request.set_epoch(group(id).epoch());
        request.set_at(at);
        request.add_founders()->set_id("n1");
        pb::MutationResult result;
        return table_.split(request, ++index_, &result).code;
    }
    // Its replicas are as they are; so it has begun.
    pb::StatusCode settle(uint32_t id) {
        pb::ChangeGroup request;
        request.set_id(id);
        request.set_epoch(group(id).epoch());
        *request.mutable_replicas() = group(id).replicas();
        pb::MutationResult result;
        return table_.change(request, ++index_, &result).code;
    }
    void recover(uint32_t id) {
        pb::RecoverGroup request;
        request.set_id(id);
        request.set_epoch(group(id).epoch());
        request.set_node("n1");
        pb::MutationResult result;
        ASSERT_TRUE(table_.recover(request, ++index_, &result).ok());
    }
    pb::StatusCode merge(uint32_t id, uint32_t into, bool done = false) {
        pb::MergeGroup request;
        request.set_id(id);
        request.set_epoch(group(id).epoch());
        request.set_into(into);
        request.set_into_epoch(group(into).epoch());
        request.set_done(done);
        pb::MutationResult result;
        const pb::StatusCode code = table_.merge(request, ++index_, kNow, &result).code;
        EXPECT_EQ(table_.hash(), table_.walk_hash());
        return code;
    }

    GroupTable table_;
    uint64_t index_ = 10;
};

TEST_F(GroupTableTest, the_lower_group_has_the_keys_when_all_rows_are_there) {
    ASSERT_EQ(settle(2), pb::STATUS_OK);
    EXPECT_EQ(merge(2, 1), pb::STATUS_OK);
    EXPECT_EQ(group(2).joins(), 1u);
    EXPECT_EQ(group(1).range().to(), "m");
    EXPECT_TRUE(table_.has_merged());
    EXPECT_EQ(merge(2, 1, true), pb::STATUS_OK);
    EXPECT_EQ(group(1).range().to(), "");
    EXPECT_EQ(group(2).range().from(), group(2).range().to());
}

TEST_F(GroupTableTest, neither_is_changed_meanwhile) {
    ASSERT_EQ(settle(2), pb::STATUS_OK);
    ASSERT_EQ(merge(2, 1), pb::STATUS_OK);
    EXPECT_EQ(settle(1), pb::STATUS_INVALID_ARGUMENT);
    EXPECT_EQ(settle(2), pb::STATUS_INVALID_ARGUMENT);
    EXPECT_EQ(split(1, "c"), pb::STATUS_INVALID_ARGUMENT);
    EXPECT_EQ(split(2, "x"), pb::STATUS_INVALID_ARGUMENT);
    EXPECT_EQ(merge(2, 1), pb::STATUS_INVALID_ARGUMENT);
    ASSERT_EQ(merge(2, 1, true), pb::STATUS_OK);
    EXPECT_EQ(split(1, "x"), pb::STATUS_OK);
}

TEST_F(GroupTableTest, only_settled_neighbours_are_merged) {
    EXPECT_EQ(merge(2, 1), pb::STATUS_INVALID_ARGUMENT);  // It has yet to begin.
    ASSERT_EQ(settle(2), pb::STATUS_OK);
    EXPECT_EQ(merge(1, 2), pb::STATUS_INVALID_ARGUMENT);
    EXPECT_EQ(merge(2, 1, true), pb::STATUS_INVALID_ARGUMENT);  // Not before its rows were moved.
    ASSERT_EQ(split(2, "s"), pb::STATUS_OK);
    EXPECT_EQ(merge(2, 1), pb::STATUS_INVALID_ARGUMENT);  // Somebody is to begin with its rows.
    ASSERT_EQ(settle(3), pb::STATUS_OK);
    EXPECT_EQ(merge(3, 1), pb::STATUS_INVALID_ARGUMENT);
    EXPECT_EQ(merge(3, 2), pb::STATUS_OK);
    EXPECT_EQ(merge(2, 1), pb::STATUS_INVALID_ARGUMENT);
}

TEST_F(GroupTableTest, one_without_keys_answers_for_a_while_and_goes) {
    ASSERT_EQ(settle(2), pb::STATUS_OK);
    ASSERT_EQ(merge(2, 1), pb::STATUS_OK);
    EXPECT_EQ(table_.work_due_us(), 0u);
    ASSERT_EQ(merge(2, 1, true), pb::STATUS_OK);
    EXPECT_EQ(table_.work_due_us(), kNow + GroupTable::kAnswersUs);
    table_.remove_gone(++index_, kNow + GroupTable::kAnswersUs - 1);
    EXPECT_EQ(group(2).id(), 2u);
    table_.remove_gone(++index_, kNow + GroupTable::kAnswersUs);
    EXPECT_EQ(group(2).id(), 0u);
    EXPECT_EQ(table_.epoch(), index_);
    EXPECT_EQ(table_.work_due_us(), 0u);
    EXPECT_FALSE(table_.has_merged());
    EXPECT_EQ(table_.hash(), table_.walk_hash());
}

// What it took over last may be lost, and what is split off it has the same end.
TEST_F(GroupTableTest, ranges_of_a_table_that_was_recovered_are_not_merged) {
    ASSERT_EQ(settle(2), pb::STATUS_OK);
    recover(1);
    ASSERT_EQ(split(2, "t"), pb::STATUS_OK);
    ASSERT_EQ(settle(3), pb::STATUS_OK);
    EXPECT_EQ(merge(3, 2), pb::STATUS_INVALID_ARGUMENT);
}

TEST_F(GroupTableTest, ids_continue_far_behind_those_of_the_lost_log_from_level_10_on) {
    pb::RaftConfiguration root;
    root.set_feature_level(GroupTable::kAdoptionLevel);
    EXPECT_EQ(GroupTable::id_min(root), 0u);
    root.add_recovered("founding-1");
    pb::MakeTable make;
    make.add_replicas()->set_id("n1");
    make.set_id_min(GroupTable::id_min(root));
    pb::MutationResult result;
    for (const char* name : {"u", "v"}) {
        make.set_name(name);
        ASSERT_TRUE(table_.make_table(make, ++index_, &result).ok());
    }
    EXPECT_EQ(result.groups(0).id(), GroupTable::kIdsPerIncarnation);
    EXPECT_EQ(result.groups(1).id(), GroupTable::kIdsPerIncarnation + 1);
    root.set_feature_level(GroupTable::kAdoptionLevel - 1);
    EXPECT_EQ(GroupTable::id_min(root), 0u);
}

TEST_F(GroupTableTest, an_adoption_that_is_stale_invalid_or_leaves_keys_uncovered_changes_nothing) {
    pb::AdoptRanges good;
    good.set_table("t");
    good.set_epoch(group(2).epoch());
    *good.add_groups() = group(2);
    *good.add_groups() = group(2);
    good.mutable_groups(0)->mutable_range()->set_to("s");
    good.mutable_groups(1)->mutable_range()->set_from("s");
    good.mutable_groups(1)->set_id(9);
    std::vector<pb::AdoptRanges> bad(8, good);
    bad[0].set_epoch(1);
    bad[1].mutable_groups(0)->mutable_range()->set_to("r");
    bad[2].mutable_groups(1)->mutable_range()->set_to("x");
    bad[3].mutable_groups(1)->clear_founders();
    bad[4].mutable_groups(1)->set_parent(9);
    bad[5].mutable_groups(1)->set_joins(1);
    bad[6].mutable_groups(1)->set_recovered_at(1000);
    bad[7].set_table("another");
    bad[7].set_epoch(0);
    const uint64_t before = table_.hash();
    pb::MutationResult result;
    for (const pb::AdoptRanges& request : bad) {
        EXPECT_FALSE(table_.adopt(request, ++index_, kNow, &result).ok()) << request.ShortDebugString();
        EXPECT_EQ(table_.hash(), before);
    }
    EXPECT_TRUE(table_.adopt(good, ++index_, kNow, &result).ok());
    EXPECT_EQ(group(9).range().from(), "s");
    EXPECT_EQ(table_.next_id(), 10u);
}

TEST_F(GroupTableTest, a_standby_copy_is_no_replica_until_a_change_names_it_as_one) {
    ASSERT_EQ(settle(2), pb::STATUS_OK);
    pb::ChangeGroup request;
    request.set_id(2);
    request.set_epoch(group(2).epoch());
    *request.mutable_replicas() = group(2).replicas();
    request.mutable_standby()->set_node("n4");
    request.mutable_standby()->set_phase(pb::GroupReplica::STANDBY);
    pb::MutationResult result;
    ASSERT_TRUE(table_.change(request, ++index_, &result).ok());
    const uint64_t since = index_;
    ASSERT_EQ(settle(2), pb::STATUS_OK);
    ASSERT_EQ(split(2, "t"), pb::STATUS_OK);
    ASSERT_EQ(settle(3), pb::STATUS_OK);
    EXPECT_EQ(group(3).standby().node(), "n4");
    EXPECT_EQ(group(3).replicas_size(), 3);

    request.set_epoch(group(2).epoch());
    request.clear_standby();
    request.add_replicas()->set_node("n4");
    ASSERT_TRUE(table_.change(request, ++index_, &result).ok());
    EXPECT_FALSE(group(2).has_standby());
    EXPECT_EQ(group(2).replicas(3).since(), since) << "the node keeps its data";
}

}  // namespace
}  // namespace sandstore
