// The leader's rounds: who holds what, copies that are made, places that change, and what is told of it.
#include "mover_fixture.h"

namespace sandstore {
namespace {

TEST_F(MoverTest, a_count_that_misses_chunks_placed_before_it_is_not_the_last_word) {
    lead();
    place(1, {"node-1", "node-2", "node-3"});
    for (const char* node : {"node-1", "node-2", "node-3"}) hold(node, {1});
    ASSERT_EQ(round().chunks(), 1u);
    place(2, {"node-1", "node-2", "node-3"});
    hold("node-1", {1, 2});  // Its other copies were lost before it came into use.
    kit.deliver(message_of(pb::EarlierChunks()), {pb::ACTOR_FILES});
    EXPECT_FALSE(kit.take(Body::kCopiesReport)->copies_report().current());
    kit.advance(Mover::kSoonUs);
    kit.deliver(message_of(pb::EarlierChunks()), {pb::ACTOR_FILES});  // While it is being counted.
    const uint64_t began_us = kit.now_us();
    EXPECT_EQ(round().chunks(), 2u);
    EXPECT_EQ(fetches, (Names{"node-2 2", "node-3 2"})) << "what was under way went on";
    EXPECT_LT(kit.now_us() - began_us, kIntervalUs);
}

TEST_F(MoverTest, only_the_leader_works) {
    kit.drop_effects();
    kit.advance(10 * kIntervalUs);
    kit.expect_nothing();
    lead();
    EXPECT_EQ(round().rounds(), 1u);
    lead(false);
    EXPECT_EQ(kit.take(Body::kCopiesReport)->copies_report().rounds(), 0u) << "what it counted is not known any more";
    kit.advance(10 * kIntervalUs);
    kit.expect_nothing();
}

TEST_F(MoverTest, counts_what_the_nodes_hold) {
    place(1, {"node-1", "node-2", "node-3"});
    place(2, {"node-1", "node-2", "node-3"});
    for (const char* node : {"node-1", "node-2", "node-3"}) hold(node, {1, 2});
    lead();
    const pb::CopiesReport report = round();
    EXPECT_EQ(report.chunks(), 2u);
    EXPECT_EQ(report.copies(), 3u);
    EXPECT_EQ(report.fewer() + report.none(), 0u);
    EXPECT_EQ(count_of(report, "node-2").places(), 2u);
    EXPECT_TRUE(count_of(report, "node-2").counted());
    EXPECT_EQ(count_of(report, "node-2").last(), 0u);
    EXPECT_TRUE(fetches.empty());
}

TEST_F(MoverTest, a_copy_is_made_of_a_chunk_that_more_nodes_hold_than_a_place_can_name) {
    Names members{"node-1"};
    for (int i = 2; i <= 9; ++i) {
        members.push_back(str_cat("node-", i));
        peer_up(members.back());
        hold(members.back(), {1});
    }
    configure(members);
    place(1, {"node-1", "node-2", "node-3"});
    lead();
    EXPECT_EQ(round().fewer(), 0u);
    EXPECT_EQ(fetches, Names{"node-1 1"});
}

TEST_F(MoverTest, a_missing_copy_is_made_and_counts_from_then_on) {
    place(1, {"node-1", "node-2", "node-3"});
    hold("node-2", {1});
    lead();
    const pb::CopiesReport report = round();
    EXPECT_EQ(fetches, (Names{"node-1 1", "node-3 1"}));
    EXPECT_EQ(report.fewer(), 0u);
    EXPECT_EQ(count_of(report, "node-2").last(), 0u);
}

TEST_F(MoverTest, the_last_copy_and_the_lost_ones_are_told) {
    place(1, {"node-1", "node-2", "node-3"});
    place(2, {"node-1", "node-2", "node-3"});
    hold("node-2", {1});
    peer_down("node-1");  // Of itself: not believed.
    peer_down("node-3");
    lead();
    begin_count();
    answer_list(kit.take_to(Body::kChunkList, ""));
    answer_list(kit.take_to(Body::kChunkList, "node-2"));
    kit.fail(kit.take(Body::kChunkFetch), pb::STATUS_ENOSPC, "its disk is full");
    pb::CopiesReport report;
    while (auto told = kit.try_take(Body::kCopiesReport)) report = (*told)->copies_report();
    EXPECT_EQ(report.none(), 1u);
    EXPECT_EQ(report.fewer(), 2u);
    EXPECT_EQ(report.problem(), "node-1: its disk is full");
    EXPECT_EQ(count_of(report, "node-2").last(), 1u);
    EXPECT_FALSE(count_of(report, "node-3").counted());
}

TEST_F(MoverTest, who_leaves_is_emptied) {
    place(1, {"node-1", "node-2", "node-3"});
    for (const char* node : {"node-1", "node-2", "node-3"}) hold(node, {1});
    peer_up("node-4");
    configure({"node-1", "node-2", "node-3", "node-4"}, {"node-2"});
    lead();
    const pb::CopiesReport report = round();
    EXPECT_EQ(fetches, Names{"node-4 1"});
    EXPECT_EQ(places.at(1), (Names{"node-1", "node-3", "node-4"}));
    EXPECT_EQ(count_of(report, "node-2").places(), 0u);
    EXPECT_EQ(report.configuration_index(), configuration_index);
}

TEST_F(MoverTest, a_node_with_a_copy_and_no_place_is_told_before_its_copy_counts) {
    place(1, {"node-1", "node-2", "node-4"});
    for (const char* node : {"node-1", "node-2", "node-3", "node-4"}) hold(node, {1});
    peer_up("node-4");
    configure({"node-1", "node-2", "node-3", "node-4"}, {"node-4"});
    lead();
    begin_count();
    while (auto list = kit.try_take(Body::kChunkList)) answer_list(*list);
    EXPECT_FALSE(kit.has(Body::kPropose));
    kit.fail(kit.take_to(Body::kChunkFetch, "node-3"), pb::STATUS_UNAVAILABLE);
    EXPECT_FALSE(kit.has(Body::kPropose)) << "it may be deleting its copy";
    round();
    round();
    EXPECT_EQ(fetches, Names{"node-3 1"});
    EXPECT_EQ(places.at(1), (Names{"node-1", "node-2", "node-3"}));
}

TEST_F(MoverTest, how_much_is_left_on_who_leaves_is_a_metric) {
    const Names members{"node-1", "node-2", "node-3", "node-4"};
    place(1, {"node-1", "node-2", "node-3"});
    for (const char* node : {"node-1", "node-2", "node-3"}) hold(node, {1});
    peer_up("node-4");
    configure(members);
    lead();
    const auto left = [&] { return kit.metrics().gauge("sandstore_drain_left_chunks", "").value(); };
    EXPECT_NE(left(), 0) << "a new leader has not counted yet";
    round();
    EXPECT_EQ(left(), 0);
    configure(members, {"node-2"});
    EXPECT_EQ(left(), 1);
    round();
    EXPECT_EQ(left(), 0);
}

TEST_F(MoverTest, who_had_a_copy_without_a_place_is_told_to_keep_it_before_another_one_goes) {
    own_numbers = {{1, 1}, {2, 1}};
    place(1, {"node-1"});
    place(2, {"node-1"});
    hold("node-1", {1});
    hold("node-2", {1, 2});  // It may be about to delete them, as no place is there.
    configure({"node-1", "node-2", "node-3"}, {"node-1"});
    lead();
    EXPECT_EQ(round().fewer(), 0u);
    EXPECT_EQ(places.at(1), Names{"node-2"});
    EXPECT_EQ(places.at(2), Names{"node-2"});
    EXPECT_EQ(fetches, (Names{"node-2 1", "node-2 2"}));
}

TEST_F(MoverTest, a_place_goes_only_after_the_copy_in_its_stead_is_durable) {
    place(1, {"node-1", "node-2", "node-3", "node-4"});
    for (const char* node : {"node-1", "node-2", "node-3"}) hold(node, {1});
    peer_up("node-4");
    configure({"node-1", "node-2", "node-3", "node-4"}, {"node-2"});
    lead();
    begin_count();
    while (auto list = kit.try_take(Body::kChunkList)) answer_list(*list);
    EXPECT_FALSE(kit.has(Body::kPropose));
    kit.fail(kit.take_to(Body::kChunkFetch, "node-4"), pb::STATUS_EIO);
    EXPECT_FALSE(kit.has(Body::kPropose)) << "node-2 keeps its place";
}

TEST_F(MoverTest, a_node_away_for_longer_than_the_delay_gets_its_copies_made_elsewhere) {
    place(1, {"node-1", "node-2", "node-3"});
    for (const char* node : {"node-1", "node-2", "node-3"}) hold(node, {1});
    peer_up("node-4");
    configure({"node-1", "node-2", "node-3", "node-4"});
    lead();
    round();
    peer_down("node-3");
    EXPECT_EQ(round().fewer(), 0u) << "it may be back in a moment";
    const uint64_t down_at_us = kit.now_us();
    while (kit.now_us() < down_at_us + kDelayUs - 2 * kIntervalUs) round();
    EXPECT_EQ(places.at(1), (Names{"node-1", "node-2", "node-3"}));
    while (kit.now_us() < down_at_us + kDelayUs + 2 * kIntervalUs) round();
    EXPECT_EQ(places.at(1), (Names{"node-1", "node-2", "node-4"}));
    EXPECT_EQ(fetches, Names{"node-4 1"});
}

TEST_F(MoverTest, replicas_on_a_last_disk_that_stays_broken_do_not_count_and_are_rebuilt) {
    place(1, {"node-1", "node-2", "node-3"});
    for (const char* node : {"node-1", "node-2", "node-3"}) hold(node, {1});
    lead();
    const auto after = [&](uint64_t duration_us, const char* problem) {
        pb::ChunkStats stats;
        stats.set_node_id("node-3");
        stats.set_problem(problem);
        kit.deliver(message_of(stats), Address("node-3", pb::ACTOR_CHUNKS));
        for (const uint64_t end_us = kit.now_us() + duration_us; kit.now_us() < end_us;) round();
        return round();
    };
    EXPECT_EQ(after(kDelayUs + 2 * kIntervalUs, "No such device").fewer(), 1u);
    EXPECT_EQ(places.at(1), (Names{"node-1", "node-2", "node-3"})) << "no node can take over";
    EXPECT_EQ(after(0, "").fewer(), 0u);

    peer_up("node-4");
    configure({"node-1", "node-2", "node-3", "node-4"});
    after(0, "No such device");
    EXPECT_EQ(fetches, Names{}) << "the delay begins again";
    EXPECT_EQ(after(kDelayUs + 2 * kIntervalUs, "No such device").fewer(), 0u);
    EXPECT_EQ(places.at(1), (Names{"node-1", "node-2", "node-4"}));
}

TEST_F(MoverTest, a_chunk_gets_as_many_copies_as_it_says_more_or_fewer) {
    place(1, {"node-1", "node-2", "node-3"});
    place(2, {"node-1", "node-2", "node-3"});
    for (const char* node : {"node-1", "node-2", "node-3"}) hold(node, {1, 2});
    peer_up("node-4");
    configure({"node-1", "node-2", "node-3", "node-4"});
    own_numbers = {{1, 4}, {2, 1}};
    lead();
    round();
    EXPECT_EQ(places.at(1), (Names{"node-1", "node-2", "node-3", "node-4"}));
    ASSERT_EQ(places.at(2).size(), 1u);
    const pb::CopiesReport report = round();
    EXPECT_EQ(report.fewer(), 0u);
    EXPECT_EQ(count_of(report, places.at(2).front()).last(), 1u) << "though others have not deleted theirs yet";
    EXPECT_EQ(fetches, Names{"node-4 1"});
    own_numbers.clear();
    round();
    round();
    EXPECT_EQ(places.at(1).size(), 3u);
    EXPECT_EQ(places.at(2).size(), 3u) << "as all others again";
}

TEST_F(MoverTest, the_most_endangered_chunks_of_the_whole_namespace_come_first) {
    page_chunks = 2;
    for (uint64_t number = 1; number <= 6; ++number) place(number, {"node-1", "node-2", "node-3"});
    hold("node-1", {1, 2, 3, 4, 5, 6});
    hold("node-2", {1, 2, 3, 5, 6});
    hold("node-3", {2});
    lead();
    const pb::CopiesReport first = round();
    EXPECT_EQ(fetches, (Names{"node-2 4", "node-3 4"}));
    EXPECT_EQ(first.copies_to_make(), 4u);
    EXPECT_EQ(first.bytes_to_copy(), 4 * kChunkBytes);
    const uint64_t began_us = kit.now_us();
    const pb::CopiesReport second = round();
    EXPECT_LT(kit.now_us() - began_us, kIntervalUs) << "the others are not left waiting";
    EXPECT_EQ(fetches.size(), 6u);
    EXPECT_EQ(second.fewer() + second.copies_to_make(), 0u);
    EXPECT_EQ(second.copied_bytes(), 6 * kChunkBytes);
}

TEST_F(MoverTest, a_copy_that_no_node_is_left_for_is_not_among_those_to_be_made) {
    page_chunks = 2;
    for (uint64_t number = 1; number <= 6; ++number) place(number, {"node-1", "node-2", "node-3"});
    for (const char* node : {"node-1", "node-2", "node-3"}) hold(node, {1, 2, 3, 4, 5, 6});
    lead();
    round();
    peer_down("node-3");
    round();
    for (const uint64_t down_at_us = kit.now_us(); kit.now_us() < down_at_us + kDelayUs;) round();
    for (int i = 0; i < 4; ++i) {
        const pb::CopiesReport report = round();
        EXPECT_EQ(report.fewer(), 6u);
        EXPECT_EQ(report.copies_to_make(), 0u) << "round " << i;
    }
}

class SlowMoverTest : public MoverTest {
 protected:
    SlowMoverTest() : MoverTest(kChunkBytes) {}
};

TEST_F(SlowMoverTest, copies_are_made_no_faster_than_the_rate) {
    for (uint64_t number = 1; number <= 5; ++number) {
        place(number, {"node-1", "node-2"});
        held["node-1"].insert(number);
    }
    configure({"node-1", "node-2"});
    lead();
    const uint64_t began_us = kit.now_us();
    EXPECT_EQ(round().fewer(), 0u);
    EXPECT_EQ(fetches.size(), 5u);
    EXPECT_GE(kit.now_us() - began_us, 4'000'000 - CopyQueue::kAheadUs) << "one a second, the first at once";
}

TEST_F(MoverTest, a_job_moves_chunks_to_an_empty_node_and_ends_when_each_has_its_share) {
    for (uint64_t number = 1; number <= 40; ++number) {
        place(number, {"node-1", "node-2", "node-3"});
        for (const char* node : {"node-1", "node-2", "node-3"}) held[node].insert(number);
    }
    held["node-4"] = {};
    peer_up("node-4");
    configure({"node-1", "node-2", "node-3", "node-4"});
    tell_stats(10'000);
    lead();
    round();
    EXPECT_TRUE(fetches.empty()) << "nobody asked for it";
    start_job(17);
    for (int i = 0; i < 10 && job.id() != 0; ++i) round();
    EXPECT_EQ(job.id(), 0u) << "it ends by itself";
    std::map<std::string, int> counts;
    for (const auto& [number, replicas] : places) {
        EXPECT_EQ(replicas.size(), 3u);
        for (const std::string& node : replicas) ++counts[node];
    }
    for (const char* node : {"node-1", "node-2", "node-3", "node-4"}) EXPECT_NEAR(counts[node], 30, 3) << node;
    EXPECT_EQ(fetches.size(), static_cast<size_t>(counts["node-4"])) << "each was moved once";
    const size_t copied = fetches.size();
    round();
    EXPECT_EQ(fetches.size(), copied);
}

TEST_F(MoverTest, a_job_moves_nothing_to_a_node_that_has_no_room_for_it) {
    for (uint64_t number = 1; number <= 40; ++number) {
        place(number, {"node-1", "node-2", "node-3"});
        for (const char* node : {"node-1", "node-2", "node-3"}) held[node].insert(number);
    }
    peer_up("node-4");
    configure({"node-1", "node-2", "node-3", "node-4"});
    tell_stats(10'000);
    pb::ChunkStats stats;
    stats.set_node_id("node-4");
    stats.set_garbage_bytes(9'900);  // Of deleted chunks, not given back yet.
    stats.set_disk_total_bytes(10'000);
    stats.set_disk_free_bytes(100);
    kit.deliver(message_of(stats), Address("node-4", pb::ACTOR_CHUNKS));
    full = {"node-4"};
    start_job(17);
    lead();
    for (int i = 0; i < 5 && job.id() != 0; ++i) round();
    EXPECT_EQ(fetches, Names{}) << "it would be refused, again and again";
}

TEST_F(MoverTest, a_job_that_was_cancelled_moves_nothing_more) {
    place(1, {"node-1", "node-2", "node-3"});
    for (const char* node : {"node-1", "node-2", "node-3"}) hold(node, {1});
    held["node-4"] = {};
    peer_up("node-4");
    configure({"node-1", "node-2", "node-3", "node-4"});
    tell_stats(1000);
    start_job(17);
    lead();
    EXPECT_EQ(round().jobs(0).job().id(), 17u) << "counted, and planned";
    job.Clear();
    EXPECT_TRUE(round().jobs().empty());
    EXPECT_EQ(places.at(1), (Names{"node-1", "node-2", "node-3"}));
}

TEST_F(MoverTest, a_chunk_that_was_on_its_way_when_the_leader_changed_ends_with_its_number_of_copies) {
    place(1, {"node-1", "node-2", "node-3", "node-4"});
    for (const char* node : {"node-1", "node-2", "node-3"}) hold(node, {1});
    peer_up("node-4");
    configure({"node-1", "node-2", "node-3", "node-4"});
    lead();
    EXPECT_EQ(round().fewer(), 0u);
    EXPECT_EQ(places.at(1).size(), 3u);
}

TEST_F(MoverTest, a_long_count_is_followed_by_a_long_rest_unless_something_happens) {
    place(1, {"node-1", "node-2", "node-3"});
    for (const char* node : {"node-1", "node-2", "node-3"}) hold(node, {1});
    lead();
    begin_count();
    kit.advance(3 * kIntervalUs);  // So long it takes to list everything.
    while (auto list = kit.try_take(Body::kChunkList)) answer_list(*list);
    const auto looks = [&] {  // Whether the nodes are asked.
        kit.advance(kIntervalUs);
        kit.answer(kit.take(Body::kReadIndex), message_of(pb::ReadIndexReply()));
        kit.answer(kit.take(Body::kQuery), message_of(page()));
        return kit.has(Body::kChunkList);
    };
    EXPECT_FALSE(looks());
    EXPECT_FALSE(looks());
    start_job(17);
    EXPECT_TRUE(looks());
}

TEST_F(MoverTest, a_disk_that_a_node_lost_and_damage_that_it_found_end_the_rest) {
    place(1, {"node-1", "node-2", "node-3"});
    for (const char* node : {"node-1", "node-2", "node-3"}) hold(node, {1});
    pb::ChunkStats stats;
    stats.set_node_id("node-2");
    for (const char* directory : {"/disk1", "/disk2"}) stats.add_disks()->set_directory(directory);
    const auto tell = [&] { kit.deliver(message_of(stats), Address("node-2", pb::ACTOR_CHUNKS)); };
    tell();
    lead();
    const auto counts_for_long = [&] {
        begin_count();
        kit.advance(3 * kIntervalUs);
        while (auto list = kit.try_take(Body::kChunkList)) answer_list(*list);
        kit.drop_effects();
        tell();  // Nothing new.
        kit.advance(Mover::kEarlyRoundUs);
        EXPECT_FALSE(kit.has(Body::kReadIndex)) << "it rests";
    };
    counts_for_long();
    stats.mutable_scrub()->set_damaged(1);
    tell();
    EXPECT_FALSE(kit.take(Body::kCopiesReport)->copies_report().current());
    counts_for_long();
    stats.mutable_disks(1)->set_problem("Input/output error");
    hold("node-2", {});
    tell();
    EXPECT_FALSE(kit.take(Body::kCopiesReport)->copies_report().current());
    round();
    EXPECT_EQ(fetches, Names{"node-2 1"});
}

TEST_F(MoverTest, all_is_not_well_while_copies_are_made) {
    place(1, {"node-1", "node-2", "node-3"});
    for (const char* node : {"node-1", "node-2", "node-3"}) hold(node, {1});
    lead();
    ASSERT_EQ(round().fewer(), 0u);
    hold("node-3", {});
    peer_up("node-3");  // Back, with an empty disk.
    begin_count();
    while (auto list = kit.try_take(Body::kChunkList)) answer_list(*list);
    ASSERT_TRUE(kit.has(Body::kChunkFetch));
    pb::CopiesReport report;
    while (auto told = kit.try_take(Body::kCopiesReport)) report = (*told)->copies_report();
    EXPECT_EQ(report.fewer(), 1u);
    EXPECT_EQ(report.copies_to_make(), 1u);
    EXPECT_EQ(report.bytes_to_copy(), kChunkBytes);
}

TEST_F(MoverTest, a_configuration_with_the_same_nodes_keeps_the_count) {
    lead();
    round();
    configure({"node-1", "node-2", "node-3"});  // As when a start is recorded.
    const pb::CopiesReport report = kit.take(Body::kCopiesReport)->copies_report();
    EXPECT_TRUE(report.current());
    EXPECT_EQ(report.configuration_index(), configuration_index);
}

TEST_F(MoverTest, a_change_among_the_nodes_begins_the_round_anew) {
    place(1, {"node-1", "node-2", "node-3"});
    lead();
    kit.advance(Mover::kEarlyRoundUs);
    const Message read = kit.take(Body::kReadIndex);
    kit.drop_effects();
    peer_down("node-2");
    EXPECT_FALSE(kit.take(Body::kCopiesReport)->copies_report().current());
    kit.answer(read, message_of(pb::ReadIndexReply()));
    EXPECT_FALSE(kit.has(Body::kQuery)) << "the answer belongs to a round that is over";
    EXPECT_EQ(round().rounds(), 1u);
}

TEST_F(MoverTest, a_node_that_does_not_list_its_chunks_is_not_counted) {
    place(1, {"node-1", "node-2", "node-3"});
    hold("node-1", {1});
    hold("node-2", {1});
    lead();
    begin_count();
    kit.fail(kit.take_to(Body::kChunkList, "node-3"), pb::STATUS_DEADLINE_EXCEEDED);
    const pb::CopiesReport report = round();
    EXPECT_FALSE(count_of(report, "node-3").counted());
    EXPECT_TRUE(count_of(report, "node-2").counted());
    EXPECT_TRUE(fetches.empty());
}

// A namespace of several pages that has been counted once.
class SettledMoverTest : public MoverTest {
 protected:
    SettledMoverTest() {
        page_chunks = Mover::kPageChunks;
        for (uint64_t number = 1; number <= Mover::kPageChunks + 1; ++number) {
            place(number, {"node-1", "node-2", "node-3"});
            for (const char* node : {"node-1", "node-2", "node-3"}) held[node].insert(number);
        }
        for (const char* node : {"node-1", "node-2", "node-3"}) tell_version(node, 1);
        lead();
        EXPECT_GT(lists_within(kIntervalUs), 0u);
    }
    void tell_version(const std::string& node, uint64_t version, uint64_t losses = 0) {
        pb::ChunkStats stats;
        stats.set_node_id(node);
        stats.set_holdings_version(version);
        stats.set_losses(losses);
        kit.deliver(message_of(stats), Address(node == "node-1" ? "" : node, pb::ACTOR_CHUNKS));
    }
    // Answers everything for that long; returns how often a node was asked for its chunks.
    uint64_t lists_within(uint64_t duration_us) {
        uint64_t lists = 0;
        for (const uint64_t end_us = kit.now_us() + duration_us; kit.now_us() < end_us; kit.advance(Mover::kSoonUs)) {
            while (auto read = kit.try_take(Body::kReadIndex)) kit.answer(*read, message_of(pb::ReadIndexReply()));
            while (auto query = kit.try_take(Body::kQuery)) {
                pb::QueryResult result = page((*query)->query().chunks_of_node().after().number());
                result.set_fingerprint(fingerprint);
                kit.answer(*query, message_of(std::move(result)));
            }
            for (; kit.has(Body::kChunkList); ++lists) answer_list(kit.take(Body::kChunkList));
            while (auto fetch = kit.try_take(Body::kChunkFetch)) answer_fetch(*fetch);
            while (auto report = kit.try_take(Body::kCopiesReport)) last = (*report)->copies_report();
        }
        return lists;
    }

    uint64_t fingerprint = 1;
    pb::CopiesReport last;
};

TEST_F(SettledMoverTest, counts_again_only_after_a_change) {
    EXPECT_EQ(lists_within(5 * kIntervalUs), 0u);
    EXPECT_TRUE(last.current());
    ++fingerprint;
    EXPECT_GT(lists_within(2 * kIntervalUs), 0u);
    EXPECT_EQ(lists_within(3 * kIntervalUs), 0u);
    tell_version("node-3", 2);
    EXPECT_GT(lists_within(2 * kIntervalUs), 0u);
    tell_version("node-3", 0);
    lists_within(2 * kIntervalUs);
    EXPECT_GT(lists_within(2 * kIntervalUs), 0u) << "a node of an earlier release does not report changes";
}

TEST_F(SettledMoverTest, a_lost_replica_is_restored_without_waiting_for_the_next_round) {
    lists_within(2 * Mover::kEarlyRoundUs);
    held["node-2"].erase(Mover::kPageChunks + 1);
    tell_version("node-2", 2, 1);
    lists_within(4 * Mover::kEarlyRoundUs);
    EXPECT_EQ(fetches, Names{str_cat("node-2 ", Mover::kPageChunks + 1)});
}

TEST_F(SettledMoverTest, a_node_that_goes_or_returns_is_counted_once) {
    peer_down("node-3");
    EXPECT_GT(lists_within(2 * Mover::kEarlyRoundUs), 0u);
    EXPECT_EQ(lists_within(3 * kIntervalUs), 0u);
    kit.advance(kDelayUs);
    EXPECT_GT(lists_within(kIntervalUs), 0u);
    EXPECT_EQ(last.fewer(), places.size()) << "the node has been down for too long";
    EXPECT_EQ(lists_within(kIntervalUs), 0u);
    peer_up("node-3");
    EXPECT_GT(lists_within(2 * Mover::kEarlyRoundUs), 0u);
    EXPECT_EQ(last.fewer(), 0u);
}

}  // namespace
}  // namespace sandstore
