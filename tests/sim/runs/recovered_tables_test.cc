// A table that lost two of its three nodes goes on with the third, in a cluster that lives. Then the two come back
// together, with all that they had: they would be the old majority.
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "actors/raft/raft_node.h"
#include "client/table.h"
#include "runtime/message_of.h"
#include "runtime/random.h"
#include "tests/sim/runs/time_units.h"
#include "tests/sim/sim_cluster.h"

namespace sandstore {
namespace {

class RecoveredTable {
 public:
    explicit RecoveredTable(uint64_t seed) : cluster_(5, seed, small_logs()) {
        cluster_.start_all();
        const auto is_ready = [this] {
            const std::string leader = cluster_.leader();
            return !leader.empty() && cluster_.core_of(leader)->configuration().feature_level() >= 6;
        };
        EXPECT_TRUE(cluster_.runtime().run_until(is_ready, 60 * kSecond));
        cluster_.add_client("client-1");
        pb::Mutation make;
        make.mutable_make_table()->set_name("jobs");
        group_ = cluster_.call("client-1", message_of(std::move(make)))->mutation_result().groups(0);
        // Enough for snapshots of the first group that have the table: nodes know it from their start on.
        for (int i = 0; i < 30; ++i) {
            pb::Mutation fill;
            fill.mutable_make_directory()->mutable_at()->set_path("/" + std::to_string(i));
            cluster_.call("client-1", message_of(std::move(fill)));
        }
    }

    SimCluster& cluster() { return cluster_; }
    const pb::Group& group() const { return group_; }

    bool put(const std::string& value) {
        pb::Mutation mutation;
        pb::TableRow* row = mutation.mutable_change_rows()->add_changes()->mutable_put();
        row->set_key("row");
        row->set_value(value);
        return ask(message_of(std::move(mutation)), 20 * kSecond)->mutation_result().status().code() == pb::STATUS_OK;
    }
    // Nothing: nobody answered in time.
    std::optional<std::string> get(uint64_t timeout_us) {
        pb::Query query;
        *query.mutable_read_rows()->mutable_range() = Table::only("row");
        const Message reply = ask(message_of(std::move(query)), timeout_us);
        if (!reply->has_query_result() || reply->query_result().status().code() != pb::STATUS_OK) return std::nullopt;
        const pb::RowsRead& rows = reply->query_result().rows();
        return rows.rows().empty() ? "" : rows.rows(0).value();
    }
    bool recover() {
        for (int i = 0; i < 100; ++i) {
            learn();
            pb::Mutation mutation;
            mutation.mutable_recover_group()->set_id(group_.id());
            mutation.mutable_recover_group()->set_epoch(group_.epoch());
            const Message reply = cluster_.call("client-1", message_of(std::move(mutation)));
            if (reply->has_mutation_result() && reply->mutation_result().status().code() == pb::STATUS_OK) return true;
            cluster_.runtime().run_for(kSecond / 5);
        }
        return false;
    }
    // In a term of the life that is over.
    bool is_led_as_before(const std::string& node) {
        const auto* raft = static_cast<RaftNode*>(cluster_.runtime().node(node)->actor({pb::ACTOR_RAFT, group_.id()}));
        return raft != nullptr && raft->core() != nullptr && raft->core()->is_leader() &&
               raft->core()->term() < 900'000;
    }
    // Three replicas, and none on its way.
    bool await_settled() {
        for (int i = 0; i < 200; ++i) {
            learn();
            const auto stays = [](const auto& replica) { return replica.phase() == pb::GroupReplica::STAYS; };
            if (group_.replicas_size() == 3 && std::ranges::all_of(group_.replicas(), stays)) return true;
            cluster_.runtime().run_for(kSecond);
        }
        return false;
    }

 private:
    static SimOptions small_logs() {
        SimOptions options;
        options.snapshot_log_bytes = 1'000;
        return options;
    }
    void learn() {
        pb::Query query;
        query.mutable_list_groups();
        const Message reply = cluster_.call("client-1", message_of(std::move(query)));
        if (!reply->query_result().groups().empty()) group_ = reply->query_result().groups(0);
    }
    Message ask(Message message, uint64_t timeout_us) {
        std::optional<Message> answer;
        cluster_.ask_group("client-1", group_.id(), std::move(message), timeout_us,
                           [&answer](Message reply) { answer = std::move(reply); });
        cluster_.runtime().run_until([&answer] { return answer.has_value(); }, 2 * timeout_us);
        return answer ? std::move(*answer) : Message();
    }

    SimCluster cluster_;
    pb::Group group_;
};

TEST(RecoveredTables, an_old_majority_that_comes_back_serves_nothing_and_elects_nobody) {
    for (uint64_t seed = 1; seed <= 8; ++seed) {
        SCOPED_TRACE(testing::Message() << "seed " << seed);
        RecoveredTable table(seed);
        SimCluster& cluster = table.cluster();
        ASSERT_TRUE(table.put("of before"));
        std::vector<std::string> lost;
        for (const pb::GroupReplica& replica : table.group().replicas()) lost.push_back(replica.node());
        const std::string survivor = lost[seed % 3];
        std::erase(lost, survivor);
        for (const std::string& node : lost) cluster.power_cut(node);
        ASSERT_TRUE(table.recover());
        ASSERT_TRUE(table.put("of now"));

        // Some see nobody but each other and the clients for a while.
        for (const std::string& node : lost) cluster.start(node);
        if (seed % 2 == 0) cluster.network().partition({lost[0], lost[1]});
        for (int i = 0; i < 100; ++i) {
            cluster.runtime().run_for(kSecond / 20);
            for (const std::string& node : lost) ASSERT_FALSE(table.is_led_as_before(node)) << node;
        }
        cluster.network().heal();
        ASSERT_EQ(table.get(30 * kSecond), "of now");
        ASSERT_TRUE(table.await_settled());
        cluster.power_cut(survivor);
        ASSERT_EQ(table.get(30 * kSecond), "of now");
    }
}

}  // namespace
}  // namespace sandstore
