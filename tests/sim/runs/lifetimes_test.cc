// Lifetimes and feature levels of table groups, in a whole simulated cluster.
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>

#include "actors/raft/feature_level.h"
#include "actors/raft/raft_node.h"
#include "runtime/message_of.h"
#include "tests/sim/runs/time_units.h"
#include "tests/sim/sim_cluster.h"

namespace sandstore {
namespace {

class Lifetimes : public testing::Test {
 protected:
    Lifetimes() {
        cluster_.start_all();
        EXPECT_TRUE(cluster_.runtime().run_until([this] { return level_of(0) == kFeatureLevel; }, 60 * kSecond));
        cluster_.add_client("client-1");
        pb::Mutation make;
        make.mutable_make_table()->set_name("jobs");
        table_ = mutate(0, std::move(make)).groups(0).id();
    }

    const RaftCore* core_in(const std::string& node, uint32_t group) {
        Dispatcher* dispatcher = cluster_.runtime().node(node);
        const auto* raft =
            dispatcher == nullptr ? nullptr : static_cast<RaftNode*>(dispatcher->actor({pb::ACTOR_RAFT, group}));
        return raft == nullptr ? nullptr : raft->core();
    }
    std::string leader_of(uint32_t group) {
        for (const char* node : {"node-1", "node-2", "node-3"}) {
            const RaftCore* core = core_in(node, group);
            if (core != nullptr && core->is_leader()) return node;
        }
        return "";
    }
    uint32_t level_of(uint32_t group) {
        const std::string leader = leader_of(group);
        return leader.empty() ? 0 : core_in(leader, group)->configuration().feature_level();
    }
    pb::MutationResult mutate(uint32_t group, pb::Mutation mutation) {
        std::optional<Message> answer;
        cluster_.ask_group("client-1", group, message_of(std::move(mutation)), 20 * kSecond,
                           [&answer](Message reply) { answer = std::move(reply); });
        cluster_.runtime().run_until([&answer] { return answer.has_value(); }, 40 * kSecond);
        return answer ? (*answer)->mutation_result() : pb::MutationResult();
    }
    void transfer(uint32_t group, const std::string& node) {
        for (int i = 0; i < 100 && leader_of(group) != node; ++i) {
            pb::TransferLeadership request;
            request.set_node_id(node);
            if (const std::string leader = leader_of(group); !leader.empty()) {
                cluster_.runtime().node(leader)->send(Address(pb::ACTOR_RAFT, group), message_of(std::move(request)));
            }
            cluster_.runtime().run_until([&] { return leader_of(group) == node; }, kSecond / 10);
        }
        ASSERT_EQ(leader_of(group), node);
    }
    // Lets the group idle, restarts a follower and makes it the leader. Returns the former leader, which has counted
    // the idle time that the new one cannot know of.
    std::string lead_by_restarted_node(uint32_t group) {
        cluster_.runtime().run_for(30 * kSecond);
        std::string former = leader_of(group);
        const std::string restarted = former == "node-1" ? "node-2" : "node-1";
        cluster_.kill(restarted);
        cluster_.start(restarted);
        cluster_.runtime().run_for(2 * kSecond);
        transfer(group, restarted);
        return former;
    }
    uint64_t lease_rows() {
        pb::Mutation lease;
        lease.mutable_lease_rows()->set_lifetime_us(20 * kSecond);
        return mutate(table_, std::move(lease)).lease_id();
    }
    pb::StatusCode put_with(uint64_t lease) {
        pb::Mutation mutation;
        pb::TableRow* row = mutation.mutable_change_rows()->add_changes()->mutable_put();
        row->set_key("master");
        row->set_lease_id(lease);
        return mutate(table_, std::move(mutation)).status().code();
    }
    pb::MutationResult hold(uint64_t id) {
        pb::Mutation mutation;
        mutation.mutable_hold_chunks()->set_hold_id(id);
        mutation.mutable_hold_chunks()->set_lifetime_us(20 * kSecond);
        return mutate(0, std::move(mutation));
    }

    SimCluster cluster_{3, 1};
    uint32_t table_ = 0;
};

TEST_F(Lifetimes, a_row_lease_lasts_its_time_and_no_longer_across_leader_changes) {
    lease_rows();
    cluster_.runtime().run_for(21 * kSecond);  // Its expiry is the last entry before the idle period.
    const std::string former = lead_by_restarted_node(table_);
    const uint64_t lease = lease_rows();
    cluster_.runtime().run_for(10 * kSecond);
    transfer(table_, former);
    cluster_.runtime().run_for(8 * kSecond);
    EXPECT_EQ(put_with(lease), pb::STATUS_OK);
    cluster_.runtime().run_for(3 * kSecond);
    EXPECT_EQ(put_with(lease), pb::STATUS_ENOENT);
}

TEST_F(Lifetimes, a_hold_of_the_root_group_lasts_its_time_across_leader_changes) {
    const std::string former = lead_by_restarted_node(0);
    const uint64_t id = hold(0).hold_id();
    transfer(0, former);
    cluster_.runtime().run_for(18 * kSecond);
    EXPECT_EQ(hold(id).hold_id(), id);
}

TEST_F(Lifetimes, a_table_gets_the_level_of_the_root_group_and_then_stays_idle) {
    ASSERT_TRUE(cluster_.runtime().run_until([this] { return level_of(table_) == kFeatureLevel; }, 5 * kSecond));
    cluster_.runtime().run_for(10 * kSecond);
    int messages = 0;
    cluster_.on_deliver = [&](const std::string&, const Message& message) {
        messages += message->to_instance() == table_ && message->to_actor() == pb::ACTOR_RAFT ? 1 : 0;
    };
    cluster_.runtime().run_for(10 * kSecond);
    cluster_.on_deliver = nullptr;
    EXPECT_EQ(messages, 0);
}

}  // namespace
}  // namespace sandstore
