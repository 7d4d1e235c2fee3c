// A node that is not a member when it starts asks to become one.
#include "actors/raft/configuration.h"
#include "runtime/features/membership.h"
#include "runtime/node_pools.h"
#include "runtime/node_profile.h"
#include "tests/unit/cluster/bootstrap_fixture.h"

namespace sandstore {
namespace {

class SelfJoinTest : public BootstrapTest {
 protected:
    void restart_unlisted() {
        node.set_node_id("node-4");
        node.set_address("d:4");
        node.set_voters(5);
        use_peers(kThreePeers);
        pb::Identity identity;
        identity.set_cluster_id("blue");
        identity.set_node_id("node-4");
        identity.set_joined(true);
        identity.set_storage(kStorage);
        identity.set_founding("first");
        start(identity_text(identity));
        note_start();
        begin_with_new_chunks();
    }

    static pb::ClusterStatus status_of(const std::string& node_id, bool lists_node_4) {
        pb::ClusterStatus status;
        status.set_cluster_id("blue");
        status.set_leader_id("node-2");
        pb::NodeStatus& line = *status.add_nodes();
        line.set_id(node_id);
        pb::RaftConfiguration& members = *line.mutable_raft()->mutable_configuration();
        members.set_feature_level(kProfilesLevel);
        members.set_founding("first");
        members.add_voters("node-2");
        if (lists_node_4) members.add_voters("node-4");
        return status;
    }

    void answer(const pb::ClusterStatus& status) {
        kit.answer(kit.take(pb::Envelope::kClusterStatusRequest), message_of(status));
    }
};

TEST_F(SelfJoinTest, the_leader_decides_when_a_follower_still_lists_the_node) {
    restart_unlisted();
    kit.fire_next_timer();
    answer(status_of("node-1", true));
    answer(status_of("node-2", false));
    const Message request = kit.take(pb::Envelope::kChangeMembership);
    EXPECT_EQ(request->change_membership().changes(0).kind(), pb::ChangeMembership::Change::JOIN);
    EXPECT_EQ(request->change_membership().changes(0).address(), "d:4");
    // The outcome is unknown, so the node looks before it asks again.
    kit.fail(request, pb::STATUS_DEADLINE_EXCEEDED, "timeout");
    kit.fire_next_timer();
    answer(status_of("node-2", true));
    EXPECT_FALSE(kit.has(pb::Envelope::kChangeMembership));
}

TEST_F(SelfJoinTest, a_node_does_not_join_another_cluster_or_incarnation_or_an_old_feature_level) {
    restart_unlisted();
    std::vector<pb::ClusterStatus> others(3, status_of("node-2", false));
    others[0].set_cluster_id("green");
    others[1].mutable_nodes(0)->mutable_raft()->mutable_configuration()->set_founding("second");
    others[2].mutable_nodes(0)->mutable_raft()->mutable_configuration()->set_feature_level(kProfilesLevel - 1);
    for (const pb::ClusterStatus& other : others) {
        kit.fire_next_timer();
        answer(other);
        EXPECT_FALSE(kit.has(pb::Envelope::kChangeMembership));
    }
}

TEST(PlanJoin, concurrent_joiners_do_not_exceed_the_number_of_voters) {
    pb::RaftConfiguration members;
    members.set_feature_level(kProfilesLevel);
    members.add_voters("a");
    for (const std::string id : {"b", "c", "d", "e"}) {
        pb::ChangeMembership request;
        pb::ChangeMembership::Change& change = *request.add_changes();
        change.set_kind(pb::ChangeMembership::Change::JOIN);
        change.set_node_id(id);
        change.set_voters(3);
        change.set_has_log(id == "e");
        std::string problem;
        ASSERT_TRUE(plan_change(Configuration(members), request, &members, &problem)) << problem;
    }
    const auto text = [](const auto& ids) { return id_list({ids.begin(), ids.end()}); };
    EXPECT_EQ(text(members.rejoining()), "b, c");
    EXPECT_EQ(text(members.learners()), "b, c, e");
    EXPECT_EQ(text(members.hosts()), "d");
}

using ChangeOfMember = pb::ChangeMembership::Change;

pb::RaftConfiguration after_change(const pb::RaftConfiguration& now, ChangeOfMember::Kind kind,
                                   const std::string& node) {
    pb::ChangeMembership request;
    ChangeOfMember& change = *request.add_changes();
    change.set_kind(kind);
    change.set_node_id(node);
    change.set_voters(3);
    change.set_may_stand_by(node != "by-hand");
    pb::RaftConfiguration planned;
    std::string problem;
    EXPECT_TRUE(plan_change(Configuration(now), request, &planned, &problem)) << problem;
    return planned;
}

TEST(PlanJoin, the_second_node_stands_by_until_it_is_needed) {
    pb::RaftConfiguration one;
    one.set_feature_level(feature::kStandby);
    one.add_voters("a");
    const pb::RaftConfiguration two = after_change(one, ChangeOfMember::JOIN, "b");
    EXPECT_EQ(data_nodes_of(two), std::set<std::string>{"a"});
    EXPECT_EQ(expected_nodes(two), expected_nodes(one));
    EXPECT_EQ(after_change(two, ChangeOfMember::SET_PROFILE, "b").standby(), "b");
    EXPECT_EQ(after_change(two, ChangeOfMember::PROMOTE, "b").standby(), "");
    EXPECT_EQ(after_change(two, ChangeOfMember::REMOVE, "b").standby(), "");
    EXPECT_EQ(after_change(two, ChangeOfMember::LEAVE, "a").standby(), "");

    const pb::RaftConfiguration three = after_change(two, ChangeOfMember::JOIN, "c");
    EXPECT_EQ(three.candidates_size(), 2);
    EXPECT_EQ(data_nodes_of(three).size(), 3U);
    EXPECT_EQ(after_change(three, ChangeOfMember::JOIN, "d").hosts_size(), 1);
    EXPECT_EQ(after_change(three, ChangeOfMember::REMOVE, "c").standby(), "") << "it may hold data by now";

    EXPECT_EQ(after_change(one, ChangeOfMember::JOIN, "by-hand").rejoining_size(), 1);
    pb::RaftConfiguration recovered = one;
    *recovered.mutable_expected_nodes() = recorded_pools({{kVoterPool, 3}});
    EXPECT_EQ(after_change(recovered, ChangeOfMember::JOIN, "b").rejoining_size(), 1);
    one.set_feature_level(feature::kStandby - 1);
    EXPECT_EQ(after_change(one, ChangeOfMember::JOIN, "b").rejoining_size(), 1);
}

}  // namespace
}  // namespace sandstore
