// GroupHost: which groups have their actors on this node, and when.
#include "group_host_fixture.h"

namespace sandstore {
namespace {

using Body = pb::Envelope;

TEST_F(GroupHostTest, a_group_is_marked_before_it_has_files) {
    EXPECT_EQ(disk(), "list groups");
    tell_and_confirm(20, {group(3, 20, {"node-2", "node-1"})});
    EXPECT_FALSE(kit_.has(Body::kHostGroup));
    EXPECT_EQ(disk(), "write groups/3-20");
    EXPECT_EQ(kit_.take(Body::kHostGroup)->host_group().group(), 3u);
    EXPECT_EQ(kit_.take(Body::kOpenGroupLog)->open_group_log().group(), 3u);
    const Message raft = kit_.take(Body::kStartRaft);
    EXPECT_EQ(raft->to_instance(), 3u);
    EXPECT_FALSE(raft->start_raft().join());
    ASSERT_EQ(raft->start_raft().bootstrap_voters_size(), 2);
    EXPECT_EQ(raft->start_raft().bootstrap_voters(0), "node-1");
    EXPECT_EQ(raft->start_raft().founding(), "group-3-20");
    EXPECT_EQ(raft->start_raft().storage(), 11u);
}

TEST_F(GroupHostTest, groups_learn_the_addresses_of_nodes_that_discovery_does_not_list) {
    const auto record = [this](uint32_t id, const std::vector<std::string>& nodes) {
        pb::ConfigurationChanged changed;
        for (const std::string& node : nodes) {
            pb::RaftMember* member = changed.mutable_configuration()->add_addresses();
            member->set_id(node);
            member->set_address("recorded:1");
        }
        kit_.deliver(message_of(std::move(changed)), {pb::ACTOR_RAFT, id});
    };
    const auto addresses = [this] {
        const Message view = kit_.take(Body::kClusterView);
        EXPECT_EQ(view->to_instance(), 3u);
        std::string text;
        for (const pb::Member& member : view->cluster_view().members())
            text += member.id() + "=" + member.address() + " ";
        return text;
    };
    pb::ClusterView view;
    view.add_members()->set_id("node-1");
    view.mutable_members(0)->set_address("listed:1");
    kit_.deliver(message_of(std::move(view)), {pb::ACTOR_BOOTSTRAP});
    record(0, {"node-1", "node-4"});
    disk();
    tell_and_confirm(20, {group(3, 20, {"node-1"})});
    disk();
    EXPECT_EQ(addresses(), "node-1=listed:1 node-4=recorded:1 ");
    record(0, {"node-1", "node-4"});
    record(3, {});
    EXPECT_FALSE(kit_.has(Body::kClusterView));
    record(0, {"node-4", "node-5"});
    EXPECT_EQ(addresses(), "node-1=listed:1 node-4=recorded:1 node-5=recorded:1 ");
}

TEST_F(GroupHostTest, others_groups_are_left_alone) {
    disk();
    tell(20, {group(3, 20, {"node-2"})});
    EXPECT_FALSE(kit_.has(Body::kReadIndex));
    EXPECT_FALSE(kit_.has(Body::kDiskRequest));
    EXPECT_FALSE(kit_.has(Body::kHostGroup));
}

// The first group's state may be an old one: what is said there to begin may have moved away long ago.
TEST_F(GroupHostTest, nothing_begins_on_a_word_that_may_be_old) {
    disk();
    tell(20, {group(3, 20, {"node-1"})});
    EXPECT_FALSE(kit_.has(Body::kDiskRequest));
    confirm({group(3, 20, {"node-2"}, 40)});
    EXPECT_FALSE(kit_.has(Body::kDiskRequest));
    EXPECT_FALSE(kit_.has(Body::kHostGroup));
}

TEST_F(GroupHostTest, who_comes_later_waits_for_a_leader) {
    disk();
    tell_and_confirm(50, {group(3, 20, {"node-1", "node-2"}, 50)});
    EXPECT_EQ(disk(), "write groups/3-50");
    const Message raft = kit_.take(Body::kStartRaft);
    EXPECT_TRUE(raft->start_raft().join());
    EXPECT_EQ(raft->start_raft().bootstrap_voters_size(), 0);
}

TEST_F(GroupHostTest, what_was_here_before_a_restart_starts_when_the_first_group_s_leader_has_confirmed_it) {
    disk({"3-20"});
    tell(20, {group(3, 20, {"node-1"})});
    EXPECT_FALSE(kit_.has(Body::kHostGroup));
    confirm({group(3, 20, {"node-1"})});
    EXPECT_EQ(kit_.take(Body::kHostGroup)->host_group().group(), 3u);
    EXPECT_FALSE(kit_.has(Body::kReadIndex));
}

TEST_F(GroupHostTest, a_new_leader_of_the_first_group_is_asked_at_once) {
    disk({"3-20"});
    tell(20, {group(3, 20, {"node-1"})});
    kit_.fail(kit_.take(Body::kReadIndex), pb::STATUS_NOT_LEADER);
    pb::RoleChanged role;
    role.set_leader_id("node-2");
    kit_.deliver(message_of(std::move(role)), {pb::ACTOR_RAFT});
    confirm({group(3, 20, {"node-1"})});
    EXPECT_TRUE(kit_.has(Body::kHostGroup));
}

// So tables serve while the first group has no leader.
TEST_F(GroupHostTest, without_such_a_leader_it_starts_after_a_while) {
    disk({"3-20"});
    tell(20, {group(3, 20, {"node-1"})});
    kit_.advance(GroupHost::kOldWordUs - 1'000);
    EXPECT_FALSE(kit_.has(Body::kHostGroup));
    kit_.advance(1'000);
    EXPECT_EQ(kit_.take(Body::kHostGroup)->host_group().group(), 3u);
}

TEST_F(GroupHostTest, what_goes_is_ended_and_then_its_log_its_snapshots_and_its_mark_are_removed) {
    disk({"3-20"});
    tell_and_confirm(20, {group(3, 20, {"node-1"})});
    EXPECT_FALSE(kit_.take(Body::kHostGroup)->host_group().end());
    tell(30, {});
    EXPECT_FALSE(kit_.has(Body::kHostGroup));  // Not before it is confirmed.
    confirm({});
    EXPECT_TRUE(kit_.take(Body::kHostGroup)->host_group().end());
    EXPECT_EQ(disk(), "remove groups/3-20");  // In its place stands 3-0: it is not to begin anew.
    const Message close = kit_.take(Body::kCloseGroupLog);
    EXPECT_EQ(close->close_group_log().group(), 3u);
    kit_.answer(close, message_of(pb::StatusReply()));
    EXPECT_EQ(disk({"1.snap"}), "list group-3/snapshots");
    EXPECT_EQ(disk(), "remove group-3/snapshots/1.snap");
    EXPECT_EQ(disk(), "list group-3/snapshots");
    EXPECT_EQ(disk(), "remove groups/3-0");
    EXPECT_FALSE(kit_.has(Body::kDiskRequest));
}

// It comes back while it is being removed, or half removed at a restart: what is left goes first.
TEST_F(GroupHostTest, a_removal_that_began_is_ended) {
    disk({"3-0"});
    tell_and_confirm(60, {group(3, 20, {"node-1"}, 60)});
    EXPECT_FALSE(kit_.has(Body::kHostGroup));
    skip_erasure();
    kit_.answer(kit_.take(Body::kCloseGroupLog), message_of(pb::StatusReply()));
    EXPECT_EQ(disk(), "list group-3/snapshots");
    EXPECT_EQ(disk(), "remove groups/3-0");
    EXPECT_EQ(disk(), "write groups/3-60");
    EXPECT_TRUE(kit_.take(Body::kStartRaft)->start_raft().join());
}

TEST_F(GroupHostTest, an_older_word_removes_nothing) {
    disk({"3-20"});
    tell(10, {});
    confirm({group(3, 20, {"node-1"})});
    EXPECT_FALSE(kit_.has(Body::kCloseGroupLog));
    EXPECT_EQ(kit_.take(Body::kHostGroup)->host_group().group(), 3u);
}

TEST_F(GroupHostTest, a_disk_that_is_full_is_asked_again) {
    disk();
    tell_and_confirm(20, {group(3, 20, {"node-1"})});
    pb::DiskReply full;
    full.set_error(pb::STATUS_ENOSPC);
    kit_.answer(kit_.take(Body::kDiskRequest), message_of(full));
    EXPECT_FALSE(kit_.has(Body::kHostGroup));
    kit_.advance(GroupHost::kRetryUs);
    EXPECT_EQ(disk(), "write groups/3-20");
    EXPECT_TRUE(kit_.has(Body::kHostGroup));
}

TEST_F(GroupHostTest, who_has_no_state_of_the_first_group_is_told_by_its_leader_and_asks_it) {
    disk();
    pb::RoleChanged leads;
    leads.set_leader_id("node-2");
    kit_.deliver(message_of(std::move(leads)), {pb::ACTOR_RAFT, 0});
    pb::GroupsChanged told;
    told.set_index(20);
    *told.add_groups() = group(3, 20, {"node-1"});
    kit_.deliver(message_of(pb::GroupsChanged(told)), {"node-2", pb::ACTOR_BALANCER});
    EXPECT_FALSE(kit_.has(Body::kReadIndex));
    const Message query = kit_.take(Body::kQuery);
    EXPECT_EQ(query->to_node(), "node-2");
    EXPECT_EQ(query->to_actor(), pb::ACTOR_FILES);
    pb::QueryResult result;
    *result.add_groups() = group(3, 20, {"node-1"});
    kit_.answer(query, message_of(std::move(result)));
    EXPECT_EQ(disk(), "write groups/3-20");
    EXPECT_TRUE(kit_.has(Body::kHostGroup));
    kit_.deliver(message_of(std::move(told)), {"node-2", pb::ACTOR_BALANCER});  // Once more, as it is.
    EXPECT_FALSE(kit_.has(Body::kQuery));
}

class SplitTest : public GroupHostTest {
 protected:
    // Group 3 is here, and this node leads it.
    void begin() {
        disk({"3-20"});
        tell_and_confirm(20, {group(3, 20, {"node-1", "node-2"})});
        pb::RoleChanged leads;
        leads.set_role(pb::RoleChanged::LEADER);
        leads.set_leader_id("node-1");
        kit_.deliver(message_of(pb::RoleChanged(leads)), {pb::ACTOR_RAFT, 3});
        leads.set_role(pb::RoleChanged::FOLLOWER);
        leads.set_leader_id("node-2");
        kit_.deliver(message_of(std::move(leads)), {pb::ACTOR_RAFT, 0});
        kit_.drop_effects();
    }
    void shape(const std::string& middle, uint32_t into) {
        pb::GroupShape shape;
        shape.set_middle(middle);
        shape.set_into(into);
        shape.set_index(into == 0 ? 0 : 77);
        shape.set_term(into == 0 ? 0 : 5);
        kit_.deliver(message_of(std::move(shape)), {pb::ACTOR_STATE_MACHINE, 3});
    }
    static pb::Group upper(bool begins) {
        pb::Group group = GroupHostTest::group(4, 30, {"node-1", "node-2"});
        group.set_parent(3);
        group.set_begins(begins);
        group.mutable_range()->set_from("m");
        return group;
    }
    pb::DivideRows divided() {
        const Message propose = kit_.take(Body::kPropose);
        EXPECT_EQ(propose->to_instance(), 3u);
        pb::Command command;
        EXPECT_TRUE(command.ParseFromString(propose.payload.to_string()));
        return command.mutation().divide_rows();
    }
};

TEST_F(SplitTest, the_balancer_hears_of_a_large_group_from_its_leader) {
    begin();
    shape("m", 0);
    const Message wanted = kit_.take(Body::kSplitWanted);
    EXPECT_EQ(wanted->to_node(), "node-2");
    EXPECT_EQ(wanted->split_wanted().group(), 3u);
    EXPECT_EQ(wanted->split_wanted().at(), "m");
}

TEST_F(SplitTest, the_new_group_begins_with_what_the_old_one_holds_for_it) {
    begin();
    tell_and_confirm(30, {group(3, 20, {"node-1", "node-2"}), upper(true)});
    const pb::DivideRows begun = divided();
    EXPECT_EQ(begun.into(), 4u);
    EXPECT_EQ(begun.at(), "m");
    EXPECT_EQ(disk(), "write groups/4-30");
    EXPECT_FALSE(kit_.has(Body::kHostGroup));  // Not before the rows are there.
    shape("", 4);
    EXPECT_EQ(kit_.take(Body::kHostGroup)->host_group().group(), 4u);
    const pb::SaveSnapshot first = kit_.take(Body::kStartSnapshots)->start_snapshots().first();
    EXPECT_EQ(first.from_group(), 3u);
    EXPECT_EQ(first.meta().index(), 77u);
    EXPECT_EQ(first.meta().configuration().voters_size(), 2);
    EXPECT_TRUE(kit_.take(Body::kStartRaft)->start_raft().join());
    EXPECT_FALSE(kit_.has(Body::kPropose));
    // A majority of the new one has them.
    tell(40, {group(3, 20, {"node-1", "node-2"}), upper(false)});
    EXPECT_TRUE(divided().done());
}

// It was away, and the old group holds nothing any more.
TEST_F(SplitTest, who_comes_too_late_waits_for_the_new_group_s_leader) {
    begin();
    tell_and_confirm(40, {group(3, 20, {"node-1", "node-2"}), upper(false)});
    EXPECT_EQ(disk(), "write groups/4-30");
    EXPECT_FALSE(kit_.take(Body::kStartSnapshots)->start_snapshots().has_first());
    const Message raft = kit_.take(Body::kStartRaft);
    EXPECT_TRUE(raft->start_raft().join());
    EXPECT_EQ(raft->start_raft().bootstrap_voters_size(), 0);
}

// Groups that follow a node may be asleep: they have no heartbeats that could be missing.
TEST_F(GroupHostTest, groups_are_told_of_a_node_that_says_nothing) {
    disk({"3-20"});
    tell_and_confirm(20, {group(3, 20, {"node-1", "node-2"})});
    kit_.drop_effects();
    const auto alive = [this] { kit_.deliver(message_of(pb::GroupsAlive()), {"node-2", pb::ACTOR_GROUPS}); };
    for (int i = 0; i < 10; ++i) {
        kit_.advance(GroupHost::kElectionTimeoutUs / 2);
        alive();
    }
    EXPECT_GT(kit_.count(Body::kGroupsAlive), 5u);
    EXPECT_FALSE(kit_.has(Body::kPeerDown));
    kit_.advance(2 * GroupHost::kElectionTimeoutUs);
    const Message down = kit_.take(Body::kPeerDown);
    EXPECT_EQ(down->peer_down().node_id(), "node-2");
    EXPECT_EQ(down->to_instance(), 3u);
    EXPECT_FALSE(kit_.has(Body::kPeerDown));  // Once.
    alive();
    EXPECT_EQ(kit_.take(Body::kPeerUp)->peer_up().node_id(), "node-2");
}

TEST_F(GroupHostTest, who_leads_two_more_than_another_hands_one_over) {
    disk({"3-20", "4-20"});
    tell_and_confirm(20, {group(3, 20, {"node-1", "node-2"}), group(4, 20, {"node-1", "node-2"})});
    for (const uint32_t id : {3u, 4u}) {
        pb::RoleChanged leads;
        leads.set_role(pb::RoleChanged::LEADER);
        kit_.deliver(message_of(std::move(leads)), {pb::ACTOR_RAFT, id});
    }
    for (int i = 0; i < 8; ++i) {
        kit_.advance(GroupHost::kElectionTimeoutUs / 2);
        kit_.deliver(message_of(pb::GroupsAlive()), {"node-2", pb::ACTOR_GROUPS});
    }
    const Message transfer = kit_.take(Body::kTransferLeadership);
    EXPECT_EQ(transfer->transfer_leadership().node_id(), "node-2");
}

class LeaderBalanceTest : public GroupHostTest {
 protected:
    void SetUp() override {
        GroupHostTest::SetUp();
        disk({"3-20", "4-20"});
        tell_and_confirm(20, {group(3, 20, {"node-1", "node-2"}), group(4, 20, {"node-1", "node-2"})});
    }
    void set_role(pb::RoleChanged::Role role) {
        pb::RoleChanged changed;
        changed.set_role(role);
        for (const uint32_t id : {3u, 4u}) kit_.deliver(message_of(changed), {pb::ACTOR_RAFT, id});
    }
    void set_disk_full(bool is_full) {
        pb::ReplicaState state;
        state.set_disk_full(is_full);
        kit_.deliver(message_of(state), {pb::ACTOR_RAFT, 3});
    }
    // Takes this node's heartbeat while it leads nothing, and plays it back as node-2's while it leads both groups.
    bool attracts_leadership() {
        set_role(pb::RoleChanged::FOLLOWER);
        kit_.drop_effects();
        kit_.advance(GroupHost::kElectionTimeoutUs / 2);
        const pb::GroupsAlive alive = kit_.take(Body::kGroupsAlive)->groups_alive();
        set_role(pb::RoleChanged::LEADER);
        for (int i = 0; i < 8; ++i) {
            kit_.deliver(message_of(alive), {"node-2", pb::ACTOR_GROUPS});
            kit_.advance(GroupHost::kElectionTimeoutUs / 2);
        }
        return kit_.has(Body::kTransferLeadership);
    }
};

// Raft would move each group away again, and the two would take turns for as long as the disk is full.
TEST_F(LeaderBalanceTest, a_node_gets_no_leadership_while_its_disk_is_full) {
    set_disk_full(true);
    EXPECT_FALSE(attracts_leadership());
    set_disk_full(false);
    EXPECT_TRUE(attracts_leadership());
}

class NeverLeadsTest : public LeaderBalanceTest {
 protected:
    NeverLeadsTest() { start_.mutable_raft()->set_election_priority(0); }
};

// Raft would move each group back to a node with a higher priority.
TEST_F(NeverLeadsTest, a_node_with_priority_zero_gets_no_leadership) {
    EXPECT_FALSE(attracts_leadership());
}

class GroupChangesTest : public GroupHostTest {
 protected:
    // Groups 1 to `count` run here, as of entry 20.
    void run_groups(uint32_t count) {
        std::vector<std::string> marks;
        std::vector<pb::Group> groups;
        for (uint32_t id = 1; id <= count; ++id) {
            marks.push_back(std::to_string(id) + "-20");
            groups.push_back(group(id, 20, {"node-1", "node-2"}));
        }
        disk(marks);
        tell_and_confirm(20, groups);
        kit_.drop_effects();
    }
    void tell_changes(uint64_t since, uint64_t index, const std::vector<pb::Group>& groups,
                      const std::vector<uint32_t>& removed = {}) {
        pb::GroupsChanged changed;
        changed.mutable_changes()->set_since(since);
        changed.mutable_changes()->set_index(index);
        changed.mutable_changes()->mutable_groups()->Add(groups.begin(), groups.end());
        changed.mutable_changes()->mutable_removed()->Add(removed.begin(), removed.end());
        kit_.deliver(message_of(std::move(changed)), {pb::ACTOR_STATE_MACHINE});
    }
    // Answers a confirmation; returns whether it asked for all groups.
    bool confirm_epoch(uint64_t epoch, const std::vector<pb::Group>& groups = {}) {
        kit_.answer(kit_.take(Body::kReadIndex), message_of(pb::ReadIndexReply()));
        const Message query = kit_.take(Body::kQuery);
        const bool wants_all = !query->query().list_groups().epoch_only();
        pb::QueryResult result;
        result.set_groups_epoch(epoch);
        if (wants_all) result.mutable_groups()->Add(groups.begin(), groups.end());
        kit_.answer(query, message_of(std::move(result)));
        return wants_all;
    }
    // The paths that the disk is asked to remove next. It answers with this errno for the first one.
    std::vector<std::string> removed(int error = 0) {
        const Message request = kit_.take(Body::kDiskRequest);
        std::vector<std::string> paths;
        for (const pb::DiskOperation& one : request->disk_request().operations()) {
            paths.push_back(one.has_remove() ? one.remove().file() : one.remove_directory().directory() + "/");
        }
        pb::DiskReply reply;
        reply.set_error(error);
        kit_.answer(request, message_of(reply));
        return paths;
    }
    void remove_up_to_its_directories(uint32_t id) {
        tell_changes(20, 30, {}, {id});
        EXPECT_FALSE(confirm_epoch(30));
        EXPECT_EQ(kit_.take(Body::kHostGroup)->host_group().group(), id);
        disk();
        kit_.answer(kit_.take(Body::kCloseGroupLog), message_of(pb::StatusReply()));
        disk();
    }
    using Paths = std::vector<std::string>;
};

TEST_F(GroupChangesTest, a_new_group_starts_without_a_list_of_the_others) {
    run_groups(100);
    tell_changes(20, 30, {group(101, 30, {"node-1"})});
    EXPECT_FALSE(confirm_epoch(30));
    EXPECT_EQ(disk(), "write groups/101-30");
    EXPECT_EQ(kit_.take(Body::kHostGroup)->host_group().group(), 101u);
    EXPECT_FALSE(kit_.has(Body::kHostGroup));
    EXPECT_FALSE(kit_.has(Body::kDiskRequest));
}

TEST_F(GroupChangesTest, a_missed_change_makes_the_host_fetch_all_groups) {
    run_groups(1);
    const pb::Group missed = group(2, 30, {"node-1"});
    tell_changes(30, 30, {});
    EXPECT_TRUE(confirm_epoch(30, {group(1, 20, {"node-1", "node-2"}), missed}));
    EXPECT_EQ(disk(), "write groups/2-30");
    tell_changes(30, 30, {});
    EXPECT_FALSE(kit_.has(Body::kReadIndex));
}

TEST_F(GroupChangesTest, nothing_is_removed_while_the_leader_has_a_later_epoch) {
    run_groups(1);
    tell_changes(20, 30, {group(1, 20, {"node-2"})});
    EXPECT_FALSE(confirm_epoch(40));
    EXPECT_TRUE(confirm_epoch(40, {group(1, 20, {"node-1", "node-2"})}));
    kit_.expect_nothing();
}

TEST_F(GroupChangesTest, a_removed_group_leaves_no_directory) {
    run_groups(3);
    remove_up_to_its_directories(2);
    EXPECT_EQ(removed(), (Paths{"group-2/snapshots/", "group-2/", "groups/2-0"}));
    kit_.expect_nothing();
}

TEST_F(GroupChangesTest, a_replica_that_finds_no_space_is_reported_and_lets_removals_pass) {
    run_groups(2);
    tell_changes(20, 30, {group(3, 30, {"node-1"})}, {2});
    confirm_epoch(30);
    pb::DiskReply full;
    full.set_error(ENOSPC);
    kit_.answer(kit_.take(Body::kDiskRequest), message_of(full));
    kit_.drop_effects();
    kit_.advance(GroupHost::kRetryUs);
    EXPECT_EQ(kit_.take(Body::kGroupsHere)->groups_here().replicas().disk_full_size(), 1);
    EXPECT_EQ(disk(), "remove groups/2-20");
}

TEST_F(GroupChangesTest, a_foreign_file_keeps_its_directory_and_stops_nothing) {
    run_groups(3);
    remove_up_to_its_directories(2);
    removed(ENOTEMPTY);
    EXPECT_EQ(removed(), Paths{"groups/2-0"});
    EXPECT_TRUE(kit_.logged("Group removed"));
}

TEST_F(GroupChangesTest, directories_without_a_mark_are_removed_if_empty) {
    disk({"5-20/", "chunks/", "group-3/", "group-4/", "group-7/", "group-x/", "groups/", "3-20"});
    EXPECT_EQ(removed(ENOTEMPTY), (Paths{"group-4/snapshots/", "group-4/"}));
    EXPECT_EQ(removed(), (Paths{"group-7/snapshots/", "group-7/"}));
    tell_and_confirm(20, {group(3, 20, {"node-1"})});
    EXPECT_FALSE(kit_.has(Body::kDiskRequest));
}

TEST_F(GroupChangesTest, idle_groups_send_a_bounded_number_of_figures_and_each_in_turn) {
    constexpr uint32_t kGroups = 3 * GroupHost::kFiguresRepeatedMax;
    run_groups(kGroups);
    pb::RoleChanged leads;
    leads.set_role(pb::RoleChanged::LEADER);
    leads.set_leader_id("node-1");
    pb::GroupFigures figures;
    for (uint32_t id = 0; id <= kGroups; ++id) {
        kit_.deliver(message_of(pb::RoleChanged(leads)), {pb::ACTOR_RAFT, id});
        figures.add_groups()->set_group(id);
    }
    kit_.deliver(message_of(std::move(figures)), {pb::ACTOR_STATE_MACHINE, 1});
    kit_.advance(2 * GroupHost::kFiguresEveryUs);
    kit_.drop_effects();
    kit_.advance(4 * GroupHost::kFiguresEveryUs);
    std::set<uint32_t> told;
    while (const auto message = kit_.try_take(Body::kGroupFigures)) {
        const auto& groups = (*message)->group_figures().groups();
        EXPECT_LE(static_cast<size_t>(groups.size()), GroupHost::kFiguresRepeatedMax + 1);
        for (const auto& one : groups) told.insert(one.group());
    }
    EXPECT_EQ(told.size(), kGroups + 1);
    EXPECT_FALSE(kit_.has(Body::kGroupsHere));
}

TEST_F(GroupHostTest, groups_that_are_led_here_are_raised_to_the_committed_level_of_the_root_group) {
    const auto configure = [this](uint32_t id, uint32_t level, bool committed) {
        pb::ConfigurationChanged changed;
        changed.mutable_configuration()->set_feature_level(level);
        changed.set_committed(committed);
        kit_.deliver(message_of(std::move(changed)), {pb::ACTOR_RAFT, id});
    };
    const auto raises_within = [this](uint64_t time_us) {
        kit_.drop_effects();
        kit_.advance(time_us);
        int raises = 0;
        while (const auto change = kit_.try_take(pb::Envelope::kChangeMembership)) {
            EXPECT_EQ((*change)->change_membership().raise_feature_level(), 10u);
            ++raises;
        }
        return raises;
    };
    tell(40, {group(7, 30, {"node-1"})});
    disk({"7-30"});
    confirm({group(7, 30, {"node-1"})});
    pb::RoleChanged role;
    role.set_role(pb::RoleChanged::LEADER);
    kit_.deliver(message_of(role), {pb::ACTOR_RAFT, 7});
    configure(7, 9, true);
    configure(0, 9, true);
    configure(0, 10, false);
    EXPECT_EQ(raises_within(1'000'000), 0);
    configure(0, 10, true);
    EXPECT_GT(raises_within(1'000'000), 1) << "it is repeated until it succeeds";
    EXPECT_LT(raises_within(60'000'000), 10) << "with backoff";
    configure(7, 10, false);
    EXPECT_EQ(raises_within(120'000'000), 0);
}

TEST_F(GroupHostTest, a_shard_runs_and_its_segments_are_erased_before_its_log) {
    pb::Group shard = group(3, 20, {"node-1", "node-2"});
    shard.set_name("search:u:0");
    shard.mutable_shard()->set_data_replicas(2);
    shard.mutable_replicas(0)->set_witness(true);
    disk({"3-20"});
    tell_and_confirm(20, {shard});
    EXPECT_TRUE(kit_.take(Body::kStartStateMachine)->start_state_machine().is_shard());
    EXPECT_EQ(kit_.take(Body::kStartRaft)->start_raft().election_priority(), 10u);
    EXPECT_EQ(kit_.take(Body::kHostShard)->host_shard().group().epoch(), 20u);
    tell(25, {shard});
    EXPECT_FALSE(kit_.has(Body::kHostShard));
    shard.set_epoch(26);
    tell(26, {shard});
    EXPECT_EQ(kit_.take(Body::kHostShard)->host_shard().group().epoch(), 26u);
    pb::RoleChanged leads;
    leads.set_role(pb::RoleChanged::LEADER);
    kit_.deliver(message_of(leads), {pb::ACTOR_RAFT, 3});
    for (int tenth = 0; tenth < 12; ++tenth) {
        kit_.deliver(message_of(pb::GroupsAlive()), {"node-2", pb::ACTOR_GROUPS});
        kit_.advance(GroupHost::kSpreadEveryUs / 10);
    }
    EXPECT_EQ(kit_.take(Body::kTransferLeadership)->to_instance(), 3u) << "a witness does not keep the leadership";
    while (kit_.has(Body::kDiskRequest)) disk();
    tell_and_confirm(30, {});
    EXPECT_EQ(kit_.take(Body::kHostShard)->host_shard().event(), pb::HostShard::END);
    disk();
    kit_.fail(kit_.take(Body::kHostShard), pb::STATUS_DEADLINE_EXCEEDED);
    kit_.advance(GroupHost::kRetryUs);
    EXPECT_FALSE(kit_.has(Body::kCloseGroupLog));
    const Message erase = kit_.take(Body::kHostShard);
    EXPECT_EQ(erase->host_shard().event(), pb::HostShard::ERASE);
    kit_.answer(erase, message_of(pb::StatusReply()));
    EXPECT_TRUE(kit_.has(Body::kCloseGroupLog));
}

}  // namespace
}  // namespace sandstore
