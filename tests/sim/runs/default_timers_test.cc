// What the default election timeout and heartbeat interval promise, for the root group and for table groups.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "actors/raft/election_timing.h"
#include "actors/raft/raft_node.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "tests/sim/runs/time_units.h"
#include "tests/sim/sim_cluster.h"

namespace sandstore {
namespace {

SimOptions default_timers() {
    SimOptions options;
    options.election_min_ms = kElectionTimeoutDefaultMs;
    options.election_max_ms = longest_election_timeout_ms(kElectionTimeoutDefaultMs);
    options.heartbeat_ms = kHeartbeatIntervalDefaultMs;
    return options;
}

// A cluster with as many tables as nodes, all of them asleep.
class DefaultCluster : public SimCluster {
 public:
    DefaultCluster(int nodes, uint64_t seed) : SimCluster(nodes, seed, default_timers()) {
        start_all();
        add_client("client-1");
        for (int i = 0; i < nodes; ++i) {
            pb::Mutation make;
            make.mutable_make_table()->set_name(str_cat("table-", i));
            const Message reply = call("client-1", message_of(std::move(make)));
            for (const pb::Group& group : reply->mutation_result().groups()) tables_.push_back(group.id());
        }
        EXPECT_EQ(tables_.size(), ids().size());
        runtime().run_for(12 * kSecond + seed * 37'000 % kSecond);
        for (const uint32_t table : tables_) EXPECT_TRUE(leader_of(table) && leader_of(table)->is_asleep());
    }

    // Sends one write to every group; unacknowledged() counts those that have not succeeded yet.
    void write_to_all() {
        const auto count = [this](const Message& reply) {
            if (reply->has_mutation_result() && reply->mutation_result().status().code() == pb::STATUS_OK) --writes_;
        };
        writes_ += 1 + tables_.size();
        pb::Mutation directory;
        directory.mutable_make_directory()->mutable_at()->set_path(str_cat("/", runtime().now_us()));
        ask("client-1", message_of(std::move(directory)), 10 * kSecond, count);
        for (const uint32_t table : tables_) {
            pb::Mutation row;
            row.mutable_change_rows()->add_changes()->mutable_put()->set_key("row");
            ask_group("client-1", table, message_of(std::move(row)), 10 * kSecond, count);
        }
    }
    size_t unacknowledged() const { return writes_; }

    bool all_have_leaders() {
        return leader_of(0) && std::ranges::all_of(tables_, [this](uint32_t table) { return leader_of(table); });
    }

 private:
    const RaftCore* leader_of(uint32_t group) {
        for (const std::string& id : ids()) {
            if (!is_running(id)) continue;
            const auto* raft = static_cast<RaftNode*>(runtime().node(id)->actor({pb::ACTOR_RAFT, group}));
            if (raft != nullptr && raft->core() != nullptr && raft->core()->is_leader()) return raft->core();
        }
        return nullptr;
    }

    std::vector<uint32_t> tables_;
    size_t writes_ = 0;
};

// A process stalls with its disk if it logs to that disk, or takes a page fault.
TEST(DefaultTimers, a_stall_of_half_a_second_causes_no_election) {
    DefaultCluster cluster(3, 1);
    int vote_requests = 0;
    cluster.on_deliver = [&](const std::string&, const Message& message) {
        vote_requests += message->has_request_vote();
    };
    std::vector<std::vector<std::string>> victims = {cluster.ids()};
    for (const std::string& id : cluster.ids()) victims.push_back({id});
    for (const bool is_busy : {false, true}) {
        for (const bool process_stalls : {false, true}) {
            for (const std::vector<std::string>& stalled : victims) {
                SCOPED_TRACE(str_cat("busy ", int{is_busy}, ", process ", int{process_stalls}, ", ", stalled.size(),
                                     " from ", stalled[0]));
                for (const std::string& id : stalled) cluster.disk(id).set_hung(true);
                if (is_busy) cluster.write_to_all();
                cluster.runtime().run_for(10'000);
                for (const std::string& id : stalled) {
                    if (process_stalls) cluster.runtime().pause_node(id);
                }
                cluster.runtime().run_for(kSecond / 2);
                for (const std::string& id : stalled) {
                    cluster.disk(id).set_hung(false);
                    if (process_stalls) cluster.runtime().resume_node(id);
                }
                cluster.runtime().run_for(2 * kSecond + 13'000);
                ASSERT_EQ(vote_requests, 0);
                ASSERT_EQ(cluster.unacknowledged(), 0u);
            }
        }
    }
}

TEST(DefaultTimers, every_group_of_a_killed_node_takes_writes_again_within_two_seconds) {
    for (uint64_t seed = 0; seed < 16; ++seed) {
        const bool is_busy = (seed & 1) != 0;
        const bool restarts = (seed & 2) != 0;  // Too soon to be found silent.
        SCOPED_TRACE(str_cat("seed ", seed));
        DefaultCluster cluster((seed & 4) != 0 ? 5 : 3, seed);
        if (is_busy) cluster.write_to_all();
        ASSERT_TRUE(cluster.runtime().run_until([&] { return cluster.unacknowledged() == 0; }, kSecond));
        const std::string victim = cluster.leader();
        const uint64_t killed_us = cluster.runtime().now_us();
        cluster.kill(victim);
        if (restarts) cluster.start(victim);
        ASSERT_TRUE(cluster.runtime().run_until([&] { return cluster.all_have_leaders(); }, 10 * kSecond));
        cluster.write_to_all();
        ASSERT_TRUE(cluster.runtime().run_until([&] { return cluster.unacknowledged() == 0; }, 10 * kSecond));
        EXPECT_LT(cluster.runtime().now_us() - killed_us, 2 * kSecond);
    }
}

TEST(NewCluster, gets_its_feature_level_although_a_founder_dies_before_the_first_election) {
    SimCluster cluster(3, 3, default_timers());
    cluster.start_all();
    const auto have_logs = [&] { return cluster.core_of("node-1") != nullptr && cluster.core_of("node-2") != nullptr; };
    ASSERT_TRUE(cluster.runtime().run_until(have_logs, 30 * kSecond));
    ASSERT_EQ(cluster.leader(), "");
    cluster.kill("node-3");
    for (const char* id : {"node-1", "node-2"}) {  // The agreed level must survive a restart.
        cluster.kill(id);
        cluster.start(id);
    }
    const auto has_level = [&] { return have_logs() && cluster.core_of("node-1")->awaited_level() == 0; };
    ASSERT_TRUE(cluster.runtime().run_until(has_level, 30 * kSecond)) << cluster.describe();
    EXPECT_EQ(cluster.core_of("node-1")->configuration().feature_level(), kFeatureLevel);
}

}  // namespace
}  // namespace sandstore
