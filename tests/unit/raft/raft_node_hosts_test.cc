// RaftNode: members without the log, as the leader tells them, and as they go by it.
#include "tests/unit/raft/raft_node_fixture.h"

namespace sandstore {
namespace {

using Change = pb::ChangeMembership::Change;

class HostsTest : public RaftNodeTest {
 protected:
    // This node, without a log; of the cluster it knows what it is told.
    void wait_as_host() {
        pb::StartRaft start;
        start.set_node_id("node-6");
        start.set_join(true);
        kit.deliver(message_of(std::move(start)), pb::ACTOR_BOOTSTRAP);
        kit.deliver(message_of(empty_log()), pb::ACTOR_LOG);
        kit.deliver(message_of(pb::StateMachineReady()), pb::ACTOR_STATE_MACHINE);
        kit.deliver(message_of(pb::SnapshotsRecovered()), pb::ACTOR_SNAPSHOTS);
        kit.drop_effects();
    }
    void tell(const char* leader, uint64_t term, uint64_t index, std::vector<std::string> hosts = {"node-6"}) {
        pb::ClusterFacts facts;
        facts.set_term(term);
        facts.set_index(index);
        for (const char* voter : {"node-1", "node-2", "node-3"}) facts.mutable_configuration()->add_voters(voter);
        for (std::string& host : hosts) facts.mutable_configuration()->add_hosts(std::move(host));
        kit.deliver(message_of(std::move(facts)), peer(leader));
    }
    void tell_that_this_node_is_a_host(uint64_t term, uint64_t index) {
        pb::ClusterFacts facts;
        facts.set_term(term);
        facts.set_index(index);
        for (const char* voter : {"node-2", "node-3"}) facts.mutable_configuration()->add_voters(voter);
        facts.mutable_configuration()->add_hosts("node-1");
        kit.deliver(message_of(std::move(facts)), peer("node-2"));
    }
    pb::RaftStatus status() {
        const uint64_t id = kit.request(message_of(pb::RaftStatusRequest()), pb::ACTOR_STATUS);
        return kit.take_answer(id)->raft_status();
    }
    std::string leader_announced() {
        const std::optional<Message> role = kit.try_take(Body::kRoleChanged);
        const std::string leader = role ? (*role)->role_changed().leader_id() : "nobody new";
        kit.drop_effects();
        return leader;
    }
    void add_host(const char* node) {
        pb::ChangeMembership request;
        request.add_changes()->set_kind(Change::ADD_HOST);
        request.mutable_changes(0)->set_node_id(node);
        kit.request(message_of(std::move(request)), pb::ACTOR_STATUS);
    }
};

TEST_F(HostsTest, the_leader_tells_them_who_belongs_to_the_cluster_when_it_is_committed) {
    lead();
    commit("first");
    pb::ChangeMembership raise;
    raise.set_raise_feature_level(kHostsLevel);
    for (const char* name : {"node-2", "node-3"}) {
        pb::HeartbeatReply reply;
        reply.set_term(node().core()->term());
        reply.set_feature_level(kHostsLevel);
        kit.deliver(message_of(std::move(reply)), peer(name));
    }
    kit.request(message_of(std::move(raise)), pb::ACTOR_STATUS);
    commit("second");
    kit.drop_effects();
    add_host("node-6");
    persist_all();
    EXPECT_FALSE(kit.has(Body::kClusterFacts)) << "it may be taken back";
    acknowledge("node-2", node().core()->last_index());
    const Message told = kit.take(Body::kClusterFacts);
    EXPECT_EQ(told->to_node(), "node-6");
    EXPECT_EQ(told->cluster_facts().term(), node().core()->term());
    EXPECT_EQ(told->cluster_facts().configuration().hosts(0), "node-6");
    EXPECT_FALSE(node().core()->peers().contains("node-6")) << "it gets nothing of the log, and counts for nothing";
}

TEST_F(HostsTest, a_host_knows_who_leads_and_asks_it_what_must_be_true_now) {
    wait_as_host();
    tell("node-2", 5, 40);
    EXPECT_EQ(leader_announced(), "node-2");
    EXPECT_EQ(status().leader_id(), "node-2");
    EXPECT_EQ(status().configuration().hosts_size(), 1);
    EXPECT_FALSE(status().removed());
    const uint64_t read = kit.request(message_of(pb::ReadIndex()), pb::ACTOR_GROUPS);
    const Message forwarded = kit.take(Body::kReadIndex);
    EXPECT_EQ(forwarded->to_node(), "node-2");
    pb::ReadIndexReply index;
    index.set_index(77);
    kit.answer(forwarded, message_of(std::move(index)));
    EXPECT_EQ(kit.take_answer(read)->read_index_reply().index(), 77u);
}

TEST_F(HostsTest, a_host_believes_the_leader_of_the_highest_term) {
    wait_as_host();
    tell("node-2", 5, 40);
    EXPECT_EQ(leader_announced(), "node-2");
    tell("node-1", 4, 50);
    EXPECT_EQ(leader_announced(), "nobody new");
    tell("node-3", 6, 40);
    EXPECT_EQ(leader_announced(), "node-3");
}

TEST_F(HostsTest, a_host_stops_when_the_cluster_is_of_a_level_that_it_does_not_know) {
    wait_as_host();
    pb::ClusterFacts facts;
    facts.set_term(5);
    facts.mutable_configuration()->set_feature_level(kFeatureLevel + 1);
    kit.deliver(message_of(std::move(facts)), peer("node-2"));
    EXPECT_NE(kit.stopped().value_or("").find("upgrade this node"), std::string::npos);
}

TEST_F(HostsTest, a_leader_that_falls_silent_is_none) {
    wait_as_host();
    tell("node-2", 5, 40);
    EXPECT_EQ(leader_announced(), "node-2");
    kit.advance(10'000'000);
    EXPECT_EQ(leader_announced(), "");
    tell("node-2", 5, 40);
    EXPECT_EQ(leader_announced(), "node-2");
}

TEST_F(HostsTest, a_host_hears_that_it_was_removed) {
    wait_as_host();
    tell("node-2", 5, 40);
    tell("node-2", 5, 41, {});
    EXPECT_TRUE(status().removed());
}

// A new log is of the first level, until the leader has heard what all programs know.
TEST_F(HostsTest, members_change_though_there_are_hosts_and_the_log_is_of_an_older_level) {
    hosts = {"node-6"};
    lead();
    commit("first");
    ASSERT_LT(node().core()->configuration().feature_level(), kHostsLevel);
    pb::ChangeMembership leave;
    leave.add_changes()->set_kind(Change::LEAVE);
    leave.mutable_changes(0)->set_node_id("node-6");
    kit.request(message_of(std::move(leave)), pb::ACTOR_STATUS);
    EXPECT_EQ(node().core()->configuration().message().leaving_size(), 1);
    EXPECT_TRUE(node().core()->configuration().is_host("node-6"));
}

// What it told others says nothing about itself.
TEST_F(HostsTest, a_leader_that_is_removed_knows_it) {
    lead();
    commit("first");
    acknowledge("node-3", node().core()->last_index());
    pb::HeartbeatReply successor;
    successor.set_term(node().core()->term());
    successor.set_election_priority(kElectionPriorityDefault);
    kit.deliver(message_of(std::move(successor)), peer("node-3"));
    pb::ChangeMembership remove;
    remove.add_changes()->set_kind(Change::REMOVE);
    remove.mutable_changes(0)->set_node_id("node-1");
    kit.request(message_of(std::move(remove)), pb::ACTOR_STATUS);
    persist_all();
    for (const char* name : {"node-2", "node-3"}) acknowledge(name, node().core()->last_index());
    ASSERT_FALSE(node().core()->is_leader());
    EXPECT_TRUE(status().removed());
}

// No vote response tells it: a learner, for example, never asks for votes.
TEST_F(HostsTest, a_node_that_missed_its_removal_from_the_log_becomes_a_host) {
    begin(empty_log());
    follow("node-2", 2);
    tell_that_this_node_is_a_host(2, 40);
    EXPECT_EQ(status().configuration_index(), 1U) << "it still follows the log";
    while (!node().core()->leader_id().empty()) ASSERT_TRUE(kit.fire_next_timer());
    kit.drop_effects();
    tell_that_this_node_is_a_host(2, 40);
    EXPECT_EQ(status().leader_id(), "node-2");
    EXPECT_FALSE(status().removed());
    ASSERT_TRUE(kit.has(Body::kConfigurationChanged));
    EXPECT_EQ(kit.take(Body::kConfigurationChanged)->configuration_changed().index(), 40U);
}

TEST_F(HostsTest, a_host_does_not_report_the_damage_of_its_former_replica) {
    begin(empty_log());
    follow("node-2", 2);
    pb::Applied applied;
    applied.mutable_size()->set_database(1);
    kit.deliver(message_of(std::move(applied)), {pb::ACTOR_STATE_MACHINE});
    pb::StateDamaged damaged;
    damaged.set_database(1);
    damaged.set_why("checksum mismatch");
    kit.deliver(message_of(std::move(damaged)), {pb::ACTOR_STATE_MACHINE});
    while (!node().core()->leader_id().empty()) ASSERT_TRUE(kit.fire_next_timer());
    ASSERT_EQ(status().state_damage(), "checksum mismatch");
    tell_that_this_node_is_a_host(2, 40);
    EXPECT_EQ(status().state_damage(), "");
}

TEST_F(HostsTest, a_late_member_list_does_not_override_a_newer_log) {
    pb::SnapshotsRecovered snapshots;
    *snapshots.add_snapshots() = meta(50, 3);
    snapshots.mutable_snapshots(0)->set_configuration_index(45);
    pb::LogRecovered recovered;
    recovered.set_first_index(51);
    recovered.set_last_index(50);
    recovered.mutable_hard_state()->set_term(3);
    begin(recovered, snapshots);
    pb::SnapshotRestored restored;
    restored.set_index(50);
    kit.answer(kit.take(Body::kRestoreSnapshot), message_of(std::move(restored)));
    tell_that_this_node_is_a_host(3, 40);
    EXPECT_EQ(status().leader_id(), "");
    EXPECT_EQ(status().configuration_index(), 45U);
}

TEST_F(HostsTest, who_has_the_log_goes_by_that) {
    lead();
    commit("first");
    kit.drop_effects();
    tell("node-2", 9, 99);
    EXPECT_EQ(leader_announced(), "nobody new");
    EXPECT_EQ(status().leader_id(), "node-1");
}

}  // namespace
}  // namespace sandstore
