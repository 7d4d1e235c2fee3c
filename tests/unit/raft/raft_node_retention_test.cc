// RaftNode: the log that the leader of a large state keeps for a peer that is down.
#include <string>

#include "tests/unit/raft/raft_node_fixture.h"

namespace sandstore {
namespace {

class LogRetentionTest : public RaftNodeTest {
 protected:
    static constexpr uint64_t kLargeStateBytes = uint64_t{2} << 30;  // It earns 32 MiB of log.

    // node-3 goes down after the first checkpoint.
    void lose_node_3() {
        lead();
        checkpoint_after(1'000);
        acknowledge("node-3", last_held = node().core()->last_index());
        pb::PeerDown down;
        down.set_node_id("node-3");
        kit.deliver(message_of(std::move(down)), pb::PORT_TRANSPORT);
        for (int i = 0; i < 4; ++i) checkpoint_after(1'000);
    }
    void checkpoint_after(size_t log_bytes) {
        commit(std::string(log_bytes, 'x'));
        pb::SnapshotTaken taken;
        taken.set_index(node().applied_index());
        kit.answer(kit.take(Body::kTakeSnapshot), message_of(std::move(taken)));
        const Message save = kit.take(Body::kSaveSnapshot);
        pb::SnapshotSaved saved;
        *saved.mutable_meta() = save->save_snapshot().meta();
        saved.mutable_meta()->mutable_checkpoint()->set_bytes(state_bytes);
        *saved.add_kept() = saved.meta();
        if (!node().snapshots().empty()) *saved.add_kept() = node().snapshots().front();
        kit.answer(save, message_of(std::move(saved)));
        kit.drop_effects();
    }
    bool keeps_log_for_node_3() { return node().core()->first_index() <= last_held + 1; }
    bool keeps_usual_log() { return node().core()->first_index() == node().snapshots().back().index() + 1; }

    uint64_t state_bytes = kLargeStateBytes;
    uint64_t last_held = 0;
};

TEST_F(LogRetentionTest, a_large_state_keeps_the_log_until_the_peer_has_caught_up) {
    lose_node_3();
    EXPECT_TRUE(keeps_log_for_node_3());
    acknowledge("node-3", node().core()->last_index());
    checkpoint_after(1'000);
    EXPECT_TRUE(keeps_usual_log());
}

TEST_F(LogRetentionTest, a_small_state_keeps_nothing) {
    state_bytes = kLargeStateBytes / 2;
    lose_node_3();
    EXPECT_TRUE(keeps_usual_log());
}

TEST_F(LogRetentionTest, a_new_leader_keeps_the_log_for_a_peer_that_it_has_never_heard) {
    pb::SnapshotsRecovered snapshots;
    (*snapshots.add_snapshots() = meta(last_held = 40)).mutable_checkpoint()->set_bytes(state_bytes);
    pb::LogRecovered recovered;
    recovered.set_first_index(last_held + 1);
    recovered.set_last_index(last_held);
    recovered.mutable_hard_state()->set_term(1);
    begin(recovered, snapshots);
    pb::SnapshotRestored restored;
    restored.set_index(last_held);
    kit.answer(kit.take(Body::kRestoreSnapshot), message_of(std::move(restored)));
    be_elected();
    for (int i = 0; i < 5; ++i) checkpoint_after(1'000);
    EXPECT_TRUE(keeps_log_for_node_3());
}

TEST_F(LogRetentionTest, the_log_is_bounded_by_the_size_of_the_state) {
    lose_node_3();
    for (int i = 0; i < 63; ++i) checkpoint_after(512 << 10);
    EXPECT_TRUE(keeps_log_for_node_3());
    checkpoint_after(512 << 10);
    EXPECT_TRUE(keeps_usual_log());
}

TEST_F(LogRetentionTest, the_log_goes_when_the_disk_is_low) {
    lose_node_3();
    pb::NodeResources resources;
    resources.set_disk_low(true);
    kit.deliver(message_of(std::move(resources)), pb::ACTOR_RESOURCES);
    checkpoint_after(1'000);
    EXPECT_TRUE(keeps_usual_log());
}

TEST_F(LogRetentionTest, the_log_goes_when_its_index_takes_too_much_memory) {
    lose_node_3();
    pb::NodeResources resources;
    resources.mutable_memory()->set_limit_bytes(1024);
    kit.deliver(message_of(std::move(resources)), pb::ACTOR_RESOURCES);
    checkpoint_after(1'000);
    EXPECT_TRUE(keeps_usual_log());
}

}  // namespace
}  // namespace sandstore
