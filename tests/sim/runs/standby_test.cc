// The standby of a simulated cluster of two fails in every way while a client writes files and a table that splits. No
// write may wait for it, and whenever the status says that its copy is complete, it must be.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <map>
#include <numeric>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actors/raft/raft_node.h"
#include "runtime/message_of.h"
#include "runtime/random.h"
#include "runtime/text.h"
#include "services/status/maintenance.h"
#include "services/status/standby_status.h"
#include "tests/sim/runs/time_units.h"
#include "tests/sim/sim_cluster.h"

namespace sandstore {
namespace {

class StandbyRun {
 public:
    explicit StandbyRun(uint64_t seed, uint64_t repair_bytes_per_s = 0)
        : cluster_(1, seed, options(seed, repair_bytes_per_s)), random_(seed, 1) {}

    void begin_alone() {
        cluster_.start(first());
        cluster_.add_client("client-1");
        ASSERT_TRUE(await([](const pb::ClusterStatus& status) { return cluster_health(status).yes; }));
        pb::Mutation make;
        make.mutable_make_table()->set_name("rows");
        ASSERT_EQ(cluster_.call("client-1", message_of(std::move(make)))->mutation_result().groups_size(), 1);
        write();
    }

    void add_standby() {
        cluster_.start(second());
        expect_complete_copy();
    }

    // The chunks are old enough to be deleted from a node that has no place for them.
    void add_standby_to_old_data() {
        cluster_.runtime().run_for(kGraceUs + kSecond);
        cluster_.start(second());
        ASSERT_TRUE(await([this](const pb::ClusterStatus&) { return chunks_on(second()) > 0; }));
        const uint64_t end_us = cluster_.runtime().now_us() + 600 * kSecond;
        for (int held = 0; held < files_ && !testing::Test::HasFailure(); cluster_.runtime().run_for(5 * kSecond)) {
            ASSERT_LT(cluster_.runtime().now_us(), end_us);
            const pb::ClusterStatus now = status();
            const int before = std::exchange(held, chunks_on(second()));
            EXPECT_GE(held, before) << "a copy was deleted";
            EXPECT_TRUE(cluster_health(now).yes) << cluster_health(now).why;
            EXPECT_TRUE(held == files_ || !is_complete(now));
        }
        expect_complete_copy();
    }

    void write_during_a_fault() {
        SimDisk& disk = cluster_.disk(second());
        const uint64_t fault = random_.below(7);
        SCOPED_TRACE(testing::Message() << "fault " << fault);
        if (fault == 0 || fault == 1) cluster_.power_cut(second());
        if (fault == 1) {
            disk.wipe();
            cluster_.invariants().node_wiped(second());
        }
        if (fault == 2) cluster_.network().partition({second()});
        if (fault == 3) disk.set_hung(true);
        if (fault == 4) disk.set_capacity(disk.used_bytes());
        write();
        cluster_.runtime().run_for(random_.below(3 * kSecond));
        EXPECT_TRUE(fault >= 4 || !is_complete(status()));
        cluster_.network().heal();
        disk.set_hung(false);
        disk.set_capacity(SimDisk::kCapacityBytes);
        if (fault == 5) {
            cluster_.power_cut(first());
            cluster_.start(first());
            ASSERT_TRUE(await([](const pb::ClusterStatus& status) { return cluster_health(status).yes; }));
        }
        if (!cluster_.is_running(second())) cluster_.start(second());
        expect_complete_copy();
    }

    // The standby must never give up rows before it has them in the new group.
    void split_while_the_standby_is_down() {
        cluster_.runtime().run_for(10 * kSecond);
        expect_complete_copy();
        const size_t before = groups().size();
        cluster_.power_cut(second());
        for (int i = 0; i < 40; ++i) put(str_cat("more-", i));
        cluster_.runtime().run_for(60 * kSecond);
        EXPECT_EQ(groups().size(), before);
        cluster_.start(second());
        EXPECT_TRUE(await([&](const pb::ClusterStatus& status) {
            const std::vector<pb::Group> now = groups();
            for (const pb::Group& group : now) {
                if (group.begins() || !cluster_health(status).yes || group.id() <= before) continue;
                const RaftCore* copy = core_on(second(), group.id());
                EXPECT_TRUE(copy != nullptr && copy->last_index() > 0) << group.id();
            }
            return now.size() >= before + 3 && is_complete(status);
        }));
    }

    void expect_no_merge() {
        cluster_.runtime().run_for(10 * kSecond);
        const std::vector<pb::Group> before = groups();
        for (const pb::Group& group : before) {
            pb::Mutation mutation;
            *mutation.mutable_change_rows()->add_changes()->mutable_remove() = group.range();
            EXPECT_GT(ask_group(group.id(), message_of(std::move(mutation)))->mutation_result().rows().removed(), 0U);
        }
        cluster_.runtime().run_for(120 * kSecond);
        EXPECT_EQ(std::ranges::count(groups(), 0U, &pb::Group::gone_at_us), std::ssize(before));
    }

    void remove_files() {
        for (; files_ > 0; --files_) {
            pb::Mutation remove;
            remove.mutable_remove_file()->mutable_at()->set_path(str_cat("/", files_));
            cluster_.call("client-1", message_of(std::move(remove)));
        }
        EXPECT_TRUE(await([this](const pb::ClusterStatus&) { return chunks_on(second()) == 0; }));
    }

    void add_third_node() {
        cluster_.start(cluster_.ids()[2]);
        EXPECT_TRUE(await([](const pb::ClusterStatus& status) {
            return status.nodes_size() == 3 && survives_node_loss(status).yes && cluster_health(status).yes;
        })) << survives_node_loss(status()).why;
        EXPECT_TRUE(std::ranges::none_of(groups(), &pb::Group::has_standby));
        EXPECT_TRUE(cluster_.stops().empty());
    }

 private:
    static constexpr uint64_t kGraceUs = 1'800 * kSecond;

    static SimOptions options(uint64_t seed, uint64_t repair_bytes_per_s) {
        SimOptions options;
        options.orphan_grace_us = kGraceUs;
        options.repair_bytes_per_s = repair_bytes_per_s;
        options.spares = 2;
        options.voters = 3;
        options.self_joining = options.may_stand_by = true;
        options.range_rows_max = 12;
        options.snapshot_log_bytes = seed % 2 == 0 ? 2'000 : 0;
        options.pages_state = seed % 3 == 0;
        return options;
    }
    const std::string& first() const { return cluster_.ids()[0]; }
    const std::string& second() const { return cluster_.ids()[1]; }

    void write() {
        for (int i = 0; i < 6; ++i) {
            const uint64_t began_us = cluster_.runtime().now_us();
            pb::ClientWrite file;
            file.mutable_at()->set_path(str_cat("/", ++files_));
            file.set_create(true);
            const Message reply =
                cluster_.call("client-1", message_of(std::move(file), Payload(std::string(900, 'x'))));
            EXPECT_TRUE(reply->has_client_write_reply() &&
                        reply->client_write_reply().status().code() == pb::STATUS_OK);
            put(str_cat("key-", random_.below(1000)));
            EXPECT_LT(cluster_.runtime().now_us() - began_us, 2 * kSecond);
        }
    }

    // A split may move the key between the lookup and the write.
    void put(const std::string& key) {
        for (int attempt = 0; attempt < 50; ++attempt, cluster_.runtime().run_for(kSecond / 20)) {
            for (const pb::Group& group : groups()) {
                if (key < group.range().from() || (!group.range().to().empty() && key >= group.range().to())) continue;
                pb::Mutation mutation;
                mutation.mutable_change_rows()->add_changes()->mutable_put()->set_key(key);
                const Message reply = ask_group(group.id(), message_of(std::move(mutation)));
                if (reply->has_mutation_result() && reply->mutation_result().status().code() == pb::STATUS_OK) return;
            }
        }
        ADD_FAILURE() << "cannot write " << key;
    }

    void expect_complete_copy() {
        std::map<uint32_t, uint64_t> committed;
        for (const pb::Group& group : groups()) {
            const RaftCore* core = core_on(first(), group.id());
            if (core != nullptr && group.gone_at_us() == 0) committed[group.id()] = core->commit_index();
        }
        ASSERT_TRUE(await(is_complete)) << testing::PrintToString(warnings(status()));
        for (const pb::Group& group : groups()) {
            if (!committed.contains(group.id()) || group.gone_at_us() != 0) continue;
            const RaftCore* copy = core_on(second(), group.id());
            ASSERT_NE(copy, nullptr);
            EXPECT_GE(copy->last_index(), committed.at(group.id()));
            EXPECT_EQ(core_on(first(), group.id())->voters().size(), 1U);
        }
        EXPECT_EQ(chunks_on(second()), files_);
    }

    static bool is_complete(const pb::ClusterStatus& status) {
        const auto leader = std::ranges::find(status.nodes(), status.leader_id(), &pb::NodeStatus::id);
        if (leader == status.nodes().end()) return false;
        const std::optional<StandbyStatus> standby = standby_status({status, *leader});
        return standby && standby->is_complete();
    }

    const RaftCore* core_on(const std::string& node, uint32_t group) {
        const auto* raft = static_cast<RaftNode*>(cluster_.runtime().node(node)->actor({pb::ACTOR_RAFT, group}));
        return raft == nullptr ? nullptr : raft->core();
    }
    int chunks_on(const std::string& node) {
        pb::ChunkList list;
        list.set_limit(1000);
        return ask(node, pb::ACTOR_CHUNKS, message_of(std::move(list)))->chunk_list_reply().chunks_size();
    }
    std::vector<pb::Group> groups() {
        pb::Query query;
        query.mutable_list_groups();
        const Message reply = ask(first(), pb::ACTOR_FILES, message_of(std::move(query)));
        return {reply->query_result().groups().begin(), reply->query_result().groups().end()};
    }
    pb::ClusterStatus status() {
        return ask(first(), pb::ACTOR_STATUS, message_of(pb::ClusterStatusRequest()))->cluster_status();
    }
    bool await(const std::function<bool(const pb::ClusterStatus&)>& holds) {
        const uint64_t end_us = cluster_.runtime().now_us() + 120 * kSecond;
        for (; cluster_.runtime().now_us() < end_us; cluster_.runtime().run_for(kSecond / 20)) {
            if (holds(status())) return true;
        }
        return false;
    }
    Message ask_group(uint32_t group, Message request) {
        std::optional<Message> answer;
        cluster_.ask_group("client-1", group, std::move(request), 10 * kSecond,
                           [&answer](Message reply) { answer = std::move(reply); });
        cluster_.runtime().run_until([&answer] { return answer.has_value(); }, 20 * kSecond);
        return answer ? std::move(*answer) : Message();
    }
    Message ask(const std::string& node, const Address& actor, Message request) {
        std::optional<Message> answer;
        cluster_.runtime().node(node)->ask(actor, std::move(request), 10 * kSecond,
                                           [&answer](Message reply) { answer = std::move(reply); });
        cluster_.runtime().run_until([&answer] { return answer.has_value(); }, 20 * kSecond);
        return answer ? std::move(*answer) : Message();
    }

    SimCluster cluster_;
    RandomStream random_;
    int files_ = 0;
};

TEST(SimStandby, copies_everything_through_faults_and_delays_no_write) {
    const auto setting = [](const char* name, uint64_t otherwise) {
        const char* given = std::getenv(name);
        return given != nullptr ? std::strtoull(given, nullptr, 10) : otherwise;
    };
    const uint64_t first = setting("SANDSTORE_STANDBY_FIRST_SEED", 1);
    std::vector<uint64_t> seeds(setting("SANDSTORE_STANDBY_SEEDS", 6));
    std::iota(seeds.begin(), seeds.end(), first);
    seeds.push_back(76);  // The first node restarts after a split, and the range is still too large.
    for (const uint64_t seed : seeds) {
        if (HasFailure()) break;
        SCOPED_TRACE(testing::Message() << "seed " << seed);
        StandbyRun run(seed);
        run.begin_alone();
        run.add_standby();
        for (int round = 0; round < 5 && !HasFailure(); ++round) run.write_during_a_fault();
        if (!HasFailure() && seed % 2 == 1) run.remove_files();
        if (!HasFailure()) run.add_third_node();
    }
}

TEST(SimStandby, a_range_splits_only_together_with_its_copy_and_is_not_merged) {
    for (uint64_t seed = 1; seed <= 3 && !HasFailure(); ++seed) {
        SCOPED_TRACE(testing::Message() << "seed " << seed);
        StandbyRun run(seed);
        run.begin_alone();
        run.add_standby();
        run.split_while_the_standby_is_down();
        run.expect_no_merge();
    }
}

// Each chunk takes a minute, and a node protects a fetched chunk for three.
TEST(SimStandby, a_slow_first_copy_is_never_undone_and_does_not_fail_health) {
    StandbyRun run(1, 15);
    run.begin_alone();
    run.add_standby_to_old_data();
}

}  // namespace
}  // namespace sandstore
