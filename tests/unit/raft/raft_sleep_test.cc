// Groups without work.
#include <gtest/gtest.h>

#include "tests/unit/raft/core_cluster.h"

namespace sandstore {
namespace {

class RaftSleep : public testing::Test {
 protected:
    RaftSleep() : cluster_(3, 11, {}, [](RaftOptions* options) { options->may_sleep = true; }) {
        cluster_.tell_of_silence();
    }

    // Until nobody says anything any more.
    void fall_asleep() {
        ASSERT_TRUE(cluster_.run_until([this] { return is_asleep(); }, 30 * kSecond)) << cluster_.describe();
        leader_ = cluster_.leader();
        term_ = cluster_.core(leader_)->term();
    }
    bool is_asleep() {
        const std::string leader = cluster_.leader();
        return !leader.empty() && cluster_.core(leader)->next_deadline_us() == RaftCore::kNever;
    }
    uint64_t heartbeats() { return cluster_.messages_sent(pb::Envelope::kHeartbeat); }
    std::string follower() const { return leader_ == "n1" ? "n2" : "n1"; }
    bool all_have(uint64_t index) {
        for (const std::string& name : cluster_.names()) {
            if (cluster_.is_up(name) && cluster_.core(name)->commit_index() < index) return false;
        }
        return true;
    }

    CoreCluster cluster_;
    std::string leader_;
    uint64_t term_ = 0;
};

TEST_F(RaftSleep, a_group_without_work_says_nothing_and_keeps_its_leader) {
    fall_asleep();
    const uint64_t before = heartbeats();
    cluster_.run_for(100 * kSecond);
    EXPECT_EQ(heartbeats(), before);
    EXPECT_EQ(cluster_.leader(), leader_);
    EXPECT_EQ(cluster_.core(leader_)->term(), term_);
}

TEST(RaftSleepAlone, the_only_member_sleeps_and_wakes_for_work) {
    CoreCluster cluster(1, 11, {}, [](RaftOptions* options) { options->may_sleep = true; });
    const auto is_asleep = [&] { return cluster.core("n1")->next_deadline_us() == RaftCore::kNever; };
    for (int i = 0; i < 2; i++) {
        ASSERT_TRUE(cluster.run_until([&] { return cluster.leader() == "n1" && is_asleep(); }, 30 * kSecond));
        ASSERT_TRUE(cluster.propose("n1", "x"));
        EXPECT_FALSE(is_asleep());
        const uint64_t last = cluster.core("n1")->last_index();
        ASSERT_TRUE(cluster.run_until([&] { return cluster.core("n1")->commit_index() == last; }, kSecond));
    }
}

TEST_F(RaftSleep, work_wakes_it_and_it_sleeps_again) {
    for (int i = 0; i < 3; i++) {
        fall_asleep();
        ASSERT_TRUE(cluster_.propose(leader_, "x"));
        const uint64_t last = cluster_.core(leader_)->last_index();
        ASSERT_TRUE(cluster_.run_until([&] { return all_have(last); }, kSecond));
        EXPECT_FALSE(is_asleep());
    }
    EXPECT_EQ(cluster_.core(cluster_.leader())->term(), term_);
}

TEST_F(RaftSleep, who_sleeps_keeps_no_entries_in_memory) {
    ASSERT_TRUE(cluster_.run_until([this] { return !cluster_.leader().empty(); }, kSecond));
    for (int i = 0; i < 10; i++) ASSERT_TRUE(cluster_.propose(cluster_.leader(), std::string(1000, 'x')));
    EXPECT_GT(cluster_.core(cluster_.leader())->cached_bytes(), 10'000u);
    fall_asleep();
    for (const std::string& name : cluster_.names()) EXPECT_EQ(cluster_.core(name)->cached_bytes(), 0u) << name;
}

TEST_F(RaftSleep, a_read_is_confirmed_by_others_as_always) {
    fall_asleep();
    const auto token = cluster_.read(leader_);
    ASSERT_TRUE(token);
    EXPECT_FALSE(cluster_.reads_ready().contains(*token));
    EXPECT_TRUE(cluster_.run_until([&] { return cluster_.reads_ready().contains(*token); }, kSecond));
}

TEST_F(RaftSleep, when_the_leader_is_lost_another_one_is_elected) {
    fall_asleep();
    const std::string lost = leader_;
    cluster_.crash(lost);
    EXPECT_TRUE(cluster_.run_until([&] { return !cluster_.leader().empty() && cluster_.leader() != lost; }, kSecond));
}

TEST_F(RaftSleep, the_first_election_without_the_leader_is_won) {
    for (int round = 0; round < 30; ++round) {
        fall_asleep();
        const std::string lost = leader_;
        cluster_.crash(lost);
        ASSERT_TRUE(
            cluster_.run_until([&] { return !cluster_.leader().empty() && cluster_.leader() != lost; }, kSecond));
        EXPECT_EQ(cluster_.core(cluster_.leader())->term(), term_ + 1) << "the votes were split, round " << round;
        cluster_.restart(lost);
    }
}

TEST_F(RaftSleep, who_wakes_without_a_reason_finds_its_leader_again) {
    fall_asleep();
    const std::string restarted = follower();
    cluster_.crash(restarted);
    cluster_.restart(restarted);  // It does not know of any leader.
    cluster_.run_for(10 * kSecond);
    EXPECT_EQ(cluster_.leader(), leader_);
    EXPECT_EQ(cluster_.core(restarted)->leader_id(), leader_);
    EXPECT_EQ(cluster_.core(leader_)->term(), term_);
}

TEST_F(RaftSleep, nobody_sleeps_while_a_follower_that_is_there_lacks_something) {
    ASSERT_TRUE(cluster_.run_until([this] { return !cluster_.leader().empty(); }, kSecond));
    leader_ = cluster_.leader();
    const std::string deaf = follower();
    cluster_.filter = [&](const std::string&, const std::string& to, const Message& message) {
        return to != deaf || !message->has_append_entries();
    };
    cluster_.run_for(20 * kSecond);
    EXPECT_FALSE(is_asleep());
    cluster_.filter = nullptr;
    fall_asleep();
    EXPECT_TRUE(all_have(cluster_.core(cluster_.leader())->last_index()));
}

TEST_F(RaftSleep, a_follower_that_only_believes_it_has_everything_keeps_the_leader_awake) {
    fall_asleep();
    const std::string deaf = follower();
    cluster_.filter = [&](const std::string&, const std::string& to, const Message& message) {
        return to != deaf || !message->has_append_entries();
    };
    ASSERT_TRUE(cluster_.propose(leader_, "x"));
    ASSERT_TRUE(cluster_.run_until([this] { return !is_asleep(); }, kSecond));
    EXPECT_FALSE(cluster_.run_until([this] { return is_asleep(); }, 20 * kSecond));
    cluster_.filter = nullptr;
    fall_asleep();
    EXPECT_TRUE(all_have(cluster_.core(leader_)->last_index()));
}

TEST_F(RaftSleep, who_was_away_gets_what_it_missed) {
    fall_asleep();
    const std::string away = follower();
    cluster_.crash(away);
    ASSERT_TRUE(cluster_.propose(leader_, "missed"));
    cluster_.run_for(20 * kSecond);  // Told that one is gone, the others may sleep again.
    cluster_.restart(away);
    const uint64_t last = cluster_.core(leader_)->last_index();
    EXPECT_TRUE(cluster_.run_until([&] { return all_have(last); }, 3 * kSecond));
}

}  // namespace
}  // namespace sandstore
