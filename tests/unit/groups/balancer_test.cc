// The Balancer between the first group's log and those of others.
#include "actors/groups/balancer.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "actors/root/group_table.h"
#include "runtime/message_of.h"
#include "tests/kit/step_kit.h"

namespace sandstore {
namespace {

using Body = pb::Envelope;
using Change = pb::ChangeMembership::Change;

class BalancerTest : public testing::Test {
 protected:
    void SetUp() override {
        pb::StartBalancer start;
        start.set_node_id("n1");
        start.set_replace_delay_us(10'000'000);
        kit_.deliver(message_of(std::move(start)), {pb::ACTOR_BOOTSTRAP});
        for (const char* node : {"n2", "n3", "n4"}) {
            pb::PeerUp up;
            up.set_node_id(node);
            kit_.deliver(message_of(std::move(up)), {pb::PORT_TRANSPORT});
        }
        pb::ConfigurationChanged members;
        for (const char* node : {"n1", "n2", "n3", "n4"}) members.mutable_configuration()->add_voters(node);
        kit_.deliver(message_of(members), {pb::ACTOR_RAFT});
        group_.set_id(7);
        group_.set_epoch(20);
        for (const char* node : {"n1", "n2", "n3"}) group_.add_replicas()->set_node(node);
        tell();
        pb::RoleChanged leads;
        leads.set_role(pb::RoleChanged::LEADER);
        kit_.deliver(message_of(std::move(leads)), {pb::ACTOR_RAFT});
    }
    void tell() {
        pb::GroupsChanged changed;
        changed.set_index(group_.epoch());
        *changed.add_groups() = group_;
        kit_.deliver(message_of(std::move(changed)), {pb::ACTOR_STATE_MACHINE});
    }
    void leaves(const char* node) {
        pb::ConfigurationChanged members;
        for (const char* each : {"n1", "n2", "n3", "n4"}) members.mutable_configuration()->add_voters(each);
        members.mutable_configuration()->add_leaving(node);
        kit_.deliver(message_of(members), {pb::ACTOR_RAFT});
    }
    // What the first group is to write down; it does.
    std::string proposed() {
        const Message propose = kit_.take(Body::kPropose);
        pb::Command command;
        EXPECT_TRUE(command.ParseFromString(propose.payload.to_string()));
        const pb::ChangeGroup& change = command.mutation().change_group();
        EXPECT_EQ(change.epoch(), group_.epoch());
        group_.set_epoch(group_.epoch() + 1);
        *group_.mutable_replicas() = change.replicas();
        std::string text;
        for (const pb::GroupReplica& replica : change.replicas()) {
            text += (text.empty() ? "" : " ") + replica.node() + std::vector{"", "+", "-"}.at(replica.phase());
        }
        kit_.answer(propose, message_of(pb::ProposeReply()));
        tell();
        kit_.advance(Balancer::kSoonUs);
        return text;
    }
    // The group's leader, n2, says who votes there, and what it is asked to change.
    std::string asked_of_leader(const std::vector<std::string>& voters, const std::vector<std::string>& learners = {}) {
        const Message first = kit_.take(Body::kRaftStatusRequest);
        pb::RaftStatus status;
        status.set_leader_id("n2");
        if (first->to_node() != "n2") kit_.answer(first, message_of(pb::RaftStatus(status)));
        status.set_role(pb::RoleChanged::LEADER);
        status.mutable_configuration()->mutable_voters()->Add(voters.begin(), voters.end());
        status.mutable_configuration()->mutable_learners()->Add(learners.begin(), learners.end());
        const Message second = first->to_node() == "n2" ? Message() : kit_.take(Body::kRaftStatusRequest);
        const Message& leader = first->to_node() == "n2" ? first : second;
        EXPECT_EQ(leader->to_node(), "n2");
        EXPECT_EQ(leader->to_instance(), 7u);
        kit_.answer(leader, message_of(std::move(status)));
        const auto change = kit_.try_take(Body::kChangeMembership);
        if (!change) return "nothing";
        std::string text;
        for (const Change& each : (*change)->change_membership().changes()) {
            text += (text.empty() ? "" : ", ") + Change::Kind_Name(each.kind()) + " " + each.node_id();
        }
        kit_.answer(*change, message_of(pb::MembershipChanged()));
        kit_.advance(Balancer::kSoonUs);
        return text;
    }

    StepKit kit_{std::make_unique<Balancer>(), {pb::ACTOR_BALANCER}};
    pb::Group group_;
};

TEST_F(BalancerTest, a_replica_moves_only_to_a_node_with_room) {
    pb::ConfigurationChanged members;
    for (const char* node : {"n1", "n2", "n3", "n4"}) members.mutable_configuration()->add_voters(node);
    members.mutable_configuration()->add_leaving("n3");
    members.mutable_configuration()->set_feature_level(10);
    kit_.deliver(message_of(members), {pb::ACTOR_RAFT});
    const auto answer = [this](uint64_t used_bytes, uint64_t free_bytes) {
        for (int second = 0; second < 60 && !kit_.has(Body::kClusterStatusRequest); ++second) kit_.advance(1'000'000);
        EXPECT_FALSE(kit_.has(Body::kPropose));
        pb::ClusterStatus status;
        pb::NodeStatus& node = *status.add_nodes();
        node.set_id("n4");
        node.mutable_memory()->set_limit_bytes(1000);
        node.mutable_memory()->set_used_bytes(used_bytes);
        node.mutable_chunks()->set_disk_reserve_bytes(1);
        node.mutable_chunks()->set_disk_free_bytes(free_bytes);
        kit_.answer(kit_.take(Body::kClusterStatusRequest), message_of(std::move(status)));
    };
    answer(900, 1 << 30);
    answer(100, 0);
    answer(100, 1 << 30);
    EXPECT_EQ(proposed(), "n1 n2 n3- n4+");
}

TEST_F(BalancerTest, a_split_ends_although_the_new_group_took_a_snapshot_at_a_configuration) {
    group_.set_begins(true);
    group_.set_epoch(21);
    tell();
    kit_.advance(Balancer::kSoonUs);
    pb::RaftStatus status;
    status.set_role(pb::RoleChanged::LEADER);
    for (const char* node : {"n1", "n2", "n3"}) status.mutable_configuration()->add_voters(node);
    status.set_snapshot_index(46);
    status.set_configuration_index(46);
    status.set_commit_index(46);
    status.set_last_index(46);
    kit_.answer(kit_.take(Body::kRaftStatusRequest), message_of(std::move(status)));
    EXPECT_TRUE(kit_.has(Body::kPropose));
}

TEST_F(BalancerTest, moves_of_groups_without_a_leader_do_not_stop_the_repair_of_others) {
    pb::GroupsChanged changed;
    changed.set_index(30);
    for (uint32_t id = 1; id <= Balancer::kMovesAtOnce + 1; ++id) {
        pb::Group& dead = *changed.add_groups();
        dead.set_id(id);
        for (const char* node : {"n1", "removed-1", "removed-2", "n4"}) dead.add_replicas()->set_node(node);
        dead.mutable_replicas(1)->set_phase(pb::GroupReplica::GOES);
        dead.mutable_replicas(3)->set_phase(pb::GroupReplica::COMES);
    }
    group_.mutable_replicas()->RemoveLast();
    *changed.add_groups() = group_;
    kit_.deliver(message_of(std::move(changed)), {pb::ACTOR_STATE_MACHINE});
    for (int step = 0; step < 1000 && !kit_.has(Body::kPropose); ++step) {
        kit_.advance(10'000);
        while (const auto asked = kit_.try_take(Body::kRaftStatusRequest)) {
            kit_.answer(*asked, message_of(pb::RaftStatus()));
        }
    }
    EXPECT_TRUE(proposed().starts_with("n1 n2 "));
}

TEST_F(BalancerTest, a_replica_moves_step_by_step) {
    leaves("n3");
    kit_.advance(Balancer::kClusterSettlesUs + Balancer::kRestUs);
    EXPECT_EQ(proposed(), "n1 n2 n3- n4+");
    EXPECT_EQ(asked_of_leader({"n1", "n2", "n3"}), "ADD_LEARNER n4");
    EXPECT_EQ(asked_of_leader({"n1", "n2", "n3"}, {"n4"}), "PROMOTE n4, REMOVE n3");
    EXPECT_EQ(asked_of_leader({"n1", "n2", "n4"}), "nothing");
    EXPECT_EQ(proposed(), "n1 n2 n4");
    kit_.advance(10 * Balancer::kRestUs);
    EXPECT_FALSE(kit_.has(Body::kRaftStatusRequest));
    EXPECT_FALSE(kit_.has(Body::kPropose));
}

TEST_F(BalancerTest, who_is_away_for_a_moment_keeps_its_replica) {
    pb::PeerDown down;
    down.set_node_id("n2");
    kit_.deliver(message_of(std::move(down)), {pb::PORT_TRANSPORT});
    kit_.advance(9'000'000);
    EXPECT_FALSE(kit_.has(Body::kPropose));
    kit_.advance(5'000'000);
    EXPECT_EQ(proposed(), "n1 n2- n3 n4+");
}

TEST_F(BalancerTest, a_large_group_is_split_among_those_who_vote_in_it) {
    pb::SplitWanted wanted;
    wanted.set_group(7);
    wanted.set_at("m");
    kit_.deliver(message_of(std::move(wanted)), {"n2", pb::ACTOR_GROUPS});
    kit_.advance(Balancer::kSoonUs);
    EXPECT_EQ(asked_of_leader({"n1", "n2", "n3"}), "nothing");
    pb::Command command;
    EXPECT_TRUE(command.ParseFromString(kit_.take(Body::kPropose).payload.to_string()));
    const pb::SplitGroup& split = command.mutation().split_group();
    EXPECT_EQ(split.at(), "m");
    EXPECT_EQ(split.epoch(), 20u);
    EXPECT_EQ(split.founders_size(), 3);
}

TEST_F(BalancerTest, a_split_of_a_group_without_a_leader_waits_for_the_next_request) {
    const auto want_split = [&] {
        pb::SplitWanted wanted;
        wanted.set_group(7);
        wanted.set_at("m");
        kit_.deliver(message_of(std::move(wanted)), {"n2", pb::ACTOR_GROUPS});
        kit_.advance(Balancer::kSoonUs);
    };
    want_split();
    for (int replica = 0; replica < 3; ++replica) {
        kit_.answer(kit_.take(Body::kRaftStatusRequest), message_of(pb::RaftStatus()));
    }
    kit_.advance(Balancer::kSoonUs);
    ASSERT_FALSE(kit_.has(Body::kRaftStatusRequest));
    want_split();
    EXPECT_EQ(asked_of_leader({"n1", "n2", "n3"}), "nothing");
    EXPECT_TRUE(kit_.has(Body::kPropose));
}

// Two ranges of a table, 7 and 8, each led by n2.
class MergingBalancerTest : public BalancerTest {
 protected:
    void SetUp() override {
        BalancerTest::SetUp();
        pb::ConfigurationChanged members;
        for (const char* node : {"n1", "n2", "n3"}) members.mutable_configuration()->add_voters(node);
        members.mutable_configuration()->set_feature_level(GroupTable::kMergeLevel);
        kit_.deliver(message_of(members), {pb::ACTOR_RAFT});
        group_.mutable_range()->set_to("m");
        upper_ = group_;
        upper_.set_id(8);
        upper_.mutable_range()->set_from("m");
        upper_.mutable_range()->set_to("");
        tell_both();
    }
    void tell_both() {
        pb::GroupsChanged changed;
        *changed.add_groups() = group_;
        *changed.add_groups() = upper_;
        kit_.deliver(message_of(std::move(changed)), {pb::ACTOR_STATE_MACHINE});
    }
    void say_that_both_are_small() {
        pb::GroupFigures figures;
        figures.add_groups()->set_rows(1000);
        figures.add_groups()->set_group(7);
        figures.add_groups()->set_group(8);
        kit_.deliver(message_of(std::move(figures)), {"n2", pb::ACTOR_GROUPS});
    }
    // n1 is asked, and n2, which leads, has a log of this level.
    void answer_for(uint32_t group, uint32_t level) {
        pb::RaftStatus status;
        status.set_leader_id("n2");
        kit_.answer(kit_.take(Body::kRaftStatusRequest), message_of(pb::RaftStatus(status)));
        status.set_role(pb::RoleChanged::LEADER);
        status.mutable_configuration()->set_feature_level(level);
        const Message asked = kit_.take(Body::kRaftStatusRequest);
        EXPECT_EQ(asked->to_instance(), group);
        kit_.answer(asked, message_of(std::move(status)));
    }
    pb::MergeGroup recorded() {
        const Message record = kit_.take(Body::kMutation);
        EXPECT_EQ(record->to_actor(), pb::ACTOR_FILES);
        kit_.answer(record, message_of(pb::MutationResult()));
        return record->mutation().merge_group();
    }

    pb::Group upper_;
};

TEST_F(MergingBalancerTest, neighbours_that_stay_small_are_merged) {
    say_that_both_are_small();
    EXPECT_FALSE(kit_.has(Body::kRaftStatusRequest));
    kit_.advance(2 * Balancer::kRestUs);
    answer_for(7, GroupTable::kMergeLevel - 1);
    const Message raise = kit_.take(Body::kChangeMembership);
    EXPECT_EQ(raise->to_node(), "n2");
    EXPECT_EQ(raise->change_membership().raise_feature_level(), GroupTable::kMergeLevel);
    kit_.answer(raise, message_of(pb::MembershipChanged()));
    kit_.advance(Balancer::kSoonUs);
    answer_for(7, GroupTable::kMergeLevel);
    answer_for(8, GroupTable::kMergeLevel);
    const pb::MergeGroup merge = recorded();
    EXPECT_EQ(merge.id(), 8u);
    EXPECT_EQ(merge.into(), 7u);
    EXPECT_FALSE(merge.done());
}

TEST_F(MergingBalancerTest, the_keys_change_hands_when_the_rows_have) {
    upper_.set_joins(7);
    tell_both();
    kit_.advance(2 * Balancer::kRestUs);
    EXPECT_FALSE(kit_.has(Body::kMutation));
    pb::RowsMoved moved;
    moved.set_group(8);
    kit_.deliver(message_of(std::move(moved)), {"n2", pb::ACTOR_GROUPS});
    kit_.advance(Balancer::kSoonUs);
    const pb::MergeGroup merge = recorded();
    EXPECT_TRUE(merge.done());
    EXPECT_EQ(merge.id(), 8u);
    EXPECT_EQ(merge.into(), 7u);
}

TEST_F(BalancerTest, where_another_node_leads_nothing_is_done) {
    kit_.deliver(message_of(pb::RoleChanged()), {pb::ACTOR_RAFT});
    leaves("n3");
    kit_.advance(60'000'000);
    EXPECT_FALSE(kit_.has(Body::kPropose));
}

TEST_F(BalancerTest, members_without_the_first_group_s_log_are_told_of_their_groups) {
    pb::ConfigurationChanged members;
    for (const char* each : {"n1", "n2", "n3"}) members.mutable_configuration()->add_voters(each);
    members.mutable_configuration()->add_hosts("n4");
    kit_.deliver(message_of(members), {pb::ACTOR_RAFT});
    const Message nothing = kit_.take(Body::kGroupsChanged);
    EXPECT_EQ(nothing->to_node(), "n4");
    EXPECT_EQ(nothing->groups_changed().index(), group_.epoch());
    EXPECT_TRUE(nothing->groups_changed().groups().empty());
    group_.add_replicas()->set_node("n4");
    group_.set_epoch(30);
    tell();
    const Message told = kit_.take(Body::kGroupsChanged);
    EXPECT_EQ(told->groups_changed().index(), 30u);
    EXPECT_EQ(told->groups_changed().groups(0).id(), 7u);
}

class LargeBalancerTest : public BalancerTest {
 protected:
    static constexpr uint32_t kGroups = 2000;

    // All groups are on n1, n2 and n3; the next plan is not due for many seconds.
    void SetUp() override {
        BalancerTest::SetUp();
        configure(Balancer::kGroupChangesLevel, false);
        pb::GroupsChanged changed;
        changed.set_index(20);
        for (uint32_t id = 1; id <= kGroups; ++id) {
            *changed.add_groups() = group_;
            changed.mutable_groups()->rbegin()->set_id(id);
        }
        kit_.deliver(message_of(std::move(changed)), {pb::ACTOR_STATE_MACHINE});
        kit_.advance(Balancer::kClusterSettlesUs + Balancer::kRestUs);
        kit_.expect_nothing();
    }
    void configure(uint32_t level, bool with_host) {
        pb::ConfigurationChanged members;
        for (const char* node : {"n1", "n2", "n3"}) members.mutable_configuration()->add_voters(node);
        if (with_host) members.mutable_configuration()->add_hosts("n4");
        members.mutable_configuration()->set_feature_level(level);
        kit_.deliver(message_of(members), {pb::ACTOR_RAFT});
    }
    void add(const pb::Group& group) {
        pb::GroupsChanged changed;
        changed.mutable_changes()->set_since(index_);
        changed.mutable_changes()->set_index(++index_);
        *changed.mutable_changes()->add_groups() = group;
        changed.mutable_changes()->mutable_groups(0)->set_id(kGroups + static_cast<uint32_t>(index_));
        kit_.deliver(message_of(std::move(changed)), {pb::ACTOR_STATE_MACHINE});
    }

    uint64_t index_ = 20;
};

TEST_F(LargeBalancerTest, a_new_group_that_lacks_a_replica_gets_it_at_once) {
    group_.mutable_replicas()->RemoveLast();
    add(group_);
    kit_.advance(Balancer::kSoonUs);
    EXPECT_TRUE(kit_.has(Body::kClusterStatusRequest)) << "the new node is asked for room";
}

TEST_F(LargeBalancerTest, a_new_node_gets_replicas_at_once) {
    configure(Balancer::kGroupChangesLevel, true);
    kit_.advance(Balancer::kSoonUs);
    EXPECT_TRUE(kit_.has(Body::kClusterStatusRequest)) << "the new node is asked for room";
}

TEST_F(LargeBalancerTest, hosts_get_differences_only_when_all_members_understand_them) {
    configure(Balancer::kGroupChangesLevel - 1, true);
    kit_.drop_effects();
    add(group_);
    const pb::GroupsChanged whole = kit_.take(Body::kGroupsChanged)->groups_changed();
    EXPECT_FALSE(whole.has_changes());
    EXPECT_EQ(whole.index(), index_);
    configure(Balancer::kGroupChangesLevel, true);
    kit_.drop_effects();
    add(group_);
    const pb::GroupsChanged difference = kit_.take(Body::kGroupsChanged)->groups_changed();
    EXPECT_EQ(difference.index(), 0u) << "an earlier release would take it for the whole list";
    EXPECT_EQ(difference.changes().since(), index_ - 1);
    EXPECT_EQ(difference.changes().groups_size(), 1);
}

TEST_F(LargeBalancerTest, hosts_are_reminded_also_when_no_group_is_left) {
    configure(Balancer::kGroupChangesLevel, true);
    pb::GroupsChanged none;
    none.set_index(30);
    kit_.deliver(message_of(std::move(none)), {pb::ACTOR_STATE_MACHINE});
    kit_.drop_effects();
    kit_.advance(2 * Balancer::kTellEveryUs);
    EXPECT_EQ(kit_.take(Body::kGroupsChanged)->groups_changed().changes().index(), 30u);
}

TEST_F(BalancerTest, a_data_replica_is_removed_only_after_its_successor_has_all_documents) {
    group_.set_name("search:u:0");
    group_.mutable_shard()->set_data_replicas(2);
    group_.mutable_replicas(0)->set_witness(true);
    tell();
    leaves("n3");
    for (int second = 0; second < 10 && !kit_.has(Body::kPropose); ++second) kit_.advance(1'000'000);
    EXPECT_EQ(proposed(), "n1 n2 n3- n4+");
    EXPECT_EQ(asked_of_leader({"n1", "n2", "n3"}), "ADD_LEARNER n4");
    for (const pb::StatusCode code : {pb::STATUS_UNAVAILABLE, pb::STATUS_OK}) {
        for (int tenth = 0; tenth < 30 && !kit_.has(Body::kRaftStatusRequest); ++tenth) kit_.advance(100'000);
        EXPECT_EQ(asked_of_leader({"n1", "n2", "n3"}, {"n4"}), "nothing");
        const Message call = kit_.take_to(Body::kShardCall, "n4");
        EXPECT_EQ(call->shard_call().epoch(), group_.epoch());
        Message reply;
        reply->mutable_shard_reply()->mutable_status()->set_code(code);
        kit_.answer(call, std::move(reply));
        EXPECT_EQ(kit_.has(Body::kChangeMembership), code == pb::STATUS_OK);
    }
}

TEST_F(BalancerTest, concurrent_shards_are_spread_and_bound_to_the_storage_of_their_nodes) {
    pb::ConfigurationChanged members;
    pb::RaftConfiguration& root = *members.mutable_configuration();
    root.add_voters("n1");
    root.add_profiles()->set_id("n1");
    root.mutable_profiles(0)->set_no_data(true);
    for (const char* node : {"n2", "n3"}) root.add_hosts(node);
    kit_.deliver(message_of(members), {pb::ACTOR_RAFT});
    std::vector<uint64_t> requests;
    for (const char* name : {"search:u:0", "search:u:1"}) {
        pb::Mutation make;
        make.mutable_make_table()->set_name(name);
        make.mutable_make_table()->mutable_shard()->set_data_replicas(1);
        requests.push_back(kit_.request(message_of(std::move(make)), {pb::ACTOR_FILES}));
    }
    for (size_t i = 0; i < 2; ++i) {
        const std::string node = i == 0 ? "n2" : "n3";
        pb::ClusterStatus status;
        status.add_nodes()->mutable_founding()->set_storage(70 + i);
        kit_.answer(kit_.take_to(Body::kClusterStatusRequest, node), message_of(std::move(status)));
        const pb::RaftStorage founder = kit_.take_answer(requests[i])->mutation_result().groups(0).founders(0);
        EXPECT_EQ(founder.id(), node);
        EXPECT_EQ(founder.storage(), 70 + i);
    }
}

}  // namespace
}  // namespace sandstore
