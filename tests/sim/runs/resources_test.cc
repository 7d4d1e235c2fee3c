// Nodes that run out of memory or disk space: growth is refused, deletes continue, and writes resume afterwards.
#include <gtest/gtest.h>

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "actors/raft/raft_node.h"
#include "runtime/disk/disk_call.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "tests/sim/runs/time_units.h"
#include "tests/sim/sim_cluster.h"

namespace sandstore {
namespace {

constexpr uint64_t kSmallLimitBytes = uint64_t{1} << 20;
constexpr size_t kFillerBytes = 16'000;
constexpr int kFillRowsMax = 2000;

class LimitedCluster {
 public:
    LimitedCluster(uint64_t seed, SimOptions options) : cluster_(3, seed, with_monitor(std::move(options))) {
        cluster_.start_all();
        const auto is_ready = [this] {
            const std::string leader = cluster_.leader();
            return !leader.empty() && cluster_.core_of(leader)->configuration().feature_level() == kFeatureLevel;
        };
        EXPECT_TRUE(cluster_.runtime().run_until(is_ready, 60 * kSecond));
        cluster_.add_client("client-1");
    }

    SimCluster& cluster() { return cluster_; }
    void wait(uint64_t us) { cluster_.runtime().run_for(us); }

    uint32_t make_table(const std::string& name) {
        pb::Mutation make;
        make.mutable_make_table()->set_name(name);
        const uint32_t group = cluster_.call("client-1", message_of(make))->mutation_result().groups(0).id();
        wait(2 * kSecond);
        return group;
    }
    pb::Status change_root(const pb::Mutation& mutation) {
        return cluster_.call("client-1", message_of(pb::Mutation(mutation)))->mutation_result().status();
    }
    pb::Status put(uint32_t group, int row, size_t bytes = kFillerBytes) {
        pb::Mutation mutation;
        pb::TableRow* put = mutation.mutable_change_rows()->add_changes()->mutable_put();
        put->set_key(key_of_row(row));
        put->set_value(std::string(bytes, 'v'));
        return ask(group, message_of(std::move(mutation)))->mutation_result().status();
    }
    pb::Status remove_before(uint32_t group, int row, int from = 0) {
        pb::Mutation mutation;
        pb::KeyRange* range = mutation.mutable_change_rows()->add_changes()->mutable_remove();
        range->set_from(key_of_row(from));
        range->set_to(key_of_row(row));
        return ask(group, message_of(std::move(mutation)))->mutation_result().status();
    }
    uint64_t count_rows(uint32_t group) {
        pb::Query query;
        query.mutable_digest_rows();
        return ask(group, message_of(std::move(query)))->query_result().digest().rows();
    }
    // Puts rows into the groups in turn until a refusal has lasted for ten seconds. Returns how many were stored.
    int fill(const std::vector<uint32_t>& groups, pb::Status* refusal) {
        for (int row = 0; row < kFillRowsMax; ++row) {
            const uint32_t group = groups[row % groups.size()];
            if (put(group, row).code() == pb::STATUS_OK) continue;
            wait(10 * kSecond);
            *refusal = put(group, row);
            if (refusal->code() != pb::STATUS_OK) return row;
        }
        return kFillRowsMax;
    }
    const RaftCore& core(const std::string& node, uint32_t group) {
        return *static_cast<RaftNode*>(cluster_.runtime().node(node)->actor({pb::ACTOR_RAFT, group}))->core();
    }

 private:
    static SimOptions with_monitor(SimOptions options) {
        options.monitors_resources = true;
        options.snapshot_log_bytes = uint64_t{64} << 20;
        return options;
    }
    static std::string key_of_row(int row) { return str_format("%06d", row); }
    Message ask(uint32_t group, Message message) {
        std::optional<Message> answer;
        cluster_.ask_group("client-1", group, std::move(message), 20 * kSecond,
                           [&answer](Message reply) { answer = std::move(reply); });
        EXPECT_TRUE(cluster_.runtime().run_until([&answer] { return answer.has_value(); }, 40 * kSecond));
        return answer ? std::move(*answer) : Message();
    }

    SimCluster cluster_;
};

SimOptions with_small_follower() {
    SimOptions options;
    options.memory_limits["node-3"] = kSmallLimitBytes;
    options.priorities["node-3"] = 0;
    return options;
}

TEST(MemoryLimit, a_full_follower_stops_growth_in_the_groups_of_one_service_until_rows_are_deleted) {
    LimitedCluster limited(1, with_small_follower());
    const uint32_t busy = limited.make_table("busy");
    const uint32_t idle = limited.make_table("idle");
    ASSERT_EQ(limited.put(idle, 0, 1).code(), pb::STATUS_OK);
    limited.wait(10 * kSecond);
    ASSERT_TRUE(limited.core("node-3", idle).is_asleep());

    pb::Status refusal;
    const int rows = limited.fill({busy}, &refusal);
    EXPECT_EQ(refusal.code(), pb::STATUS_ENOSPC);
    EXPECT_NE(refusal.message().find("node-3 has reached its memory limit"), std::string::npos) << refusal.message();
    EXPECT_LE(rows * kFillerBytes, kSmallLimitBytes);
    EXPECT_GE(rows * kFillerBytes, kSmallLimitBytes * 3 / 4) << "the watch history must give way to rows";
    EXPECT_EQ(limited.put(idle, 1, 1).code(), pb::STATUS_ENOSPC);
    pb::Mutation mkdir;
    mkdir.mutable_make_directory()->mutable_at()->set_path("/new");
    EXPECT_EQ(limited.change_root(mkdir).code(), pb::STATUS_OK) << "files have a share of their own";
    EXPECT_EQ(limited.count_rows(busy), static_cast<uint64_t>(rows));

    limited.wait(10 * kSecond);
    ASSERT_TRUE(limited.core("node-3", idle).is_asleep());
    ASSERT_EQ(limited.remove_before(busy, rows / 4).code(), pb::STATUS_OK);
    limited.wait(kSecond);
    EXPECT_EQ(limited.put(idle, 1, 1).code(), pb::STATUS_OK);
    EXPECT_EQ(limited.put(busy, rows).code(), pb::STATUS_OK);
}

TEST(MemoryLimit, a_follower_that_was_down_does_not_catch_up_beyond_what_it_can_hold) {
    SimOptions options = with_small_follower();
    options.append_bytes_max = 300'000;
    options.append_window = 1;
    LimitedCluster limited(2, options);
    const uint32_t group = limited.make_table("rows");
    limited.cluster().kill("node-3");
    for (int row = 0; row < 60; ++row) ASSERT_EQ(limited.put(group, row, 100'000).code(), pb::STATUS_OK);
    limited.cluster().start("node-3");
    limited.wait(10 * kSecond);
    EXPECT_LT(limited.core("node-3", group).resources().memory_used_bytes, 4 * kSmallLimitBytes);
    EXPECT_EQ(limited.put(group, 60).code(), pb::STATUS_ENOSPC);
    EXPECT_EQ(limited.remove_before(group, 60).code(), pb::STATUS_OK);
}

// The parameter is the number of tables that share the log.
class FullDiskOfRows : public testing::TestWithParam<int> {};

TEST_P(FullDiskOfRows, deleting_half_of_the_rows_lets_writes_resume) {
    LimitedCluster limited(GetParam(), {});
    SimCluster& cluster = limited.cluster();
    const uint32_t idle = limited.make_table("idle");
    ASSERT_EQ(limited.put(idle, 0, 1).code(), pb::STATUS_OK);
    std::vector<uint32_t> groups;
    groups.reserve(GetParam());
    for (int i = 0; i < GetParam(); ++i) groups.push_back(limited.make_table(str_cat("table-", i)));
    for (const std::string& id : cluster.ids()) {
        cluster.disk(id).set_capacity(cluster.disk(id).used_bytes() + (uint64_t{3} << 20));
    }
    pb::Status refusal;
    const int rows = limited.fill(groups, &refusal);
    ASSERT_EQ(refusal.code(), pb::STATUS_ENOSPC) << refusal.message();

    // What was stored survives on a single snapshot, and a new session opens on the full disk.
    for (const std::string& id : cluster.ids()) cluster.power_cut(id);
    cluster.start_all();
    limited.wait(5 * kSecond);
    for (const uint32_t group : groups) ASSERT_EQ(limited.remove_before(group, rows / 2).code(), pb::STATUS_OK);
    limited.wait(10 * kSecond);
    for (const std::string& id : cluster.ids()) {
        EXPECT_FALSE(limited.core(id, 0).is_disk_full()) << id;
        EXPECT_FALSE(limited.core(id, idle).is_disk_full()) << id;
    }
    uint64_t left = 0;
    for (const uint32_t group : groups) left += limited.count_rows(group);
    EXPECT_EQ(left, static_cast<uint64_t>(rows - rows / 2));
    EXPECT_EQ(limited.count_rows(idle), 1u);
    EXPECT_EQ(limited.put(groups[0], rows).code(), pb::STATUS_OK);
}

INSTANTIATE_TEST_SUITE_P(Tables, FullDiskOfRows, testing::Values(1, 4));

// The parameter is the seed, which also chooses the caches.
class FullDiskOfPages : public testing::TestWithParam<int> {};

TEST_P(FullDiskOfPages, deleting_everything_in_any_order_restores_writes) {
    constexpr uint64_t kSpaceBytes = uint64_t{8} << 20;
    constexpr uint64_t kForeignBytes = uint64_t{28} << 20;  // The reserves are fractions of the whole disk.
    constexpr size_t kRowBytes = 8000;
    const int seed = GetParam();
    LimitedCluster limited(seed, {.disk_reserve_bytes = uint64_t{4} << 20, .pages_state = true});
    SimCluster& cluster = limited.cluster();
    const uint32_t group = limited.make_table("rows");
    for (const std::string& id : cluster.ids()) {
        DiskCall foreign;
        foreign.replace("foreign", Payload(std::string(kForeignBytes, 'f')));
        Payload unused;
        cluster.disk(id).execute(foreign.request, foreign.payload, &unused);
        const bool is_smaller = id == "node-3" && seed % 2 == 0;
        cluster.disk(id).set_capacity(cluster.disk(id).used_bytes() + kSpaceBytes / 4 * (is_smaller ? 3 : 4));
    }
    const auto scattered = [](int row) { return row * 7919 % 100'003; };
    int rows = 0;
    for (int refusals = 0; refusals < 3; ++rows) {
        const pb::Status status = limited.put(group, scattered(rows), kRowBytes);
        if (status.code() == pb::STATUS_OK) continue;
        ASSERT_EQ(status.code(), pb::STATUS_ENOSPC) << status.message();
        ++refusals;
        limited.wait(10 * kSecond);
    }
    for (int row = 0; row < rows; ++row) {
        if (seed % 3 == 0 && row % 200 == 0) {
            for (const std::string& id : cluster.ids()) cluster.power_cut(id);
            cluster.start_all();
        }
        ASSERT_EQ(limited.remove_before(group, scattered(row) + 1, scattered(row)).message(), "")
            << row << " of " << rows;
    }
    limited.wait(40 * kSecond);
    EXPECT_EQ(limited.count_rows(group), 0U);
    for (const std::string& id : cluster.ids()) EXPECT_FALSE(limited.core(id, group).is_disk_full()) << id;
    for (int row = 0; row < 20; ++row) ASSERT_EQ(limited.put(group, row, kRowBytes).message(), "");
}

INSTANTIATE_TEST_SUITE_P(Seeds, FullDiskOfPages, testing::Range(1, 7));

// node-3 has missed all rows of a paged table, and receives them at a few KiB a second.
class SlowTransfer : public testing::Test {
 protected:
    static constexpr int kRows = 200;

    void SetUp() override {
        cluster.kill("node-3");
        for (int row = 0; row < kRows; ++row) {
            ASSERT_EQ(limited.put(group, row).message(), "");
            if (row < kRows - 2) continue;
            for (const char* id : {"node-1", "node-2"}) take_snapshot(id);
        }
        cluster.on_deliver = [this](const std::string& id, const Message& message) {
            if (id != "node-3" || !message->has_install_snapshot() || message->to_instance() != group) return;
            sender = message->from_node();
            sent.insert(message->install_snapshot().meta().index());
            was_urgent = was_urgent || message->install_snapshot().is_urgent();
        };
        for (const char* id : {"node-1", "node-2"}) cluster.network().slow_down(id, "node-3", 100'000);
        cluster.start("node-3");
        ASSERT_TRUE(cluster.runtime().run_until([this] { return !sent.empty(); }, 20 * kSecond));
    }
    void take_snapshot(const std::string& id) {
        cluster.runtime().node(id)->ask({pb::ACTOR_RAFT, group}, message_of(pb::RequestSnapshot()), kSecond,
                                        [](Message) {});
        limited.wait(kSecond / 5);
    }
    const RaftNode& raft(const std::string& id) {
        return *static_cast<RaftNode*>(cluster.runtime().node(id)->actor({pb::ACTOR_RAFT, group}));
    }
    bool has_caught_up() {
        return limited.core("node-3", group).commit_index() == limited.core(sender, group).commit_index();
    }

    LimitedCluster limited{1,
                           {.append_window = 1,
                            .disk_reserve_bytes = uint64_t{4} << 20,
                            .snapshot_piece_bytes = 512,
                            .priorities = {{"node-3", 0}},
                            .pages_state = true}};
    SimCluster& cluster = limited.cluster();
    const uint32_t group = limited.make_table("rows");
    std::string sender;
    std::set<uint64_t> sent;
    bool was_urgent = false;
};

TEST_F(SlowTransfer, pins_one_checkpoint_while_others_come_and_go) {
    for (int round = 0; round < 4; ++round) {
        const uint64_t before = raft(sender).snapshot_index();
        for (int row = 0; row < 20; ++row) ASSERT_EQ(limited.put(group, row).message(), "");
        limited.wait(15 * kSecond);
        EXPECT_GT(raft(sender).snapshot_index(), before);
        ASSERT_EQ(raft(sender).snapshots().size(), 2U);
        EXPECT_EQ(raft(sender).snapshots().back().index(), *sent.begin());
    }
    // Checkpoints right after the transfer leave the log that node-3 needs next.
    ASSERT_TRUE(cluster.runtime().run_until([this] { return raft("node-3").snapshot_index() >= *sent.begin(); },
                                            900 * kSecond));
    for (int row = 0; row < 4; ++row) {
        ASSERT_EQ(limited.put(group, row).message(), "");
        take_snapshot(sender);
    }
    limited.wait(60 * kSecond);
    EXPECT_TRUE(has_caught_up());
    EXPECT_EQ(sent.size(), 1U);
    EXPECT_FALSE(was_urgent);
    EXPECT_EQ(raft(sender).snapshots().size(), 1U);
    EXPECT_GT(limited.core(sender, group).first_index(), raft(sender).snapshot_index());
}

TEST_F(SlowTransfer, gives_way_to_deletes_on_a_full_disk) {
    for (const char* id : {"node-1", "node-2"}) {
        DiskCall foreign;  // The reserves are fractions of the whole disk.
        foreign.replace("foreign", Payload(std::string(size_t{28} << 20, 'f')));
        Payload unused;
        cluster.disk(id).execute(foreign.request, foreign.payload, &unused);
        cluster.disk(id).set_capacity(cluster.disk(id).used_bytes() + (uint64_t{5} << 20));
    }
    int rows = kRows;
    const auto fill = [&] {
        for (int refusals = 0; refusals < 3; ++refusals) {
            while (limited.put(group, rows).code() == pb::STATUS_OK) ++rows;
            limited.wait(10 * kSecond);
        }
        return rows;
    };
    const int stored = fill();
    EXPECT_TRUE(was_urgent);
    ASSERT_EQ(limited.remove_before(group, stored / 4).message(), "");
    EXPECT_GT(fill() - stored, stored / 8);
    EXPECT_TRUE(cluster.runtime().run_until([this] { return has_caught_up(); }, 900 * kSecond));
}

}  // namespace
}  // namespace sandstore
