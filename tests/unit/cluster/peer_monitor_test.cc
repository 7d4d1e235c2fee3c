#include "actors/peers/peer_monitor.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/message_of.h"
#include "runtime/random.h"
#include "tests/kit/step_kit.h"

namespace sandstore {
namespace {

// Node a watches b and c. Only c fails.
class PeerMonitorTest : public testing::Test {
 protected:
    static constexpr uint64_t kIntervalUs = 250'000;
    static constexpr uint32_t kSilentRounds = 4;

    void SetUp() override {
        Message start;
        start->mutable_start_peers()->set_node_id("a");
        start->mutable_start_peers()->set_interval_us(kIntervalUs);
        start->mutable_start_peers()->set_silent_rounds(kSilentRounds);
        kit_.deliver(std::move(start));
        Message status;
        pb::RaftConfiguration& configuration =
            *status->mutable_cluster_status()->add_nodes()->mutable_raft()->mutable_configuration();
        for (const char* node : {"a", "b", "c"}) configuration.add_voters(node);
        kit_.answer(kit_.take(pb::Envelope::kClusterStatusRequest), std::move(status));
        connect("b");
        connect("c");
        crash(3);
        ASSERT_EQ(probation(), pb::PROBATION_CRASHES);
    }

    void probe(const std::string& node, bool is_stopping, bool is_reply = false) {
        pb::PeerProbe probe;
        probe.mutable_condition()->set_stopping(is_stopping);
        probe.set_is_reply(is_reply);
        probe.set_sent_us(kit_.now_us());
        kit_.deliver(message_of(probe), Address(node, pb::ACTOR_PEERS));
    }

    void connect(const std::string& node) {
        pb::PeerUp up;
        up.set_node_id(node);
        up.set_takes_probes(true);
        kit_.deliver(message_of(up));
        probe(node, false, true);
        pb::PeerProbe bulk_reply;  // A relay is given up only when both connections work.
        bulk_reply.set_is_reply(true);
        bulk_reply.set_over_bulk(true);
        kit_.deliver(message_of(bulk_reply), Address(node, pb::ACTOR_PEERS));
    }

    void disconnect() {
        pb::PeerDown down;
        down.set_node_id("c");
        kit_.deliver(message_of(down));
    }

    void crash(int times) {
        for (int i = 0; i < times; ++i) {
            disconnect();
            connect("c");
        }
    }

    // For some rounds, only b hears from c.
    void relay(bool is_stopping) {
        for (uint32_t round = 0; round <= kSilentRounds; ++round) {
            pb::PeerProbe reply;
            reply.set_is_reply(true);
            reply.set_sent_us(kit_.now_us());
            pb::PeerProbe::Sighting& seen = *reply.add_wanted();
            seen.set_node_id("c");
            seen.set_is_recent(true);
            seen.mutable_condition()->set_stopping(is_stopping);
            kit_.deliver(message_of(reply), Address("b", pb::ACTOR_PEERS));
            kit_.drop_effects();
            kit_.fire_next_timer();
        }
    }

    // The verdict on c in the next round.
    pb::Probation probation() {
        probe("b", false, true);
        kit_.drop_effects();
        kit_.fire_next_timer();
        return kit_.take_to(pb::Envelope::kPeerProbe, "c")->peer_probe().probation();
    }

    // Only the third crash after a graceful restart begins a probation.
    void expect_clean_record() {
        EXPECT_EQ(probation(), pb::PROBATION_NONE);
        crash(2);
        EXPECT_EQ(probation(), pb::PROBATION_NONE);
        crash(1);
        EXPECT_EQ(probation(), pb::PROBATION_CRASHES);
    }

 private:
    StepKit kit_{std::make_unique<PeerMonitor>(), {pb::ACTOR_PEERS}};
};

TEST_F(PeerMonitorTest, a_graceful_restart_clears_the_record) {
    probe("c", true);
    disconnect();
    connect("c");
    expect_clean_record();
}

TEST_F(PeerMonitorTest, a_graceful_restart_counts_if_the_new_process_probes_before_the_old_connection_ends) {
    probe("c", true);
    probe("c", false);
    disconnect();
    connect("c");
    expect_clean_record();
}

TEST_F(PeerMonitorTest, a_graceful_restart_counts_if_only_the_new_connection_is_announced) {
    probe("c", true);
    connect("c");
    expect_clean_record();
}

TEST_F(PeerMonitorTest, a_graceful_restart_counts_if_only_a_relay_reports_it) {
    disconnect();
    relay(true);
    relay(false);
    connect("c");
    expect_clean_record();
}

TEST_F(PeerMonitorTest, a_relay_that_reports_no_restart_leaves_the_record) {
    disconnect();
    relay(false);
    relay(false);
    connect("c");
    EXPECT_NE(probation(), pb::PROBATION_NONE);
}

// The monitor asserts its invariants itself. The replies include those to a process from before a reboot.
TEST(PeerMonitorInvariants, hold_for_any_order_of_events) {
    for (uint64_t seed = 1; seed <= 20; ++seed) {
        RandomStream random(seed, 1);
        const uint64_t peers = seed % 4 == 0 ? 12 : 4;
        const auto any_peer = [&] { return std::to_string(random.below(peers)); };
        StepKit kit(std::make_unique<PeerMonitor>(), {pb::ACTOR_PEERS});
        pb::StartPeers start;
        start.set_node_id("self");
        start.set_interval_us(250'000);
        start.set_silent_rounds(2);
        start.set_late_us(40'000);
        kit.deliver(message_of(start));
        for (int step = 0; step < 1000; ++step) {
            if (const auto asked = kit.try_take(pb::Envelope::kClusterStatusRequest)) {
                Message status;
                auto& members = *status->mutable_cluster_status()->add_nodes()->mutable_raft()->mutable_configuration();
                members.add_voters("self");
                for (uint64_t peer = random.below(2); peer < peers; ++peer) members.add_voters(std::to_string(peer));
                kit.answer(*asked, std::move(status));
            }
            kit.drop_effects();
            Message event;
            const uint64_t kind = random.below(10);
            if (kind == 0) {
                kit.fire_next_timer();
            } else if (kind < 3) {
                if (kind == 1) event->mutable_peer_down()->set_node_id(any_peer());
                if (kind == 2) event->mutable_peer_up()->set_node_id(any_peer());
                if (kind == 2) event->mutable_peer_up()->set_takes_probes(random.below(8) != 0);
                kit.deliver(std::move(event));
            } else {
                pb::PeerProbe& probe = *event->mutable_peer_probe();
                probe.set_is_reply(kind != 3);
                probe.set_over_bulk(kind == 4);
                probe.set_sent_us(kit.now_us() + 20'000 - random.below(200'000));
                probe.set_wall_us(kit.wall_us() + random.below(3) * 5'000'000);
                probe.mutable_condition()->set_stopping(random.below(50) == 0);
                probe.add_wanted()->set_node_id(any_peer());
                probe.mutable_wanted(0)->set_is_recent(true);
                kit.deliver(std::move(event), Address(any_peer(), pb::ACTOR_PEERS));
            }
        }
        kit.drop_effects();
        kit.deliver(message_of(pb::Drain()));
        EXPECT_GE(kit.take(pb::Envelope::kPeerView)->peer_view().voters_size(), static_cast<int>(peers));
    }
}

TEST(PeerMonitorOfLargeCluster, probes_well_peers_less_often_and_still_finds_a_silent_one) {
    constexpr int kPeers = 63;
    constexpr int kSilentRounds = 8;
    StepKit kit(std::make_unique<PeerMonitor>(), {pb::ACTOR_PEERS});
    Message start;
    start->mutable_start_peers()->set_node_id("self");
    start->mutable_start_peers()->set_interval_us(250'000);
    start->mutable_start_peers()->set_silent_rounds(kSilentRounds);
    kit.deliver(std::move(start));
    for (int peer = 0; peer < kPeers; ++peer) {
        pb::PeerUp up;
        up.set_node_id(std::to_string(peer));
        up.set_takes_probes(true);
        kit.deliver(message_of(up));
    }
    std::map<std::string, int> probes;
    const auto run_rounds = [&](int rounds, std::string_view silent) {
        probes.clear();
        for (int round = 0; round < rounds; ++round) {
            kit.drop_effects();
            kit.fire_next_timer();
            while (kit.count(pb::Envelope::kPeerProbe) > 0) {
                const Message probe = kit.take(pb::Envelope::kPeerProbe);
                ++probes[probe->to_node()];
                if (probe->to_node() == silent) continue;
                pb::PeerProbe reply;
                reply.set_is_reply(true);
                reply.set_sent_us(probe->peer_probe().sent_us());
                kit.deliver(message_of(reply), Address(probe->to_node(), pb::ACTOR_PEERS));
            }
        }
    };
    run_rounds(1, "");
    run_rounds(32, "");
    ASSERT_EQ(probes.size(), size_t{kPeers});
    for (const auto& [peer, count] : probes) EXPECT_EQ(count, 2) << peer;
    for (int round = 0; round < 2; ++round) {
        pb::PeerProbe doubt;
        doubt.add_wanted()->set_node_id("9");
        kit.deliver(message_of(doubt), Address("8", pb::ACTOR_PEERS));
        run_rounds(1, "");
        EXPECT_EQ(probes["9"], 1) << "another node does not reach it";
    }

    run_rounds(kSilentRounds + 16, "7");
    run_rounds(1, "7");
    EXPECT_EQ(probes["7"], 1);
    kit.drop_effects();
    kit.deliver(message_of(pb::Drain()));
    EXPECT_EQ(kit.count(pb::Envelope::kPeerProbe), size_t{kPeers}) << "all peers hear of the stop at once";
    const pb::PeerView view = kit.take(pb::Envelope::kPeerView)->peer_view();
    for (const pb::PeerView::Peer& peer : view.peers())
        EXPECT_EQ(peer.route(), peer.id() == "7" ? pb::PeerView::SILENT : pb::PeerView::DIRECT) << peer.id();
}

TEST(PeerMonitorOfLargeCluster, seeks_no_relay_and_probes_no_more_while_all_peers_respond_late) {
    constexpr int kPeers = 63;
    constexpr size_t kDelayRounds = 4;
    StepKit kit(std::make_unique<PeerMonitor>(), {pb::ACTOR_PEERS});
    Message start;
    start->mutable_start_peers()->set_node_id("self");
    start->mutable_start_peers()->set_interval_us(250'000);
    start->mutable_start_peers()->set_silent_rounds(8);
    kit.deliver(std::move(start));
    for (int peer = 0; peer < kPeers; ++peer) {
        pb::PeerUp up;
        up.set_node_id(std::to_string(peer));
        up.set_takes_probes(true);
        kit.deliver(message_of(up));
    }
    std::vector<std::vector<Message>> sent(48);
    for (size_t round = 0; round < sent.size(); ++round) {
        kit.drop_effects();
        kit.fire_next_timer();
        while (kit.count(pb::Envelope::kPeerProbe) > 0) sent[round].push_back(kit.take(pb::Envelope::kPeerProbe));
        if (round < kDelayRounds) continue;
        for (const Message& probe : sent[round - kDelayRounds]) {
            pb::PeerProbe reply;
            reply.set_is_reply(true);
            reply.set_sent_us(probe->peer_probe().sent_us());
            kit.deliver(message_of(reply), Address(probe->to_node(), pb::ACTOR_PEERS));
        }
    }
    for (size_t round = sent.size() / 2; round < sent.size(); ++round) {
        EXPECT_LE(sent[round].size(), 4U) << round;
        for (const Message& probe : sent[round]) EXPECT_EQ(probe->peer_probe().wanted_size(), 0) << round;
    }
}

}  // namespace
}  // namespace sandstore
