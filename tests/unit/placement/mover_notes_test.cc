// What a Mover records for the next leader, and what it does with the notes of the previous one.
#include "runtime/features/membership.h"
#include "tests/unit/placement/mover_fixture.h"

namespace sandstore {
namespace {

class MoverNotesTest : public MoverTest {
 protected:
    MoverNotesTest() {
        feature_level = feature::kLeaderNotes;
        configure({"node-1", "node-2", "node-3", "node-4"});
        peer_up("node-4");
        add_chunk(1, {"node-1", "node-2", "node-3"});
    }
    void add_chunk(uint64_t number, const Names& nodes) {
        place(number, nodes);
        for (const std::string& node : nodes) held[node].insert(number);
    }
    void apply_notes(const Message& request) {
        const pb::LeaderNotes& change = request->mutation().leader_notes();
        if (change.has_down()) notes.clear_down();
        if (change.has_without_disk()) notes.clear_without_disk();
        if (change.has_repair()) notes.clear_repair();
        notes.MergeFrom(change);
        ++writes;
        kit.deliver(message_of(notes), {pb::ACTOR_STATE_MACHINE});
        kit.answer(request, message_of(pb::MutationResult()));
    }
    // One term, in which a page takes a second.
    void lead_for(int seconds) {
        lead();
        for (int second = 0; second < seconds; ++second) {
            kit.advance(1'000'000);
            while (auto write = kit.try_take(Body::kMutation)) apply_notes(*write);
            while (auto read = kit.try_take(Body::kReadIndex)) kit.answer(*read, message_of(pb::ReadIndexReply()));
            if (auto query = kit.try_take(Body::kQuery))
                kit.answer(*query, message_of(page((*query)->query().chunks_of_node().after().number())));
            while (auto list = kit.try_take(Body::kChunkList)) answer_list(*list);
            while (kit.has(Body::kChunkFetch) || kit.has(Body::kPropose)) {
                while (auto fetch = kit.try_take(Body::kChunkFetch)) answer_fetch(*fetch);
                while (auto move = kit.try_take(Body::kPropose)) answer_move(*move);
            }
            while (auto report = kit.try_take(Body::kCopiesReport)) {
                const pb::CopiesReport& told = (*report)->copies_report();
                EXPECT_EQ(told.chunks(), told.rounds() == 0 ? 0 : places.size()) << "a partial count was published";
            }
        }
        lead(false);
        kit.drop_effects();
    }
    void expect_repair_after_the_delay() {
        for (int term = 0; term < 19; ++term) lead_for(30);
        EXPECT_EQ(fetches, Names());
        for (int term = 0; term < 20; ++term) lead_for(30);
        EXPECT_EQ(fetches, Names{"node-4 1"});
        EXPECT_LE(writes, Outages::kRecordsPerDelay + 1);
    }

    pb::LeaderNotes notes;
    uint64_t writes = 0;
};

TEST_F(MoverNotesTest, elections_do_not_postpone_the_repair_of_a_dead_node) {
    peer_down("node-3");
    expect_repair_after_the_delay();
}

TEST_F(MoverNotesTest, elections_do_not_postpone_the_repair_of_a_failed_disk) {
    pb::ChunkStats stats;
    stats.set_node_id("node-3");
    stats.set_problem("I/O error");
    kit.deliver(message_of(stats), Address("node-3", pb::ACTOR_CHUNKS));
    expect_repair_after_the_delay();
}

TEST_F(MoverNotesTest, a_node_that_returned_between_two_leaders_gets_the_whole_delay_again) {
    peer_down("node-3");
    lead_for(500);
    peer_up("node-3");
    peer_down("node-3");
    lead_for(500);
    EXPECT_EQ(fetches, Names());
    EXPECT_EQ(notes.down().nodes_size(), 1);
    peer_up("node-3");
    lead_for(5);
    EXPECT_EQ(notes.down().nodes_size(), 0);
}

TEST_F(MoverNotesTest, neither_a_wrong_clock_nor_a_followers_own_view_shortens_the_delay) {
    peer_down("node-3");
    kit.advance(2 * kDelayUs);
    pb::LeaderNotes::Outage& outage = *notes.mutable_down()->add_nodes();
    outage.set_node_id("node-3");
    outage.set_since_us(1);
    outage.set_lasted_us(kDelayUs / 2);
    kit.deliver(message_of(notes), {pb::ACTOR_STATE_MACHINE});
    lead_for(290);
    EXPECT_EQ(fetches, Names());
    lead_for(30);
    EXPECT_EQ(fetches, Names{"node-4 1"});
}

TEST_F(MoverNotesTest, a_drain_advances_although_no_term_is_long_enough_for_a_count) {
    page_chunks = 1;
    for (uint64_t number = 2; number <= 40; ++number) add_chunk(number, {"node-1", "node-2", "node-3"});
    configure({"node-1", "node-2", "node-3", "node-4"}, {"node-3"});
    for (int term = 0; term < 30; ++term) lead_for(10);
    EXPECT_EQ(held["node-4"].size(), 40U);
    lead_for(200);
    EXPECT_EQ(notes.repair().ByteSizeLong(), 0U);
}

TEST_F(MoverNotesTest, nothing_is_written_without_a_fault_or_below_the_feature_level) {
    page_chunks = 1;
    for (uint64_t number = 2; number <= 40; ++number) add_chunk(number, {"node-1", "node-2", "node-3"});
    lead_for(100);
    --feature_level;
    configure({"node-1", "node-2", "node-3", "node-4"});
    peer_down("node-3");
    lead_for(100);
    EXPECT_EQ(writes, 0U);
}

}  // namespace
}  // namespace sandstore
