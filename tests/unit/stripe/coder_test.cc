// What the Coder asks of whom, and in which order.
#include "actors/stripe/coder.h"

#include <gtest/gtest.h>

#include <optional>

#include "actors/chunk/chunk_key.h"
#include "actors/stripe/coding_backlog.h"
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
    void answer_watches(const pb::Changes& changes = {}) {
        while (kit.has(Body::kQuery)) {
            const Message query = kit.take(Body::kQuery);
            ASSERT_TRUE(query->query().has_watch_changes());
            pb::QueryResult result;
            (*result.mutable_changes() = changes).set_index(9);
            kit.answer(query, message_of(std::move(result)));
        }
    }
    // Returns the query for the round's first page, if it has one.
    std::optional<Message> begin_round(uint64_t after_us = kIntervalUs, const pb::Changes& changes = {}) {
        kit.advance(after_us);
        answer_watches(changes);
        kit.answer(kit.take(Body::kReadIndex), message_of(pb::ReadIndexReply()));
        pb::QueryResult settings;
        settings.set_fingerprint(fingerprint);
        kit.answer(kit.take(Body::kQuery), message_of(std::move(settings)));
        if (!kit.has(Body::kQuery)) return std::nullopt;
        Message query = kit.take(Body::kQuery);
        if (!query->query().has_watch_changes()) return query;
        pb::QueryResult result;
        result.mutable_changes()->set_index(9);
        kit.answer(query, message_of(std::move(result)));
        return kit.take(Body::kQuery);
    }
    // Runs a round that finds nothing. Returns "walk", the inodes that were asked for, or "".
    std::string empty_round(const pb::Changes& changes = {}) {
        const std::optional<Message> query = begin_round(kIntervalUs, changes);
        if (!query) return "";
        kit.answer(*query, message_of(pb::QueryResult()));
        kit.advance(Coder::kPagePauseUs);
        std::string text;
        for (const uint64_t inode : (*query)->query().ranges_to_code().inodes()) str_append(&text, inode, " ");
        return text.empty() ? "walk" : text;
    }
    // A round begins, and finds these files, each with 100 bytes in two chunks.
    void find(const std::vector<uint64_t>& inodes) {
        const Message query = begin_round().value();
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
    uint64_t fingerprint = 1;  // Of the settings.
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
    kit.advance(Coder::kPagePauseUs);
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

TEST_F(CoderTest, a_change_costs_one_look_at_its_file_once_that_is_old_enough) {
    lead();
    EXPECT_EQ(empty_round(), "walk");
    pb::Changes changes;
    for (const uint64_t inode : {8, 5, 6}) changes.add_changes()->set_inode(inode);
    std::string asked = empty_round(changes);
    for (int round = 0; round < 5; ++round) asked += empty_round();
    EXPECT_EQ(asked, "");
    for (int round = 0; round < 20; ++round) asked += empty_round();
    EXPECT_EQ(asked, "5 6 8 ");
}

TEST_F(CoderTest, a_changed_setting_lost_changes_and_an_election_each_start_one_walk) {
    lead();
    EXPECT_EQ(empty_round(), "walk");
    EXPECT_EQ(empty_round(), "");
    ++fingerprint;
    EXPECT_EQ(empty_round(), "walk");
    EXPECT_EQ(empty_round(), "");
    pb::Changes changes;
    changes.set_lost(true);
    EXPECT_EQ(empty_round(changes), "walk");
    EXPECT_EQ(empty_round(), "");
    lead(false);
    lead();
    EXPECT_EQ(empty_round(), "walk");
    EXPECT_EQ(empty_round(), "");
}

TEST_F(CoderTest, without_coded_directories_no_changes_are_followed) {
    fingerprint = 0;
    lead();
    EXPECT_EQ(empty_round(), "");
    kit.advance(kIntervalUs - 1);
    kit.expect_nothing();
}

TEST_F(CoderTest, a_file_that_could_not_be_coded_is_tried_again_without_a_walk) {
    lead();
    find({5});
    give_places();
    kit.fail(kit.take(Body::kStripeWrite), pb::STATUS_UNAVAILABLE);
    kit.advance(Coder::kPagePauseUs);
    EXPECT_EQ(empty_round(), "5 ");
    EXPECT_EQ(empty_round(), "");
}

// Takes all pages that are due, which hold nothing. Returns how many files were asked for, and -1 for a walk.
int64_t drain(CodingBacklog& backlog, const CodingBacklog::Times& times) {
    int64_t files = 0;
    backlog.begin_round(times);
    while (const std::optional<pb::RangesToCode> query = backlog.next_page()) {
        files += query->inodes().empty() ? -1 : query->inodes_size();
        backlog.finish_page(*query, {}, times);
    }
    return files;
}

TEST(CodingBacklog, new_files_always_fit_and_scattered_ones_beyond_the_bound_are_left_to_a_walk) {
    constexpr uint64_t kAfterUs = 60'000'000;
    constexpr int64_t kFiles = CodingBacklog::kIntervalsMax + 1;
    for (const uint64_t distance : {1, 2}) {
        CodingBacklog backlog;
        EXPECT_EQ(drain(backlog, {1, 1, kAfterUs}), -1);
        pb::Changes changes;
        for (uint64_t i = 1; i <= kFiles; ++i) changes.add_changes()->set_inode(i * distance);
        backlog.note_changes(changes, {2, 2, kAfterUs});
        EXPECT_EQ(drain(backlog, {kAfterUs, kAfterUs, kAfterUs}), 0);
        EXPECT_EQ(drain(backlog, {2 * kAfterUs, 2 * kAfterUs, kAfterUs}), distance == 1 ? kFiles : -1);
        EXPECT_EQ(drain(backlog, {4 * kAfterUs, 4 * kAfterUs, kAfterUs}), 0);
        EXPECT_EQ(drain(backlog, {2 * CodingBacklog::kRestMaxUs, 5 * kAfterUs, kAfterUs}), -1) << "the safety net";
    }
}

TEST(CodingBacklog, a_resumed_walk_is_followed_by_a_whole_one) {
    CodingBacklog backlog;
    pb::FileCursor middle;
    middle.set_directory(7);
    backlog.resume_walk(middle, 1);
    EXPECT_EQ(drain(backlog, {1, 1, 0}), -1);
    backlog.begin_round({2, 2, 0});
    EXPECT_EQ(backlog.next_page().value().from().directory(), 0u);
}

TEST_F(CoderTest, a_new_leader_continues_a_long_walk) {
    pb::ConfigurationChanged members;
    members.mutable_configuration()->set_feature_level(feature::kLeaderNotes);
    kit.deliver(message_of(members), {pb::ACTOR_RAFT});
    uint64_t directory = 0;
    for (const bool has_more : {true, true, false}) {
        lead();
        const Message query = begin_round(Coder::kFirstRoundUs).value();
        EXPECT_EQ(query->query().ranges_to_code().from().directory(), directory);
        kit.advance(Coder::kRecordEveryUs);
        answer_watches();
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
