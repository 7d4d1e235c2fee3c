// How long elections take with the default timers, over enough runs to meet split votes and refused pre-votes.
#include <gtest/gtest.h>

#include "actors/raft/election_timing.h"
#include "tests/unit/raft/core_cluster.h"

namespace sandstore {
namespace {

void use_default_timers(RaftOptions* options) {
    options->election_timeout_min_us = kElectionTimeoutDefaultMs * 1000;
    options->election_timeout_max_us = longest_election_timeout_ms(kElectionTimeoutDefaultMs) * 1000;
    options->heartbeat_interval_us = kHeartbeatIntervalDefaultMs * 1000;
}

bool await_any_leader(CoreCluster& cluster, uint64_t limit_us) {
    return cluster.run_until([&] { return !cluster.leader().empty(); }, limit_us);
}

TEST(DefaultTiming, the_first_election_does_not_wait_for_an_election_timeout) {
    for (uint64_t seed = 1; seed <= 50; ++seed) {
        CoreCluster cluster(3, seed, {}, use_default_timers);
        EXPECT_TRUE(await_any_leader(cluster, kElectionTimeoutDefaultMs * 1000)) << "seed " << seed;
    }
}

TEST(DefaultTiming, a_killed_leader_is_replaced_within_two_seconds_even_after_a_split_vote) {
    for (const int nodes : {3, 5}) {
        int split_votes = 0;
        for (uint64_t seed = 1; seed <= 200; ++seed) {
            CoreCluster cluster(nodes, seed, {.delay_max_us = 10'000, .sync_max_us = 10'000}, use_default_timers);
            ASSERT_TRUE(await_any_leader(cluster, 5 * kSecond));
            cluster.run_for(kSecond / 5);
            const std::string lost = cluster.leader();
            const uint64_t term = cluster.core(lost)->term();
            cluster.propose(lost, "reaches only some followers");
            cluster.run_for(cluster.random().below(10'000));
            cluster.crash(lost);
            ASSERT_TRUE(await_any_leader(cluster, 2 * kSecond)) << "seed " << seed << "\n" << cluster.describe();
            split_votes += cluster.core(cluster.leader())->term() > term + 1;
        }
        EXPECT_GT(split_votes, 0) << "the runs do not cover split votes among " << nodes;
    }
}

// The other survivor is a witness of a search shard, and stands late.
TEST(DefaultTiming, a_sleeping_group_with_a_witness_has_a_new_leader_within_two_seconds) {
    for (const char* witness : {"n1", "n2", "n3"}) {
        CoreCluster cluster(3, 1, {}, [&](RaftOptions* options) {
            use_default_timers(options);
            options->may_sleep = true;
            if (options->node_id == witness) options->election_priority = 10;
        });
        cluster.run_for(30 * kSecond);
        const std::string lost = cluster.leader();
        ASSERT_TRUE(cluster.core(lost)->is_asleep());
        cluster.crash(lost);
        constexpr uint64_t kUnnoticedUs = 850'000;  // With the 300 ms of tell_of_silence(), a GroupHost's longest.
        cluster.run_for(kUnnoticedUs);
        cluster.tell_of_silence();
        EXPECT_TRUE(await_any_leader(cluster, 2 * kSecond - kUnnoticedUs)) << witness << "\n" << cluster.describe();
    }
}

TEST(DefaultTiming, quick_retries_do_not_prevent_an_election_on_slow_disks) {
    for (uint64_t seed = 1; seed <= 30; ++seed) {
        CoreCluster cluster(3, seed, {.sync_max_us = 600'000}, use_default_timers);
        EXPECT_TRUE(await_any_leader(cluster, 6 * kSecond)) << "seed " << seed << "\n" << cluster.describe();
    }
}

}  // namespace
}  // namespace sandstore
