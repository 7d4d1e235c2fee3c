// Balancer: gives the groups beside the first one their nodes. Runs on every node, and works where the first group's
// leader is.
//
// In    StartBalancer, once; GroupsChanged (from the first group's StateMachine); RoleChanged and ConfigurationChanged
//       (from its RaftNode); SplitWanted, GroupFigures and RowsMoved (from GroupHosts), ClusterView, PeerUp, PeerDown,
//       TimerFired; RaftStatus, MembershipChanged, ProposeReply, MutationResult and RequestFailed, to its own requests
//       Mutation (RecoverGroup), a request of the FileService: which replica goes on?
//       Mutation (MakeTable), likewise: which nodes get the new table? (balancer_create.cc)
//       LeaderNotes (from the StateMachine): how long nodes have been down. The Mover records that.
//       ChunkStats (from the Mover): the zone and rack that a node reports
//       ReplicaState and ShardCopyState (from this node's replicas): what has the standby got? (standby_plan.h)
//       GroupsCensus, a request of a StatusService: how healthy are the groups? (groups_report.h)
//       ClusterStatus, to its own request: has a node room for a replica?
// Out   Propose (ChangeGroup, SplitGroup) to the first group's RaftNode, Mutation (MergeGroup) to its FileService
//       RaftStatusRequest and ChangeMembership to the RaftNodes of other groups, on any node
//       ChangeMembership to the root group's RaftNode, to replace its voters (vote_keeper.h)
//       ShardCall (HAND_OVER) to the ShardServices of a shard's data replicas (balancer_hand_over.cc)
//       GroupsChanged to the GroupHosts of members without the root group's log: what concerns them, or
//       the differences (balancer_changes.cc)
//       DroppedGroupsFenced to GroupHosts, and Mutation (LeaderNotes) to its FileService (table_fences.h)
// Disk  nothing
//
// A move is written down first, in the first group's log: a replica comes, another one goes (group_plan.h says which).
// Then the group itself is brought to that: the new one learns, and in one change it gets its vote and the old one
// loses it. When that is committed in the group's own log, the first group lets the old one go, and its node removes
// what it has. Each step follows from what the two logs say, so that the next leader goes on wherever this one was.
//
// A large group is split by one entry of the first group's log; how the rest follows, group_host_split.cc tells. Small
// neighbours are merged (balancer_merge.cc).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "actors/groups/merge_plan.h"
#include "actors/groups/node_room.h"
#include "actors/groups/standby_plan.h"
#include "actors/groups/standby_splits.h"
#include "actors/groups/table_fences.h"
#include "actors/groups/vote_keeper.h"
#include "actors/placement/failure_domains.h"
#include "actors/placement/group_plan.h"
#include "actors/placement/outages.h"
#include "messages/envelope.pb.h"
#include "runtime/actor.h"
#include "runtime/features.h"

namespace sandstore {

class Balancer final : public Actor {
 public:
    static constexpr uint64_t kSoonUs = 100'000;
    static constexpr uint64_t kRestUs = 2'000'000;  // While nothing is on its way; somebody may be away for too long.
    static constexpr uint64_t kRetryUs = 500'000;   // Of a group that could not go on.
    static constexpr uint64_t kRetryPerLeaderlessUs = 20'000;  // Added, so that many of them leave time for the others.
    static constexpr uint64_t kAskTimeoutUs = 3'000'000;
    static constexpr uint64_t kChosenForUs = 10'000'000;      // A new table counts as load before it is in the log.
    static constexpr size_t kMovesAtOnce = 4;                 // More are begun when these are done.
    static constexpr uint64_t kTellEveryUs = 5'000'000;       // Hosts, though nothing has changed.
    static constexpr uint64_t kClusterSettlesUs = 3'000'000;  // From a new leader's first look to its first move.
    // Planning looks at all groups. With more than kPlanAlwaysGroups and no cause for a move, the time between two
    // plans grows with their number, so that an idle Balancer's work stays the same.
    static constexpr size_t kPlanAlwaysGroups = 64;
    static constexpr uint64_t kPlanRestPerGroupUs = 10'000;
    // From this feature level on, all members understand GroupsChanged.changes.
    static constexpr uint32_t kGroupChangesLevel = feature::kGroupChanges;

    void receive(Message message, Context& context) override;

 private:
    enum class Step {
        kIdle,
        kLeader,      // Who leads the group?
        kMembership,  // Its leader changes who votes.
        kHandOver,    // Has a data replica of the shard all documents?
        kRoom,        // Has the node that is to get a replica room for it?
        kRecord,      // The first group takes it down.
    };

    void on_start(const pb::StartBalancer& start, Context& context);
    void on_role_changed(const pb::RoleChanged& role, Context& context);
    void on_peer(const std::string& node, bool up, Context& context);
    void on_raft_status(const pb::RaftStatus& status, Context& context);
    void on_membership_changed(const pb::MembershipChanged& changed, Context& context);
    void on_split_wanted(const pb::SplitWanted& wanted, Context& context);
    void split(const pb::Group& group, const pb::RaftStatus& status, Context& context);
    void on_propose_reply(const pb::ProposeReply& reply, Context& context);
    void on_mutation(const Message& message, Context& context);  // balancer_recover.cc
    void on_recovery_answer(const Message& message, Context& context);
    void end_recovery(const pb::HeldRange* held, Context& context);
    static void refuse(const ReplyTo& asker, pb::StatusCode code, std::string_view why, Context& context);
    void on_recorded(const pb::Status& status, Context& context);

    // For merges: balancer_merge.cc.
    void on_table_usage(const Message& message, Context& context);
    void on_group_figures(const pb::GroupFigures& figures, Context& context);
    void on_rows_moved(const pb::RowsMoved& moved, Context& context);
    uint64_t small_for_us() const;
    bool end_merges(Context& context);
    bool begin_merge(Context& context);
    void merge(const pb::Group& group, const pb::RaftStatus& status, Context& context);
    void record_merge(const GroupMerge& merge, bool done, Context& context);

    // For new tables and shards: balancer_create.cc.
    struct Creation {
        ReplyTo asker;
        pb::MakeTable table;
    };
    struct Chosen {
        pb::Group group;
        uint64_t until_us = 0;
    };
    struct StorageQuery {
        std::string node;
        std::vector<Creation> waiting;  // Bounded by the FileService's requests in flight.
    };
    void on_make_table(Creation creation, Context& context);
    pb::Status choose_first_replicas(const pb::MakeTable& table, pb::Group* group, Context& context);
    uint64_t storage_of(const std::string& node) const;  // 0: unknown.
    void wait_for_storage(const std::string& node, Creation creation, Context& context);
    void on_storage_answer(const Message& message, Context& context);

    // For shards that lose a data replica: balancer_hand_over.cc.
    struct HandOver {
        pb::ChangeMembership change;
        uint64_t epoch = 0;
        std::vector<std::string> nodes;  // That have not answered yet; the last one is being asked.
        bool needs_all = false;          // Otherwise one confirmation is enough.
    };
    void change_voters(const pb::Group& group, pb::ChangeMembership change, Context& context);
    void ask_to_take_over(Context& context);
    void on_hand_over_answer(const Message& message, Context& context);

    void on_census(const Message& message, Context& context);
    void begin_move(GroupMove move, Context& context);  // balancer_room.cc
    void check_next_target(Context& context);
    void on_target_status(const pb::ClusterStatus& status, Context& context);
    void review_votes_soon(uint64_t delay_us, Context& context);

    // What the root group says: balancer_changes.cc. Every change passes through note_group() or forget_group().
    void on_groups_changed(const pb::GroupsChanged& changed, Context& context);
    void note_group(const pb::Group& group, Context& context);  // New, changed, or listed again.
    void forget_group(uint32_t id);
    void tell_hosts(Context& context);  // All that concerns each of them.
    void tell_hosts(const pb::GroupChanges& changes, Context& context);
    void remind_hosts(Context& context);
    pb::GroupsChanged groups_of(const std::string& node) const;
    std::optional<GroupMove> plan_move(Context& context);

    void go_on_soon(uint64_t delay_us, Context& context);
    void go_on(Context& context);
    GroupNodes known_nodes(Context& context);
    void ask_for_leader(const pb::Group& group, const std::string& node, Context& context);
    void bring_to(const pb::Group& group, const pb::RaftStatus& status, Context& context);
    void propose(uint32_t group, pb::Mutation mutation, Context& context);
    void change(pb::ChangeGroup change, Context& context);
    void put_off(std::string_view why, Context& context);
    Address raft_of(const std::string& node, uint32_t group) const;
    void ask(Step step, const Address& to, Message message, Context& context);

    std::optional<pb::StartBalancer> settings_;
    bool leads_ = false;
    uint64_t leads_since_us_ = 0;
    std::map<uint32_t, pb::Group> groups_;
    uint64_t groups_index_ = 0;  // The entry after which they are so.
    uint64_t told_hosts_us_ = 0;
    std::set<uint32_t> moving_;             // Those of groups_ for which is_moving() or is_standby_changing() holds.
    std::map<uint32_t, pb::Group> ranges_;  // Those of tables with several ranges: only they can be merged.
    GroupNodes planned_nodes_;              // As the last plan saw them.
    uint64_t plan_rests_until_us_ = 0;      // The last plan found no move. 0: a group has changed since.
    pb::RaftConfiguration members_;
    uint64_t members_index_ = 0;  // The entry that holds them.
    RangePolicy policy_;          // Follows from them.
    VoteKeeper votes_;
    NodeRoom room_;
    NodeLabels labels_;
    std::set<std::string> up_;
    Outages down_;

    TimerId timer_ = 0;
    uint64_t timer_due_us_ = 0;
    Step step_ = Step::kIdle;
    RequestId request_ = 0;
    uint32_t group_ = 0;                       // Which is being seen to.
    std::string why_;                          // Its move was begun; empty: it goes on.
    std::set<std::string> asked_;              // Who does not lead it,
    std::string asked_last_;                   // or who does.
    pb::ChangeGroup planned_;                  // While its new nodes are asked for room:
    std::vector<std::string> unchecked_;       // those that have not been asked yet.
    std::set<uint32_t> leaderless_;            // Moving groups whose leader was not found at the last attempt.
    uint64_t plan_after_us_ = 0;               // After the root group has refused a change.
    std::map<uint32_t, uint64_t> put_off_us_;  // Groups that cannot go on before.
    std::map<uint32_t, std::string> splits_;   // That are wanted, and where.
    bool splits_now_ = false;                  // This is what the group is being seen to for,
    std::optional<GroupMerge> merge_;          // or this.
    MergePlan merges_;
    std::set<uint32_t> moved_;  // Groups whose rows are all where they belong.
    bool maintenance_ = false;

    HandOver hand_over_;
    std::map<std::string, Chosen> chosen_;      // New tables that are not among groups_ yet, by name.
    std::map<std::string, uint64_t> storages_;  // Of connected nodes that do not vote in the root group.
    std::map<RequestId, StorageQuery> storage_queries_;

    TableFences fences_;
    StandbyProgress standby_progress_;
    StandbySplits standby_splits_;

    std::string judged_;  // Everything that `report_` was derived from.
    pb::GroupsReport report_;

    struct Recovery {
        ReplyTo asker;
        pb::RecoverGroup request;
        pb::Group group;
        std::map<RequestId, std::string> asked;  // Nodes that have yet to answer.
        std::map<std::string, pb::RaftStatus> answers;
        std::set<std::string> with_segments = {};  // Data replicas of a shard whose files lack no dropped batch.
    };
    std::optional<Recovery> recovery_;  // Under way.
};

}  // namespace sandstore
