// GroupHost: groups that lost their majority, and were recovered on one node.
#include "group_host_fixture.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

using Body = pb::Envelope;

class GroupRecoverTest : public GroupHostTest {
 protected:
    // Group 3 went on alone on this node, or another one, at entry 40; replicas that came later have a later entry.
    static pb::Group recovered(const std::string& node, uint64_t since) {
        pb::Group group = GroupHostTest::group(3, 20, {node}, since);
        group.set_epoch(std::max<uint64_t>(40, since));
        group.set_recovered_at(40);
        return group;
    }
    void run_before() {
        disk({"3-20"});
        tell_and_confirm(20, {group(3, 20, {"node-1", "node-2", "node-3"})});
        kit_.drop_effects();
    }
    void expect_removal() {
        EXPECT_EQ(disk(), "remove groups/3-20");
        skip_erasure();
        kit_.answer(kit_.take(Body::kCloseGroupLog), message_of(pb::StatusReply()));
        EXPECT_EQ(disk(), "list group-3/snapshots");
        EXPECT_EQ(disk(), "remove groups/3-0");
    }
};

TEST_F(GroupRecoverTest, the_survivor_ends_its_replica_and_goes_on_alone_with_what_that_had) {
    run_before();
    tell(40, {recovered("node-1", 20)});
    EXPECT_TRUE(kit_.take(Body::kHostGroup)->host_group().end());
    EXPECT_FALSE(kit_.take(Body::kHostGroup)->host_group().end());
    EXPECT_FALSE(kit_.has(Body::kCloseGroupLog));
    const pb::StartRaft raft = kit_.take(Body::kStartRaft)->start_raft();
    EXPECT_EQ(raft.recover_founding(), "group-3-recovered-40");
    EXPECT_FALSE(raft.join());
    EXPECT_EQ(raft.bootstrap_voters_size(), 0) << "with nothing it does not begin anew";
    tell(50, {recovered("node-1", 20)});
    EXPECT_FALSE(kit_.has(Body::kHostGroup)) << "once";
}

// Its disk may come back empty, or older, long after others have the group, too.
TEST_F(GroupRecoverTest, with_others_beside_it_the_survivor_is_one_of_them) {
    disk();
    pb::Group later = recovered("node-1", 20);
    for (const char* node : {"node-4", "node-5"}) {
        pb::GroupReplica* added = later.add_replicas();
        added->set_node(node);
        added->set_since(50);
    }
    tell_and_confirm(60, {later});
    EXPECT_EQ(disk(), "write groups/3-20");
    EXPECT_TRUE(kit_.take(Body::kStartRaft)->start_raft().join());
}

TEST_F(GroupRecoverTest, after_a_restart_the_survivor_starts_as_before) {
    disk({"3-20"});
    tell_and_confirm(60, {recovered("node-1", 20)});
    EXPECT_EQ(kit_.take(Body::kStartRaft)->start_raft().recover_founding(), "group-3-recovered-40");
}

TEST_F(GroupRecoverTest, other_replicas_end_at_once_and_are_removed_when_that_is_confirmed) {
    run_before();
    tell(40, {recovered("node-2", 20)});
    EXPECT_TRUE(kit_.take(Body::kHostGroup)->host_group().end());
    EXPECT_FALSE(kit_.has(Body::kDiskRequest));
    confirm({recovered("node-2", 20)});
    expect_removal();
    EXPECT_FALSE(kit_.has(Body::kHostGroup));
}

// It was away meanwhile, with others that would be the old majority. What it knows is from before.
TEST_F(GroupRecoverTest, who_comes_back_starts_nothing_of_before) {
    disk({"3-20"});
    tell(20, {group(3, 20, {"node-1", "node-2", "node-3"})});
    EXPECT_FALSE(kit_.has(Body::kHostGroup));
    confirm({recovered("node-2", 20)});
    EXPECT_FALSE(kit_.has(Body::kHostGroup));
    expect_removal();
}

// Its mark is of before, though it has the group now.
TEST_F(GroupRecoverTest, who_is_given_the_group_again_begins_anew) {
    disk({"3-20"});
    tell_and_confirm(60, {recovered("node-1", 60)});
    EXPECT_FALSE(kit_.has(Body::kHostGroup));
    expect_removal();
    EXPECT_EQ(disk(), "write groups/3-60");
    const pb::StartRaft raft = kit_.take(Body::kStartRaft)->start_raft();
    EXPECT_TRUE(raft.join());
    EXPECT_EQ(raft.recover_founding(), "group-3-recovered-40");
    EXPECT_EQ(raft.bootstrap_voters_size(), 0);
}

// The first group was recovered, too, from a log without the group that this node had; the number was given again.
TEST_F(GroupRecoverTest, what_is_left_of_another_group_with_the_same_number_goes) {
    disk({"3-20"});
    tell_and_confirm(30, {group(3, 30, {"node-1"})});
    expect_removal();
    EXPECT_EQ(disk(), "write groups/3-30");
    EXPECT_EQ(kit_.take(Body::kStartRaft)->start_raft().founding(), "group-3-30");
}

TEST_F(GroupRecoverTest, a_marker_holds_the_latest_record_of_its_group) {
    run_before();
    pb::Group changed = group(3, 20, {"node-1", "node-2", "node-3"});
    changed.set_epoch(30);
    changed.mutable_range()->set_to("k");
    tell(30, {changed});
    const Message write = kit_.take(Body::kDiskRequest);
    EXPECT_EQ(write->disk_request().operations(0).replace().file(), "groups/3-20");
    EXPECT_EQ(write.payload.to_string(), changed.SerializeAsString());
}

// `cluster recover` continued from a root log that ends at entry 40.
class SetAsideTest : public GroupRecoverTest {
 protected:
    // The replica is neither started nor removed.
    void expect_untouched() {
        for (const auto body : {Body::kHostGroup, Body::kDiskRequest, Body::kCloseGroupLog, Body::kReadIndex}) {
            EXPECT_FALSE(kit_.has(body)) << body;
        }
    }
    void start_with(const pb::Group& record) {
        disk({str_cat(record.id(), "-", record.replicas(0).since(), "@old"), "recovered"});
        const std::string bytes = record.SerializeAsString();
        pb::DiskReply read;
        read.add_read_lengths(bytes.size());
        kit_.answer(kit_.take(Body::kDiskRequest), message_of(std::move(read), Payload(std::string(bytes))));
        pb::RoleChanged role;
        role.set_leader_id("node-2");
        kit_.deliver(message_of(std::move(role)), {pb::ACTOR_RAFT});
        pb::RaftStatus status;
        status.set_role(pb::RoleChanged::LEADER);
        status.mutable_configuration()->set_founding("new");
        status.mutable_configuration()->add_recovered("old");
        status.mutable_configuration()->add_recovered_indexes(40);
        kit_.answer(kit_.take_to(Body::kRaftStatusRequest, "node-2"), message_of(std::move(status)));
    }
    pb::MutationResult release(const std::vector<uint32_t>& groups, uint64_t index) {
        pb::Mutation mutation;
        pb::SetAsideRequest& request = *mutation.mutable_recover_group()->mutable_set_aside();
        request.mutable_release()->Add(groups.begin(), groups.end());
        request.set_release_index(index);
        return kit_.take_answer(kit_.request(message_of(std::move(mutation)), {pb::ACTOR_BALANCER}))->mutation_result();
    }
};

TEST_F(SetAsideTest, a_replica_that_the_log_does_not_know_is_kept_until_it_is_adopted) {
    start_with(group(4, 50, {"node-1"}));
    tell(20, {group(3, 20, {"node-2"})});
    expect_untouched();
    EXPECT_EQ(release({}, 0).recovery().set_aside(0).group().created(), 50u);
    EXPECT_EQ(release({4}, 45).status().code(), pb::STATUS_EBUSY) << "it would be deleted";
    pb::Group adopted = group(4, 50, {"node-1"}, 45);
    tell(45, {adopted});
    expect_untouched();
    EXPECT_EQ(release({4}, 45).recovery().set_aside_size(), 0);
    EXPECT_EQ(disk(), "remove groups/4-50@old");
    confirm({adopted});
    EXPECT_TRUE(kit_.take(Body::kStartRaft)->start_raft().join());
    EXPECT_FALSE(kit_.has(Body::kCloseGroupLog));
}

TEST_F(SetAsideTest, a_replica_does_not_run_under_an_older_record) {
    pb::Group split = group(3, 20, {"node-1"});
    split.set_epoch(50);
    start_with(split);
    tell(20, {group(3, 20, {"node-1"})});
    kit_.advance(2 * GroupHost::kOldWordUs);
    expect_untouched();
}

TEST_F(SetAsideTest, a_replica_that_the_log_knows_resumes_and_never_founds_its_group_again) {
    start_with(group(3, 20, {"node-1"}));
    EXPECT_EQ(disk(), "remove groups/3-20@old");
    tell_and_confirm(20, {group(3, 20, {"node-1"})});
    EXPECT_TRUE(kit_.take(Body::kStartRaft)->start_raft().join());
}

}  // namespace
}  // namespace sandstore
