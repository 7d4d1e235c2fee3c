// The decisions of a key rotation that the root log records.
#include "runtime/rotation_record.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "runtime/features/membership.h"

namespace sandstore {
namespace {

class RotationRecordTest : public testing::Test {
 protected:
    static constexpr uint64_t kHourUs = 3'600'000'000;

    RotationRecordTest() {
        members.set_feature_level(feature::kRotationRecord);
        for (const char* id : {"a", "b", "c"}) {
            members.add_voters(id);
            pb::NodeStatus* line = status.add_nodes();
            line->set_id(id);
            line->set_up(true);
            line->mutable_keys()->set_key_id("new");
            line->mutable_keys()->set_attempt(1);
        }
        set_all(pb::NodeKeyState::DISTRIBUTED);
        record.set_revision(1);
        record.set_stage(pb::KeyRotation::DISTRIBUTING);
        record.set_key_id("new");
        record.set_attempt(1);
        record.set_overlap_us(16 * kHourUs);
    }

    pb::NodeKeyState& keys(int node) { return *status.mutable_nodes(node)->mutable_keys(); }
    void set_all(pb::NodeKeyState::Stage stage) {
        for (int node = 0; node < status.nodes_size(); ++node) keys(node).set_stage(stage);
    }
    // Returns the stage after the leader's decision, which Raft must accept.
    pb::KeyRotation::Stage lead(std::optional<uint64_t> left_us = std::nullopt, uint64_t wall_us = 0) {
        if (const auto next = next_rotation_record(members, status, {keys(0), left_us, wall_us})) {
            EXPECT_EQ(problem_with_rotation_record(members, *next), "");
            record = *next;
        }
        return record.stage();
    }

    pb::RaftConfiguration members;
    pb::KeyRotation& record = *members.mutable_key_rotation();
    pb::ClusterStatus status;
};

TEST_F(RotationRecordTest, every_stage_waits_for_every_member) {
    keys(2).set_key_id("old");
    EXPECT_EQ(lead(), pb::KeyRotation::DISTRIBUTING);
    EXPECT_EQ(awaited_members(members, status), std::vector<std::string>{"c"});
    keys(2).set_key_id("new");
    record.set_awaits_clients(true);
    EXPECT_EQ(lead(), pb::KeyRotation::DISTRIBUTING);
    EXPECT_EQ(next_key_step(record, keys(0), std::nullopt), KeyStep::kNone);
    record.set_awaits_clients(false);
    EXPECT_EQ(lead(), pb::KeyRotation::SWITCHING);
    EXPECT_EQ(next_key_step(record, keys(0), std::nullopt), KeyStep::kSwitch);
    EXPECT_EQ(lead(), pb::KeyRotation::SWITCHING);
    set_all(pb::NodeKeyState::SWITCHED);
    EXPECT_EQ(lead(), pb::KeyRotation::OVERLAP);
    EXPECT_EQ(next_key_step(record, keys(0), 1), KeyStep::kNoteOverlap);
    EXPECT_EQ(lead(0), pb::KeyRotation::RETIRING);
    EXPECT_EQ(next_key_step(record, keys(0), std::nullopt), KeyStep::kRetire);
    set_all(pb::NodeKeyState::STABLE);
    keys(1).set_closing(true);
    EXPECT_EQ(lead(), pb::KeyRotation::RETIRING);
    keys(1).set_closing(false);
    status.mutable_nodes(2)->set_up(false);
    EXPECT_EQ(lead(), pb::KeyRotation::RETIRING);
    record.add_skipped("c");
    EXPECT_EQ(lead(), pb::KeyRotation::DONE);
    lead();
    EXPECT_EQ(record.skipped_size(), 1);
    status.mutable_nodes(2)->set_up(true);
    lead();
    EXPECT_EQ(record.skipped_size(), 0);
}

TEST_F(RotationRecordTest, no_wall_clock_ends_the_overlap_and_a_restart_loses_little) {
    set_all(pb::NodeKeyState::OVERLAP);
    begin_overlap(&record, 0);
    OverlapCountdown first;
    first.observe(record, 0);
    const uint64_t revision = record.revision();
    EXPECT_EQ(lead(first.left_us(kHourUs - 1), 1000 * kHourUs), pb::KeyRotation::OVERLAP);
    EXPECT_EQ(record.revision(), revision);
    EXPECT_EQ(lead(first.left_us(3 * kHourUs), 1000 * kHourUs), pb::KeyRotation::OVERLAP);
    first.observe(record, 4 * kHourUs);
    EXPECT_EQ(first.left_us(4 * kHourUs), 12 * kHourUs);

    OverlapCountdown restarted;
    restarted.observe(record, 5);
    EXPECT_EQ(restarted.left_us(5), 13 * kHourUs);
    EXPECT_EQ(next_key_step(record, keys(0), restarted.left_us(13 * kHourUs)), KeyStep::kNone);
    EXPECT_EQ(next_key_step(record, keys(0), restarted.left_us(14 * kHourUs)), KeyStep::kRetire);

    begin_overlap(&record, 0);  // An operator sets it again.
    first.observe(record, 4 * kHourUs);
    EXPECT_EQ(first.left_us(4 * kHourUs), 16 * kHourUs);
}

TEST_F(RotationRecordTest, a_member_that_returns_takes_the_steps_that_it_missed) {
    record.set_stage(pb::KeyRotation::DONE);
    EXPECT_EQ(next_key_step(record, keys(2), std::nullopt), KeyStep::kSwitch);
    keys(2).set_stage(pb::NodeKeyState::SWITCHED);
    EXPECT_EQ(next_key_step(record, keys(2), std::nullopt), KeyStep::kRetire);
    record.set_key_id("newer");
    record.set_attempt(2);
    EXPECT_EQ(next_key_step(record, keys(2), std::nullopt), KeyStep::kRetire);
    keys(2).set_attempt(3);  // Its log is behind its key file.
    EXPECT_EQ(next_key_step(record, keys(2), std::nullopt), KeyStep::kNone);
}

TEST_F(RotationRecordTest, raft_refuses_stale_and_backward_records_and_notes_removals) {
    record.set_stage(pb::KeyRotation::OVERLAP);
    record.add_skipped("c");
    pb::KeyRotation next = record;
    EXPECT_NE(problem_with_rotation_record(members, next), "");
    next.set_revision(2);
    EXPECT_EQ(problem_with_rotation_record(members, next), "");
    next.set_stage(pb::KeyRotation::SWITCHING);
    EXPECT_NE(problem_with_rotation_record(members, next), "");
    next.set_stage(pb::KeyRotation::DONE);
    members.set_feature_level(feature::kRotationRecord - 1);
    EXPECT_NE(problem_with_rotation_record(members, next), "");

    pb::RaftConfiguration after;
    after.add_voters("a");
    *after.mutable_old_voters() = members.voters();
    keep_rotation_record(members, &after);
    EXPECT_EQ(after.key_rotation().removed_size(), 2);
    EXPECT_EQ(after.key_rotation().skipped_size(), 0);
    EXPECT_EQ(after.key_rotation().revision(), 2U);
}

}  // namespace
}  // namespace sandstore
