// What `sandstore repair status` says, from a status.
#include "apps/terminal/repair_view.h"

#include <gtest/gtest.h>

namespace sandstore {
namespace {

using Lines = std::vector<std::string>;

class RepairViewTest : public testing::Test {
 protected:
    RepairViewTest() {
        status.set_leader_id("node-1");
        pb::NodeStatus& leader = *status.add_nodes();
        leader.set_id("node-1");
        leader.set_up(true);
        leader.mutable_raft()->add_voters("node-1");
        leader.mutable_raft()->set_configuration_index(9);
        report().set_rounds(1);
        report().set_current(true);
        report().set_configuration_index(9);
    }
    pb::CopiesReport& report() { return *status.mutable_nodes(0)->mutable_copies_report(); }

    pb::ClusterStatus status;
};

TEST_F(RepairViewTest, nothing_is_said_when_nothing_is_to_be_done) {
    EXPECT_EQ(repair_lines(status), Lines{});
    EXPECT_EQ(drain_remark(status, "node-2"), "");
}

TEST_F(RepairViewTest, copies_that_are_made_with_the_time_that_is_left) {
    report().set_copies_to_make(3);
    report().set_bytes_to_copy(30 << 20);
    EXPECT_EQ(repair_lines(status), Lines{"replicas to create: 3 (30.0 MiB)"});
    report().set_copied_bytes_per_s(1 << 20);
    EXPECT_EQ(repair_lines(status), Lines{"replicas to create: 3 (30.0 MiB), at 1.0 MiB/s: about 31.0 s left"});
}

TEST_F(RepairViewTest, a_node_that_is_drained_and_what_is_left_on_it) {
    status.mutable_nodes(0)->mutable_raft()->mutable_configuration()->add_leaving("node-2");
    EXPECT_EQ(repair_lines(status), Lines{"node-2 is drained: no chunks remain"});
    pb::CopiesReport::Node& line = *report().add_nodes();
    line.set_node_id("node-2");
    line.set_places(1);
    EXPECT_EQ(drain_remark(status, "node-2"), "being drained: 1 chunk is still on it");
    report().set_configuration_index(8);
    EXPECT_EQ(drain_remark(status, "node-2"), "being drained") << "the count is from before";
}

TEST_F(RepairViewTest, a_job_and_what_went_wrong) {
    pb::JobProgress& job = *report().add_jobs();
    job.set_moved_bytes(1 << 20);
    job.set_left_bytes(2 << 20);
    report().set_problem("node-3: its disk is full");
    EXPECT_EQ(repair_lines(status),
              (Lines{"rebalancing: 1.0 MiB moved, 2.0 MiB left", "last error: node-3: its disk is full"}));
}

TEST_F(RepairViewTest, what_is_stored_is_verified_when_the_last_node_has_been_through_it) {
    EXPECT_EQ(store_line(status, 0), "");
    constexpr uint64_t kNowUs = 1'000'000'000'000;
    for (const uint64_t ended_us : {kNowUs - 60'000'000, kNowUs - 3'600'000'000}) {
        pb::ChunkStats& chunks = *status.add_nodes()->mutable_chunks();
        chunks.set_chunk_bytes(3 << 20);
        chunks.set_garbage_bytes(1 << 20);
        chunks.set_volumes(1);
        chunks.mutable_scrub()->set_ended_wall_us(ended_us);
    }
    EXPECT_EQ(store_line(status, kNowUs), "6.0 MiB in 2 volumes, 25 % garbage; verified 1h00m ago");
    pb::ScrubState& scrub = *status.mutable_nodes(2)->mutable_chunks()->mutable_scrub();
    scrub.set_ended_wall_us(0);
    scrub.set_checked_bytes(1);
    scrub.set_total_bytes(2);
    EXPECT_EQ(store_line(status, kNowUs), "6.0 MiB in 2 volumes, 25 % garbage; first scrub at 50 %");
    scrub.Clear();
    EXPECT_EQ(store_line(status, kNowUs), "6.0 MiB in 2 volumes, 25 % garbage; verified 1m00s ago") << "it has none";
    status.mutable_nodes(2)->mutable_chunks()->clear_scrub();
    status.mutable_nodes(1)->mutable_chunks()->clear_scrub();
    status.mutable_nodes(1)->mutable_chunks()->set_volumes(0);
    status.mutable_nodes(2)->mutable_chunks()->set_volumes(0);
    EXPECT_EQ(store_line(status, kNowUs), "6.0 MiB") << "a store in memory, without a scrub";
}

}  // namespace
}  // namespace sandstore
