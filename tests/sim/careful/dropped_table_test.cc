// A table is dropped and created again while a client keeps its route to the old group. Once the new table exists, that
// group must neither acknowledge a write nor serve a read, wherever its replicas are.
#include <gtest/gtest.h>

#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/table.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "tests/sim/runs/time_units.h"
#include "tests/sim/sim_cluster.h"

namespace sandstore {
namespace {

constexpr uint64_t kLostAfterUs = 120 * kSecond;

// Five voters, so that the root group and the table can each keep a majority on one side of a partition.
class DroppedTableRun {
 public:
    explicit DroppedTableRun(uint64_t seed, bool lease_reads = false) : cluster(5, seed, options(lease_reads)) {
        cluster.start_all();
        cluster.add_client("operator");
        cluster.add_client("writer");
        cluster.runtime().run_for(3 * kSecond);
        const Message made = create(30 * kSecond);
        group_ = made->mutation_result().groups(0).id();
        for (const pb::GroupReplica& replica : made->mutation_result().groups(0).replicas())
            replicas.push_back(replica.node());
        EXPECT_TRUE(old_group_accepts_write());
    }

    Message create(uint64_t timeout_us) {
        pb::Mutation mutation;
        mutation.mutable_make_table()->set_name("jobs");
        return cluster.call("operator", message_of(std::move(mutation)), timeout_us);
    }

    bool can_create(uint64_t timeout_us = 30 * kSecond) {
        return !create(timeout_us)->mutation_result().groups().empty();
    }

    bool drop() {
        pb::Mutation mutation;
        mutation.mutable_remove_table()->set_name("jobs");
        const Message reply = cluster.call("operator", message_of(std::move(mutation)));
        return reply->has_mutation_result() && reply->mutation_result().status().code() == pb::STATUS_OK;
    }

    bool old_group_accepts_write() {
        pb::Mutation mutation;
        mutation.mutable_change_rows()->add_changes()->mutable_put()->set_key("row");
        std::optional<Message> answer;
        cluster.ask_group("writer", group_, message_of(std::move(mutation)), 15 * kSecond,
                          [&answer](Message reply) { answer = std::move(reply); });
        cluster.runtime().run_until([&answer] { return answer.has_value(); }, 30 * kSecond);
        return (*answer)->has_mutation_result() && (*answer)->mutation_result().status().code() == pb::STATUS_OK;
    }

    // Asks on the node itself, so that no time passes in finding it.
    bool serves_read_on(const std::string& node) {
        pb::Query query;
        *query.mutable_read_rows()->mutable_range() = Table::all();
        const Message reply = ask_node(node, {pb::ACTOR_FILES, group_}, message_of(std::move(query)));
        return reply->query_result().rows().rows_size() == 1;
    }

    std::string old_leader() {
        for (const std::string& node : replicas) {
            if (serves_read_on(node)) return node;
        }
        return "";
    }

    bool remove_member(const std::string& node) {
        pb::ChangeMembership request;
        request.add_changes()->set_kind(pb::ChangeMembership::Change::REMOVE);
        request.mutable_changes(0)->set_node_id(node);
        const Message reply = ask_node(cluster.leader(), pb::ACTOR_RAFT, message_of(std::move(request)));
        return reply->has_membership_changed() && reply->membership_changed().status().code() == pb::STATUS_OK;
    }

    SimCluster cluster;
    std::vector<std::string> replicas;

 private:
    static SimOptions options(bool lease_reads) {
        SimOptions options;
        options.lease_reads = lease_reads;
        options.repair_delay_us = kLostAfterUs;
        return options;
    }

    Message ask_node(const std::string& node, const Address& actor, Message request) {
        std::optional<Message> answer;
        cluster.runtime().node(node)->ask(actor, std::move(request), 2 * kSecond,
                                          [&answer](Message reply) { answer = std::move(reply); });
        cluster.runtime().run_until([&answer] { return answer.has_value(); }, 10 * kSecond);
        return std::move(*answer);
    }

    uint32_t group_ = 0;
};

constexpr uint64_t kDroppedTableSeeds = 4;

TEST(DroppedTable, its_name_is_free_at_once_in_a_healthy_cluster) {
    for (uint64_t seed = 1; seed <= kDroppedTableSeeds; ++seed) {
        DroppedTableRun run(seed);
        ASSERT_TRUE(run.drop());
        ASSERT_TRUE(run.can_create(kSecond));
        EXPECT_EQ(run.old_leader(), "");
        EXPECT_FALSE(run.old_group_accepts_write());
    }
}

TEST(DroppedTable, its_name_is_reserved_while_a_majority_is_cut_off) {
    for (uint64_t seed = 1; seed <= kDroppedTableSeeds; ++seed) {
        DroppedTableRun run(seed);
        const std::set<std::string> cut_off = {run.replicas[0], run.replicas[1]};
        run.cluster.network().partition(cut_off);
        ASSERT_TRUE(run.drop());
        EXPECT_TRUE(run.old_group_accepts_write());
        // The reservation outlasts a restart of the root leader, or of a node that is cut off.
        const std::string restarted = seed % 2 == 0 ? run.cluster.leader() : run.replicas[0];
        run.cluster.power_cut(restarted);
        run.cluster.start(restarted);
        const Message refused = run.create(15 * kSecond);
        EXPECT_NE(refused->ShortDebugString().find("may still accept writes"), std::string::npos);

        run.cluster.network().heal();
        ASSERT_TRUE(run.can_create());
        run.cluster.network().partition(cut_off);
        for (const std::string& node : cut_off) {
            run.cluster.power_cut(node);
            run.cluster.start(node);
        }
        EXPECT_FALSE(run.old_group_accepts_write());
    }
}

TEST(DroppedTable, without_the_reservation_the_old_group_acknowledges_writes) {
    planted_fault = "dropped-table-not-fenced";
    DroppedTableRun run(1);
    run.cluster.network().partition({run.replicas[0], run.replicas[1]});
    EXPECT_TRUE(run.drop() && run.can_create() && run.old_group_accepts_write());
    planted_fault.clear();
}

TEST(DroppedTable, a_leader_that_is_cut_off_alone_delays_the_name_only_by_its_read_lease) {
    for (uint64_t seed = 1; seed <= 2 * kDroppedTableSeeds; ++seed) {
        DroppedTableRun run(seed, true);
        const std::string leader = run.old_leader();
        run.cluster.network().partition({leader});
        ASSERT_TRUE(run.drop() && run.can_create());
        EXPECT_FALSE(run.serves_read_on(leader)) << "seed " << seed;
        EXPECT_FALSE(run.old_group_accepts_write());
    }
}

TEST(DroppedTable, without_a_majority_it_is_dropped_and_its_name_is_free_when_the_lost_nodes_are_removed) {
    DroppedTableRun run(1);
    run.cluster.kill(run.replicas[0]);
    run.cluster.kill(run.replicas[1]);
    ASSERT_TRUE(run.drop());
    EXPECT_FALSE(run.can_create(5 * kSecond));
    ASSERT_TRUE(run.remove_member(run.replicas[0]));
    EXPECT_TRUE(run.can_create());
}

TEST(DroppedTable, its_name_is_free_when_its_majority_has_been_down_for_the_repair_delay) {
    DroppedTableRun run(1);
    run.cluster.kill(run.replicas[0]);
    run.cluster.kill(run.replicas[1]);
    ASSERT_TRUE(run.drop());
    EXPECT_FALSE(run.can_create(kLostAfterUs / 2));
    EXPECT_TRUE(run.can_create(kLostAfterUs));
}

}  // namespace
}  // namespace sandstore
