#include "actors/shard/shard_rows.h"

#include <gtest/gtest.h>

#include "actors/placement/group_plan.h"
#include "actors/shard/copies_plan.h"
#include "actors/table/shard_changes.h"

namespace sandstore {
namespace {

class ShardRows : public testing::Test {
 protected:
    bool apply(const pb::ChangeRows& change) {
        pb::RowsChanged result;
        EXPECT_TRUE(change_shard_rows(change, ++index, &rows, &result).ok());
        return !result.refused();
    }

    std::vector<std::string> read_from(uint64_t first) {
        std::vector<std::string> batches;
        TailReader reader(first);
        for (bool more = true; more;) {
            pb::QueryResult page;
            EXPECT_TRUE(rows.read(reader.next_query().read_rows(), &page).ok());
            more = page.rows().more();
            for (const Payload& batch : reader.take(page.mutable_rows())) batches.push_back(batch.to_string());
        }
        return batches;
    }

    RowTable rows;
    uint64_t index = 0;
};

TEST_F(ShardRows, of_two_large_batches_at_one_head_only_the_first_to_finish_counts) {
    const std::string won = std::string(3 * kShardPartBytes, 'w') + "end";
    const ShardHead next{1, 22, 0};
    const auto loser = append_batch({}, {1, 11, 0}, Payload(std::string(2 * kShardPartBytes + 1, 'l')));
    ASSERT_TRUE(apply(loser[0]) && apply(loser[1]));
    for (const pb::ChangeRows& change : append_batch({}, next, Payload(won))) ASSERT_TRUE(apply(change));
    EXPECT_FALSE(apply(loser[2]));
    ASSERT_TRUE(apply(append_batch(next, {2, 33, 0}, Payload("small")).at(0)));
    EXPECT_TRUE(read_from(0) == (std::vector<std::string>{won, "small"}));

    pb::ChangeRows drop;
    add_drop(&drop, 1);
    ASSERT_TRUE(apply(drop));
    EXPECT_TRUE(read_from(0).empty()) << "a reader must not skip a dropped batch";
    EXPECT_EQ(read_from(1), std::vector<std::string>{"small"});
    EXPECT_LT(rows.memory_bytes(), kShardPartBytes);
}

pb::Group shard_on_a_and_b(pb::GroupReplica::Phase phase_of_a) {
    pb::Group group;
    group.set_epoch(7);
    for (const char* node : {"a", "b", "witness"}) group.add_replicas()->set_node(node);
    group.mutable_replicas(0)->set_phase(phase_of_a);
    group.mutable_replicas(2)->set_witness(true);
    return group;
}

TEST(ShardCopies, a_standby_is_awaited_only_while_there_is_room_and_drops_nothing_that_a_replica_lacks) {
    pb::Group group;
    group.add_replicas()->set_node("a");
    group.mutable_standby()->set_node("b");
    group.mutable_standby()->set_phase(pb::GroupReplica::STANDBY);
    EXPECT_EQ(plan_copies({}, group, {"a", 9})->dropped(), 0U);
    EXPECT_EQ(plan_copies({}, group, {.node = "a", .durable = 9, .awaits_standby = false})->dropped(), 9U);
    EXPECT_EQ(plan_copies({}, group, {.node = "b", .durable = 9, .is_forced = true, .overdue = 9})->dropped(), 0U);
}

TEST(ShardCopies, a_node_has_the_dropped_batches_once_it_has_recorded_them) {
    pb::ShardCopies copies;
    EXPECT_TRUE(has_dropped_batches(copies, "b"));
    copies.set_dropped(9);
    EXPECT_FALSE(has_dropped_batches(copies, "b"));
    copies.add_copies()->set_node("b");
    copies.mutable_copies(0)->set_durable(8);
    EXPECT_FALSE(has_dropped_batches(copies, "b"));
    copies.mutable_copies(0)->set_durable(9);
    EXPECT_TRUE(has_dropped_batches(copies, "b"));
}

TEST(ShardCopies, batches_are_dropped_when_all_data_replicas_have_them_or_the_tail_is_too_large) {
    const pb::Group group = shard_on_a_and_b(pb::GroupReplica::STAYS);
    const pb::ShardCopies first = plan_copies({}, group, {"a", 9}).value();
    EXPECT_EQ(first.dropped(), 0U);
    EXPECT_FALSE(plan_copies(first, group, {"a", 9}));
    EXPECT_EQ(plan_copies(first, group, {"b", 5})->dropped(), 5U);
    const pb::ShardCopies forced = plan_copies(first, group, {"a", 9, true}).value();
    EXPECT_EQ(forced.dropped(), 9U);
    EXPECT_FALSE(plan_copies(forced, group, {"b", 5, true, true})) << "a replica that lacks batches cannot take over";
}

TEST(ShardCopies, a_trim_waits_only_for_replicas_that_keep_up) {
    const pb::Group group = shard_on_a_and_b(pb::GroupReplica::STAYS);
    const pb::ShardCopies first = plan_copies({}, group, {"b", 5}).value();
    EXPECT_EQ(plan_copies(first, group, {.node = "a", .durable = 9, .awaited_from = 5})->dropped(), 5U);
    EXPECT_EQ(plan_copies(first, group, {.node = "a", .durable = 9, .awaited_from = 6})->dropped(), 9U);
    EXPECT_EQ(plan_copies(first, group, {.node = "a", .durable = 9, .overdue = 7})->dropped(), 7U);
    EXPECT_EQ(plan_copies(first, group, {.node = "a", .durable = 9, .overdue = 12})->dropped(), 9U);
}

TEST(ShardCopies, a_leaving_replica_drops_nothing_after_the_hand_over) {
    const pb::Group group = shard_on_a_and_b(pb::GroupReplica::GOES);
    EXPECT_EQ(plan_copies({}, group, {"a", 9, true})->dropped(), 9U);
    const pb::ShardCopies taken = plan_copies({}, group, {"b", 5, false, true}).value();
    EXPECT_FALSE(plan_copies(taken, group, {"a", 9, true}));
    pb::Group stale = shard_on_a_and_b(pb::GroupReplica::STAYS);
    stale.set_epoch(6);
    EXPECT_FALSE(plan_copies(taken, stale, {"a", 9, true}));
    EXPECT_EQ(plan_copies(taken, group, {"b", 5})->dropped(), 5U);
}

TEST(ShardSurvivor, a_replica_with_segments_comes_before_one_with_a_longer_log) {
    pb::RaftStatus status;
    for (const char* node : {"a", "b", "c", "d", "witness"}) status.mutable_configuration()->add_voters(node);
    std::map<std::string, pb::RaftStatus> answers{{"a", status}, {"b", status}};
    answers["a"].set_commit_index(5);
    const pb::Group group = shard_on_a_and_b(pb::GroupReplica::STAYS);
    pb::Status why;
    EXPECT_EQ(choose_survivor(group, answers, &why), "a");
    EXPECT_EQ(choose_survivor(group, answers, &why, {"b"}), "b");
}

}  // namespace
}  // namespace sandstore
