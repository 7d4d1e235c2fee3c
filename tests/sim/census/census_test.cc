// The leader counts from the census and from digests. While faults last, no green signal may contradict a walk over all
// chunks and disks, and at rest the count must equal that walk.
#include <gtest/gtest.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <string>

#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "runtime/random.h"
#include "runtime/text.h"
#include "services/status/maintenance.h"
#include "tests/sim/census/chunk_site.h"

namespace sandstore {
namespace {

constexpr uint64_t kSecond = ChunkSite::kSecondUs;
constexpr DigestBucketSizes kSmallBuckets{16, 128};
constexpr uint64_t kSmallChunkBytes = 4096;  // The least that a client writes.

SimOptions census_options(uint64_t seed) {
    SimOptions options;
    options.voters = 3;
    options.chunk_disks = 2;
    options.client_chunk_bytes = kSmallChunkBytes;
    options.mover_interval_ms = 60'000;  // A fault must be noticed by its event, and not by the next round.
    options.repair_bytes_per_s = 8 * kSmallChunkBytes;
    options.repairer_interval_ms = 60'000;
    options.repair_delay_us = 20 * kSecond;
    options.snapshot_log_bytes = seed % 2 == 0 ? 20'000 : 0;
    options.pages_state = seed % 4 == 0;
    return options;
}

class CensusRun {
 public:
    explicit CensusRun(uint64_t seed) : site_(6, seed, census_options(seed), kSmallBuckets), random_(seed, 1) {}

    // Returns the first contradiction, or "".
    std::string run() {
        site_.make_directory("/two", 2);
        site_.make_directory("/coded", 0, 2, 1);
        for (int i = 0; i < 3; ++i) {
            site_.write("", 60);
            site_.write("/two", 1 + random_.below(20));
            site_.write("/coded", 32);
        }
        site_.run_for(65 * kSecond);  // The Coder's round.
        compare_at_rest();
        for (int i = 0; i < 5 && wrong_.empty() && !testing::Test::HasFailure(); ++i) {
            inject_fault();
            watch_signals();
            for (const std::string& node : cluster().ids()) {
                if (!cluster().is_running(node)) cluster().start(node);
            }
            compare_at_rest();
            site_.write("", 10);
        }
        return wrong_;
    }

 private:
    SimCluster& cluster() { return site_.cluster(); }

    void inject_fault() {
        const std::string node = cluster().ids()[random_.below(cluster().ids().size())];
        fault_ = random_.below(6);
        if (fault_ == 0) site_.replace_chunk_disks(node);
        if (fault_ == 1) fail_disk(node);
        if (fault_ == 2) cluster().kill(node);
        if (fault_ == 3) {  // It misses some writes, and comes back after an election.
            cluster().kill(node);
            site_.write("", 30);
            cluster().start(node);
            site_.await([this] { return !cluster().leader().empty(); });
            restart(cluster().leader());
        }
        if (fault_ == 4) {  // The loss of one chunk leaves nearly all digests equal.
            const ChunkSite::Walk walk = site_.walk();
            const auto& [key, chunk] = *std::next(walk.chunks.begin(), random_.below(walk.chunks.size()));
            pb::ChunkDelete remove;
            *remove.add_ids() = id_of(key);
            site_.ask(*chunk.holders.begin(), pb::ACTOR_CHUNKS, message_of(std::move(remove)));
            restart(*chunk.holders.begin());
        }
        if (fault_ == 5 && !has_drained_) {
            has_drained_ = true;
            site_.change_members(pb::ChangeMembership::Change::LEAVE, node);
        }
    }

    void restart(const std::string& node) {
        cluster().kill(node);
        cluster().start(node);
    }

    void fail_disk(const std::string& node) {
        const auto has_failed = [&] {
            const pb::ClusterStatus status = site_.status();
            const auto line = std::ranges::find(status.nodes(), node, &pb::NodeStatus::id);
            return line != status.nodes().end() && std::ranges::any_of(line->chunks().disks(), [](const auto& disk) {
                       return !disk.problem().empty();
                   });
        };
        cluster().chunk_disks(node)[0]->set_broken(ENODEV);
        EXPECT_TRUE(site_.await(has_failed));
    }

    // The signals are read before the disks, which only gain replicas meanwhile.
    void watch_signals() {
        site_.run_for(kSecond / 2);  // The news of the fault reaches the leader.
        for (int i = 0; i < 60 && wrong_.empty(); ++i, site_.run_for(kSecond / 2)) {
            const pb::ClusterStatus status = site_.status();
            if (status.leader_id().empty() || cluster().leader().empty()) continue;
            const ChunkSite::Walk walk = site_.walk();
            const bool all_run =
                std::ranges::all_of(cluster().ids(), [this](const auto& node) { return cluster().is_running(node); });
            require(!all_run || !copies_are_intact(status).yes || walk.short_of_replicas() == 0,
                    str_cat("intact, but ", walk.short_of_replicas(), " chunks lack a replica"));
            for (const std::string& node : cluster().ids()) {
                require(!may_be_stopped(status, node).yes || walk.unreadable(node) == walk.unreadable(),
                        str_cat(node, " may be stopped, but is needed"));
                require(!is_drained(status, node).yes || walk.places_on(node) == 0, str_cat(node, " is not drained"));
            }
        }
    }

    void compare_at_rest() {
        if (!wrong_.empty()) return;
        const auto is_repaired = [this] {
            const pb::CopiesReport report = site_.report();
            return report.current() && !report.outdated() && report.fewer() + report.copies_to_make() == 0;
        };
        site_.run_for(kSecond / 2);
        require(site_.await(is_repaired), str_cat("no repair: ", site_.report().ShortDebugString()));
        site_.run_for(65 * kSecond);
        const pb::CopiesReport report = site_.report();
        const ChunkSite::Walk walk = site_.walk();
        require(walk.short_of_replicas() == 0, str_cat(walk.short_of_replicas(), " chunks lack a replica at rest"));
        require(report.chunks() == walk.chunks.size() && !report.estimated(), report.ShortDebugString());
        for (const pb::CopiesReport::Node& line : report.nodes()) {
            require(line.places() == walk.places_on(line.node_id()) && line.last() == 0, line.ShortDebugString());
        }
    }

    void require(bool holds, const std::string& otherwise) {
        if (!holds && wrong_.empty()) wrong_ = str_cat("after fault ", fault_, ": ", otherwise);
    }

    ChunkSite site_;
    RandomStream random_;
    uint64_t fault_ = 0;
    bool has_drained_ = false;
    std::string wrong_;
};

TEST(SimCensus, no_green_signal_contradicts_a_walk) {
    const auto setting = [](const char* name, uint64_t otherwise) {
        const char* given = std::getenv(name);
        return given != nullptr ? std::strtoull(given, nullptr, 10) : otherwise;
    };
    const uint64_t first = setting("SANDSTORE_CENSUS_FIRST_SEED", 1);
    for (uint64_t seed = first; seed < first + setting("SANDSTORE_CENSUS_SEEDS", 4) && !HasFailure(); ++seed) {
        SCOPED_TRACE(testing::Message() << "seed " << seed);
        EXPECT_EQ(CensusRun(seed).run(), "");
    }
}

// In this run a count ends while a node with empty drives is still starting.
TEST(SimCensus, a_count_without_a_restarted_node_is_not_green) {
    EXPECT_EQ(CensusRun(187).run(), "");
}

TEST(SimCensus, detects_injected_bugs) {
    for (const char* bug : {"attestation-outlives-restart", "failed-disk-keeps-attestation", "survey-skips-bucket",
                            "depleted-node-counted"}) {
        planted_fault = bug;
        uint64_t seed = 1;
        while (seed <= 20 && CensusRun(seed).run().empty()) ++seed;
        EXPECT_LE(seed, 20U) << bug;
    }
    planted_fault.clear();
}

class SimCensusCost : public testing::Test {
 protected:
    static constexpr uint64_t kChunks = 640;

    SimCensusCost() {
        site.write("", kChunks);
        site.run_for(65 * kSecond);
        listed_before = site.listed();
    }
    const std::string& data_node() { return site.cluster().ids().back(); }
    uint64_t listed() const { return site.listed() - listed_before; }

    ChunkSite site{6, 1, census_options(1), kSmallBuckets};
    uint64_t listed_before = 0;
};

TEST_F(SimCensusCost, a_restart_or_an_election_lists_no_chunk) {
    for (const std::string& node : {data_node(), site.cluster().leader()}) {
        site.cluster().kill(node);
        site.run_for(5 * kSecond);
        site.cluster().start(node);
        site.run_for(kSecond);
        ASSERT_TRUE(site.await_health());
    }
    EXPECT_EQ(site.report().chunks(), kChunks);
    EXPECT_EQ(listed(), 0U);
}

TEST_F(SimCensusCost, a_node_that_missed_writes_costs_only_those) {
    site.cluster().kill(data_node());
    site.write("", 16);
    site.cluster().start(data_node());
    site.run_for(kSecond);
    ASSERT_TRUE(site.await_health());
    EXPECT_LT(listed(), kChunks / 4);
}

TEST_F(SimCensusCost, health_is_known_and_copies_begin_before_a_failed_disk_is_listed) {
    site.cluster().chunk_disks(data_node())[0]->set_broken(ENODEV);
    ASSERT_TRUE(site.await([&] { return site.report().current() && site.report().fewer() > 0; }));
    const pb::CopiesReport report = site.report();
    const uint64_t lost = site.walk().short_of_replicas();
    EXPECT_TRUE(report.estimated());
    EXPECT_NEAR(static_cast<double>(report.fewer()), static_cast<double>(lost), 20);
    EXPECT_GT(lost, kChunks / 8);
    ASSERT_TRUE(site.await_health());
    uint64_t all = 0;
    for (const auto& [node, fetches] : site.fetches()) all += fetches;
    for (const auto& [node, fetches] : site.fetches()) EXPECT_LT(fetches, all / 3) << node;
    EXPECT_EQ(site.walk().short_of_replicas(), 0U);
}

TEST(SimRebuild, ends_while_another_node_is_down) {
    SimOptions options = census_options(1);
    options.repair_delay_us = 3600 * kSecond;
    options.repairer_interval_ms = 0;
    ChunkSite site(6, 1, options, kSmallBuckets);
    site.write("", 300);
    site.cluster().kill("node-5");
    site.cluster().chunk_disks("node-6")[0]->set_broken(ENODEV);
    ASSERT_TRUE(site.await([&] { return site.report().copies_to_make() > 0; }));
    EXPECT_TRUE(site.await([&] { return site.report().current() && site.report().copies_to_make() == 0; }));
}

TEST(SimDrain, an_election_does_not_keep_the_maintenance_check_waiting_for_its_end) {
    for (const uint64_t chunks : {900, 2000}) {  // One page, and several.
        ChunkSite site(6, 1, census_options(1));
        site.write("", chunks);
        const std::string drained = site.cluster().ids().back();
        site.change_members(pb::ChangeMembership::Change::LEAVE, drained);
        site.run_for(3 * kSecond);
        const std::string leader = site.cluster().leader();
        site.cluster().kill(leader);
        site.cluster().start(leader);
        ASSERT_TRUE(site.await([&] { return may_be_stopped(site.status(), site.cluster().ids()[3]).yes; }));
        EXPECT_GT(site.walk().places_on(drained), chunks / 4);
        EXPECT_TRUE(site.await([&] { return is_drained(site.status(), drained).yes; }));
    }
}

TEST(SimRebalance, starts_by_itself_once_unless_it_is_off) {
    for (const uint64_t after_us : {uint64_t{0}, 100 * kSecond}) {
        SimOptions options = census_options(1);
        options.spares = 1;
        options.self_joining = true;
        options.mover_interval_ms = 2000;
        options.rebalance_after_us = after_us;
        ChunkSite site(3, 1, options, kSmallBuckets);
        site.write("", 200);
        const std::string added = site.cluster().ids().back();
        site.cluster().start(added);
        site.run_for(90 * kSecond);
        EXPECT_EQ(site.walk().places_on(added), 0U);
        site.run_for(60 * kSecond);
        EXPECT_NEAR(static_cast<double>(site.walk().places_on(added)), after_us == 0 ? 0 : 150, after_us == 0 ? 0 : 15);
        const uint64_t listed = site.listed();
        site.run_for(250 * kSecond);
        EXPECT_EQ(site.listed(), listed);
        EXPECT_TRUE(site.report().jobs().empty());
    }
}

// Three replicas on three nodes cannot move, however unequal the nodes are.
TEST(SimRebalance, does_not_start_if_no_chunk_can_move) {
    SimOptions options = census_options(1);
    options.mover_interval_ms = 2000;
    options.rebalance_after_us = 10 * kSecond;
    ChunkSite site(3, 1, options, kSmallBuckets);
    site.cluster().chunk_disks("node-1")[0]->set_capacity(10 * SimDisk::kCapacityBytes);
    site.write("", 100);
    site.run_for(5 * kSecond);
    const uint64_t listed = site.listed();
    site.run_for(60 * kSecond);
    EXPECT_EQ(site.listed(), listed);
}

}  // namespace
}  // namespace sandstore
