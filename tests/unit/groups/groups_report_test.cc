// From what each node knows of its replicas (replica_watch.h) to the verdict on all ranges (groups_report.h).
#include "actors/groups/groups_report.h"

#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>

#include "actors/groups/replica_watch.h"

namespace sandstore {
namespace {

// Group 7, of the bucket "photos", is on nodes a, b and c of the four, and in sync.
class GroupsReportTest : public testing::Test {
 protected:
    static constexpr uint32_t kGroup = 7;

    void SetUp() override {
        create(kGroup);
        for (const char* name : {"a", "b", "c", "d"}) {
            members_[name].is_member = members_[name].is_up = true;
            restart(name);
            tell(name, pb::REPLICA_SOUND);
        }
        report();
    }

    void create(uint32_t id) {
        pb::Group& group = groups_[id];
        group.set_id(id);
        group.set_name("s3.photos.1f");
        group.set_created(++index_);
        for (const char* name : {"a", "b", "c"}) assign(id, name, pb::GroupReplica::STAYS);
    }
    void assign(uint32_t id, const std::string& node, pb::GroupReplica::Phase phase) {
        pb::GroupReplica* replica = groups_[id].add_replicas();
        replica->set_node(node);
        replica->set_phase(phase);
        replica->set_since(index_);
        groups_[id].set_epoch(index_);
        watches_[node].expect(id, now_us_);
    }
    ReplicaWatch::Groups groups_on(const std::string& node) const {
        ReplicaWatch::Groups own = groups_;
        std::erase_if(own, [&](const auto& entry) {
            return std::ranges::count(entry.second.replicas(), node, &pb::GroupReplica::node) == 0;
        });
        return own;
    }
    void restart(const std::string& node) {
        ReplicaWatch& watch = watches_[node] = ReplicaWatch();
        watch.set_node(node);
        google::protobuf::RepeatedPtrField<pb::Group> all;
        for (const auto& [id, group] : groups_on(node)) {
            watch.expect(id, now_us_);
            *all.Add() = group;
        }
        watch.on_assignments(all);
    }
    void tell(const std::string& node, pb::ReplicaCondition condition, bool disk_full = false) {
        pb::ReplicaState state;
        state.set_condition(condition);
        state.set_disk_full(disk_full);
        watches_[node].on_state(kGroup, state, now_us_);
    }
    std::string not_ready(const std::string& node) {
        return watches_[node].report(groups_on(node), index_, now_us_).not_ready();
    }
    pb::GroupsReport report() {
        pb::GroupsCensus census;
        for (const auto& [name, member] : members_) {
            if (!member.is_up) continue;
            pb::GroupsCensus::Node* line = census.add_nodes();
            line->set_node_id(name);
            *line->mutable_replicas() = watches_[name].report(groups_on(name), index_, now_us_);
        }
        return judge_groups(groups_, members_, census);
    }
    std::string needed() {
        const pb::GroupsReport now = report();
        std::string names;
        for (const pb::GroupsReport::Node& node : now.nodes()) names += node.needed().count() > 0 ? node.node_id() : "";
        return names;
    }

    // NOLINTBEGIN(misc-non-private-member-variables-in-classes)
    std::map<uint32_t, pb::Group> groups_;
    GroupNodes members_;
    std::map<std::string, ReplicaWatch> watches_;
    uint64_t index_ = 10;
    uint64_t now_us_ = 1;
    // NOLINTEND(misc-non-private-member-variables-in-classes)
};

TEST_F(GroupsReportTest, a_replica_on_a_new_disk_counts_only_once_it_is_rebuilt) {
    EXPECT_EQ(needed(), "");
    restart("a");
    for (const auto condition : {pb::REPLICA_STARTING, pb::REPLICA_NO_VOTE, pb::REPLICA_LOST, pb::REPLICA_BEHIND}) {
        tell("a", condition);
        EXPECT_EQ(report().under_replicated().count(), 1U) << condition;
        EXPECT_EQ(report().unavailable().count(), 0U);
        EXPECT_EQ(needed(), "bc");
        EXPECT_TRUE(not_ready("a").starts_with("the replica of bucket photos "));
    }
    tell("a", pb::REPLICA_SOUND);
    EXPECT_EQ(report().under_replicated().count(), 0U);
    EXPECT_EQ(not_ready("a"), "");
}

TEST_F(GroupsReportTest, a_node_is_not_ready_before_it_knows_its_groups) {
    ReplicaWatch watch;
    watch.set_node("a");
    EXPECT_NE(watch.report({}, 0, now_us_).not_ready(), "");
    google::protobuf::RepeatedPtrField<pb::Group> all;
    *all.Add() = groups_[kGroup];
    watch.on_assignments(all);
    EXPECT_NE(watch.report({}, index_ - 1, now_us_).not_ready(), "") << "its own state of the root group is older";
}

TEST_F(GroupsReportTest, a_range_without_a_majority_is_named_although_its_nodes_are_up) {
    for (const char* node : {"a", "b", "c"}) restart(node);
    tell("a", pb::REPLICA_LOST);
    tell("b", pb::REPLICA_NO_VOTE);
    tell("c", pb::REPLICA_LEADERLESS);
    ASSERT_EQ(report().unavailable().count(), 1U);
    EXPECT_EQ(report().unavailable().examples(0).table(), "bucket photos");
    EXPECT_NE(not_ready("c"), "");
    now_us_ += ReplicaWatch::kLeaderPatienceUs;
    EXPECT_EQ(not_ready("c"), "") << "its other tables can be served";
    EXPECT_NE(not_ready("b"), "");
    EXPECT_EQ(report().unavailable().count(), 1U);
}

TEST_F(GroupsReportTest, elections_and_new_groups_raise_no_alarm_unless_they_last) {
    for (const char* node : {"a", "b", "c"}) tell(node, pb::REPLICA_LEADERLESS);
    create(8);
    EXPECT_EQ(report().unavailable().count() + report().under_replicated().count(), 0U);
    EXPECT_EQ(not_ready("a"), "");
    EXPECT_EQ(needed(), "abc");
    now_us_ += ReplicaWatch::kTransientUs;
    EXPECT_EQ(report().unavailable().count(), 2U);
}

TEST_F(GroupsReportTest, a_node_that_is_down_counts_for_the_repair_delay_but_never_for_a_quorum) {
    members_["a"].is_up = false;
    EXPECT_EQ(report().under_replicated().count(), 0U);
    EXPECT_EQ(report().with_node_down(), 1U);
    EXPECT_EQ(needed(), "bc");
    members_["a"].is_away = true;
    EXPECT_EQ(report().under_replicated().examples(0).why(), "2 of 3 replicas are in sync: a is down");
    members_["b"].is_up = false;
    EXPECT_EQ(report().unavailable().examples(0).why(), "a is down, b is down");
}

TEST_F(GroupsReportTest, an_adopted_range_counts_although_its_entries_are_from_a_longer_log) {
    for (pb::GroupReplica& replica : *groups_[kGroup].mutable_replicas()) replica.set_since(index_ + 500);
    restart("a");
    watches_["a"].set_aside(kGroup);
    EXPECT_EQ(not_ready("a"), "");
    EXPECT_EQ(report().under_replicated().count(), 1U);
    tell("a", pb::REPLICA_SOUND);
    EXPECT_EQ(report().under_replicated().count(), 0U);
}

TEST_F(GroupsReportTest, a_successor_counts_once_its_vote_is_recorded) {
    members_["a"].is_up = false;
    members_["a"].is_leaving = true;
    groups_[kGroup].mutable_replicas(0)->set_phase(pb::GroupReplica::GOES);
    ++index_;
    assign(kGroup, "d", pb::GroupReplica::COMES);
    tell("d", pb::REPLICA_NO_VOTE);
    EXPECT_EQ(report().under_replicated().count(), 1U);
    EXPECT_EQ(not_ready("d"), "");
    tell("d", pb::REPLICA_SOUND);
    EXPECT_EQ(report().under_replicated().count(), 1U);
    EXPECT_EQ(report().nodes(0).replicas(), 1U);
    groups_[kGroup].mutable_replicas(3)->set_phase(pb::GroupReplica::STAYS);
    groups_[kGroup].mutable_replicas()->DeleteSubrange(0, 1);
    EXPECT_EQ(report().under_replicated().count(), 0U);
}

TEST_F(GroupsReportTest, a_range_refuses_writes_when_a_majority_of_its_disks_is_full) {
    tell("a", pb::REPLICA_SOUND, true);
    EXPECT_EQ(report().refusing_writes().count(), 0U);
    EXPECT_EQ(needed(), "bc");
    tell("b", pb::REPLICA_SOUND, true);
    EXPECT_EQ(report().refusing_writes().examples(0).why(), "the disk of a is full, the disk of b is full");
    EXPECT_EQ(report().under_replicated().count(), 0U);
}

TEST_F(GroupsReportTest, a_shard_needs_a_complete_data_replica_besides_a_majority) {
    pb::Group& shard = groups_[kGroup];
    shard.set_name("search:u:0");
    shard.mutable_shard()->set_data_replicas(2);
    shard.mutable_replicas(2)->set_witness(true);
    restart("a");
    watches_["a"].expect_documents(kGroup);
    tell("a", pb::REPLICA_SOUND);
    EXPECT_TRUE(not_ready("a").starts_with("the replica of shard 0 of index u "));
    watches_["a"].on_copy_state(kGroup, false, true, now_us_);
    EXPECT_EQ(not_ready("a"), "");
    EXPECT_EQ(needed(), "b");
    EXPECT_EQ(report().under_replicated().shards(), 1U);
    EXPECT_EQ(report().single_copy().count(), 1U);
    EXPECT_EQ(report().unavailable().count(), 0U);
    members_["b"].is_up = false;
    EXPECT_EQ(report().unavailable().shards(), 1U);
    watches_["a"].on_copy_state(kGroup, true, false, now_us_);
    EXPECT_EQ(report().unavailable().count(), 0U);
    EXPECT_EQ(report().single_copy().count(), 1U);
    members_["b"].is_up = true;
    EXPECT_EQ(needed(), "");
    EXPECT_EQ(report().under_replicated().count() + report().single_copy().count(), 0U);
}

TEST(ShardSurvivor, is_never_a_witness) {
    pb::Group shard;
    pb::RaftStatus status;
    for (const char* node : {"d1", "d2", "d3", "d4", "w"}) {
        shard.add_replicas()->set_node(node);
        status.mutable_configuration()->add_voters(node);
    }
    shard.mutable_replicas(4)->set_witness(true);
    std::map<std::string, pb::RaftStatus> answers = {{"w", status}};
    answers["w"].set_commit_index(9);
    pb::Status why;
    EXPECT_EQ(choose_survivor(shard, answers, &why), "");
    answers["d2"] = status;
    EXPECT_EQ(choose_survivor(shard, answers, &why), "d2");
}

}  // namespace
}  // namespace sandstore
