// What the Coder asks of whom, and in which order.
#include "actors/stripe/coder.h"

#include <gtest/gtest.h>

#include "actors/chunk/chunk_key.h"
#include "runtime/features/membership.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "tests/kit/step_kit.h"

namespace sandstore {
namespace {

using Body = pb::Envelope;
constexpr uint64_t kIntervalUs = 10'000'000;

class CoderTest : public testing::Test {
 protected:
    CoderTest() {
        pb::StartCoder start;
        start.set_node_id("node-1");
        start.set_interval_ms(kIntervalUs / 1000);
        start.set_after_us(60'000'000);
        start.set_chunk_bytes_max(8 << 20);
        kit.deliver(message_of(start), {pb::ACTOR_BOOTSTRAP});
    }
    void lead(bool leads = true) {
        pb::RoleChanged role;
        role.set_role(leads ? pb::RoleChanged::LEADER : pb::RoleChanged::FOLLOWER);
        kit.deliver(message_of(role), {pb::ACTOR_RAFT});
    }
    // A round begins, and finds these files, each with 100 bytes in two chunks.
    void find(const std::vector<uint64_t>& inodes) {
        kit.advance(kIntervalUs);
        kit.answer(kit.take(Body::kReadIndex), message_of(pb::ReadIndexReply()));
        const Message query = kit.take(Body::kQuery);
        EXPECT_EQ(query->query().ranges_to_code().changed_before_us(), kit.wall_us() - 60'000'000);
        pb::QueryResult result;
        for (const uint64_t inode : inodes) {
            pb::RangeToCode& range = *result.add_ranges();
            range.set_inode(inode);
            range.set_digest(inode + 1);
            range.mutable_coding()->set_data(2);
            range.mutable_coding()->set_parity(1);
            for (const uint64_t offset : {0, 60}) {
                pb::Extent& extent = *range.add_extents();
                extent.set_offset(offset);
                extent.set_length(offset == 0 ? 60 : 40);
                *extent.mutable_chunk()->mutable_id() = id_of({1, inode * 2 + offset / 60});
                extent.mutable_chunk()->add_replicas("node-2");
            }
        }
        kit.answer(query, message_of(std::move(result)));
    }
    void give_places() {
        const Message allocate = kit.take(Body::kAllocateChunks);
        EXPECT_EQ(allocate->allocate_chunks().count(), 3u);
        EXPECT_EQ(allocate->allocate_chunks().chunk_bytes(), 50u);
        pb::AllocateChunksReply reply;
        for (uint64_t i = 0; i < 3; ++i) {
            pb::ChunkPlace& place = *reply.add_places();
            *place.mutable_id() = id_of({2, next_part++});
            place.add_replicas(str_cat("node-", i + 1));
            place.set_allocated_at_us(7);
        }
        kit.answer(allocate, message_of(std::move(reply)));
    }

    StepKit kit{std::make_unique<Coder>(), {pb::ACTOR_CODER}};
    uint64_t next_part = 100;
};

TEST_F(CoderTest, the_parts_are_written_before_they_take_the_place_of_the_copies) {
    lead();
    find({5});
    give_places();
    const Message write = kit.take_to(Body::kStripeWrite, "node-2");
    EXPECT_EQ(write->stripe_write().sources_size(), 2);
    EXPECT_EQ(write->stripe_write().parts_size(), 3);
    EXPECT_FALSE(kit.has(Body::kPropose));
    kit.answer(write, message_of(pb::StatusReply()));
    const Message propose = kit.take(Body::kPropose);
    pb::Command command;
    ASSERT_TRUE(command.ParseFromString(propose.payload.to_string()));
    const pb::CodeRange& code = command.mutation().code_range();
    EXPECT_EQ(code.inode(), 5u);
    EXPECT_EQ(code.length(), 100u);
    EXPECT_EQ(code.digest(), 6u);
    EXPECT_EQ(code.part_bytes(), 50u);
    EXPECT_EQ(code.parts_size(), 3);
    kit.answer(propose, message_of(pb::ProposeReply()));
    kit.expect_nothing();
    kit.advance(kIntervalUs);
    EXPECT_TRUE(kit.has(Body::kReadIndex)) << "the next round";
}

TEST_F(CoderTest, what_could_not_be_written_changes_nothing_and_the_rest_goes_on) {
    lead();
    find({5, 6, 7, 8, 9, 10});
    EXPECT_EQ(kit.count(Body::kAllocateChunks), Coder::kAtOnce);
    give_places();
    kit.fail(kit.take(Body::kStripeWrite), pb::STATUS_UNAVAILABLE);
    EXPECT_FALSE(kit.has(Body::kPropose));
    EXPECT_EQ(kit.count(Body::kAllocateChunks), Coder::kAtOnce) << "the next one";
}

TEST_F(CoderTest, parts_that_were_placed_before_a_node_went_are_counted_anew) {
    lead();
    find({5});
    give_places();
    kit.deliver(message_of(pb::PeerDown()), {pb::PORT_TRANSPORT});
    kit.answer(kit.take(Body::kStripeWrite), message_of(pb::StatusReply()));
    kit.answer(kit.take(Body::kPropose), message_of(pb::ProposeReply()));
    EXPECT_EQ(kit.take(Body::kEarlierChunks)->to_actor(), pb::ACTOR_MOVER);
}

TEST_F(CoderTest, what_there_are_too_few_nodes_for_does_not_hold_up_the_rest) {
    lead();
    find({5, 6});
    pb::AllocateChunksReply refused;
    *refused.mutable_status() = make_status(pb::STATUS_UNAVAILABLE, "too few");
    kit.answer(kit.take(Body::kAllocateChunks), message_of(refused));
    EXPECT_TRUE(kit.logged("Erasure coding is paused"));
    give_places();  // For the other one.
    kit.answer(kit.take(Body::kStripeWrite), message_of(pb::StatusReply()));
    EXPECT_TRUE(kit.has(Body::kPropose));
}

TEST_F(CoderTest, only_the_leader_works) {
    kit.advance(10 * kIntervalUs);
    kit.expect_nothing();
    lead();
    find({5});
    lead(false);
    give_places();
    kit.expect_nothing();
    kit.advance(10 * kIntervalUs);
    kit.expect_nothing();
}

TEST_F(CoderTest, an_empty_walk_is_repeated_only_when_files_change_or_come_of_age) {
    constexpr int kPages = 3;
    uint64_t pause_us = Coder::kFirstRoundUs;
    // Runs one round over files with nothing to code; returns how many pages the Coder read.
    const auto pages_read = [&](uint64_t fingerprint, uint64_t change_time_us) {
        kit.advance(std::exchange(pause_us, kIntervalUs));
        kit.answer(kit.take(Body::kReadIndex), message_of(pb::ReadIndexReply()));
        int pages = 0;
        for (; kit.has(Body::kQuery); kit.advance(Coder::kPagePauseUs)) {
            const Message query = kit.take(Body::kQuery);
            pb::QueryResult result;
            result.set_fingerprint(fingerprint);
            result.set_more(++pages < kPages);
            const bool is_young = change_time_us >= query->query().ranges_to_code().changed_before_us();
            if (!result.more() && is_young) result.set_next_change_time_us(change_time_us);
            kit.answer(query, message_of(std::move(result)));
        }
        return pages;
    };
    lead();
    EXPECT_EQ(pages_read(1, 0), kPages);
    EXPECT_EQ(pages_read(1, 0), 1);
    const uint64_t changed_us = kit.wall_us() - 25'000'000;  // Old enough in 35 s.
    EXPECT_EQ(pages_read(2, changed_us), kPages);
    EXPECT_EQ(pages_read(2, changed_us), 1);
    EXPECT_EQ(pages_read(2, changed_us), 1);
    EXPECT_EQ(pages_read(2, changed_us), kPages);
    EXPECT_EQ(pages_read(2, changed_us), 1);
}

TEST_F(CoderTest, a_new_leader_continues_a_long_walk) {
    pb::ConfigurationChanged members;
    members.mutable_configuration()->set_feature_level(feature::kLeaderNotes);
    kit.deliver(message_of(members), {pb::ACTOR_RAFT});
    uint64_t directory = 0;
    for (const bool has_more : {true, true, false}) {
        lead();
        kit.advance(Coder::kFirstRoundUs);
        kit.answer(kit.take(Body::kReadIndex), message_of(pb::ReadIndexReply()));
        const Message query = kit.take(Body::kQuery);
        EXPECT_EQ(query->query().ranges_to_code().from().directory(), directory);
        kit.advance(Coder::kRecordEveryUs);
        pb::QueryResult page;
        page.set_more(has_more);
        page.mutable_next()->set_directory(++directory);
        kit.answer(query, message_of(page));
        const pb::LeaderNotes notes = kit.take(Body::kMutation)->mutation().leader_notes();
        EXPECT_EQ(notes.coding().directory(), has_more ? directory : 0);
        lead(false);
        kit.deliver(message_of(notes), {pb::ACTOR_STATE_MACHINE});
    }
}

}  // namespace
}  // namespace sandstore
