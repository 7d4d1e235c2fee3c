// GroupHost: the groups of this node beside the first one. It starts the actors of each group whose replica the node
// is to have, and ends those of the others, on the committed word of the first group and on nothing else.
//
// In    StartGroups (once), GroupsChanged (from the first group's StateMachine; on a node without its log from the
//       Balancer of its leader), ClusterView, GroupsAlive (from the GroupHosts of other nodes), RoleChanged and
//       ReplicaState (from RaftNodes), GroupShape and GroupFigures (from their StateMachines), HandRows (from the
//       GroupHosts of other nodes, and as an answer of StateMachines), RowsTaken, ReadIndexReply, QueryResult,
//       StatusReply, DiskReply, ProposeReply, MutationResult, RequestFailed, TimerFired, ConfigurationChanged (from all
//       RaftNodes), DroppedGroupsFenced (a request of the root leader's Balancer)
// Out   HostGroup to PORT_GROUPS; DiskRequest to both disk ports; ReadIndex and Query to the root group
//       OpenGroupLog, StartSnapshots, StartRaft, StartStateMachine, StartFiles and ClusterView to a group's actors
//       PeerUp, PeerDown and TransferLeadership to its RaftNode; StartLog and CloseGroupLog to GroupLogs
//       Propose (DivideRows) to it, where it leads; SplitWanted, GroupFigures and RowsMoved to the Balancer that works
//       Mutation (CloseRows, TakeRows) to a group's FileService, HandRows to its StateMachine and to other GroupHosts
//       ChangeMembership to the RaftNode of a group that it leads, to raise the feature level
//       GroupsAlive to other GroupHosts; GroupsHere to the StatusService
//       HostShard to the ShardService, which answers with ShardCopyState (group_host_shards.cc)
//
// Persists which groups have files here, before they have any: `groups/7-123` is there as long as the node may hold
// some of group 7, and 123 is the entry that gave it the replica. After a restart the first group's state may be an
// older one for a while. What cannot be taken back, to begin a replica and to remove one, waits until the first group's
// leader has confirmed it: who would begin an old group anew could make up a second one of the same name. Groups that
// have a mark wait for that too, since they may have been recovered without this node (group_host_recover.cc); but not
// for long, so that tables serve while the first group has no leader.
//
// The work per change does not depend on the number of groups: GroupsChanged usually carries only the differences
// (group_host_changes.cc), and go_on() looks only at the groups in `unsettled_`.
//
// Groups sleep when nobody uses them (raft_sleep.cc): so it is the hosts that tell each other that they are alive, a
// few times in each election timeout, for all groups at once. And leaders are spread: a host that leads two groups more
// than another one hands over. Group actors know nothing of each other.
//
// A group that has grown large is split (group_host_split.cc): its upper half becomes a new group on the same nodes.
// The rows of a small one go to its neighbour (group_host_merge.cc).
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "actors/groups/group_marks.h"
#include "actors/groups/group_pulse.h"
#include "actors/groups/replica_watch.h"
#include "messages/envelope.pb.h"
#include "runtime/actor.h"
#include "runtime/disk/disk_call.h"
#include "runtime/peer_table.h"

namespace sandstore {

class GroupHost final : public Actor {
 public:
    static constexpr uint64_t kDiskTimeoutUs = 60'000'000;
    static constexpr uint64_t kConfirmTimeoutUs = 5'000'000;
    static constexpr uint64_t kRetryUs = 1'000'000;
    static constexpr uint64_t kBeatsInTimeout = 4;
    static constexpr uint64_t kBeatMaxUs = 150'000;  // Earlier releases by default take 600 ms of silence for failure.
    static constexpr uint64_t kSpreadEveryUs = 1'000'000;    // So often groups are handed over,
    static constexpr size_t kSpreadAtOnce = 8;               // and at most so many.
    static constexpr uint64_t kElectionTimeoutUs = 300'000;  // Where none is set.
    static constexpr uint64_t kOldWordUs = 10'000'000;       // After a restart; then what was known before it counts.
    static constexpr uint64_t kSplitAgainUs = 500'000;       // What a split or a merge needs is asked for so often.
    static constexpr uint64_t kFiguresEveryUs = 500'000;     // So often the Balancer hears how large groups are.
    static constexpr size_t kFiguresRepeatedMax = 64;        // Unchanged ones in each message, in rotation.
    static constexpr uint64_t kMoveTimeoutUs = 3'000'000;    // Of one piece of rows.
    static constexpr uint64_t kHealthSoonUs = 20'000;        // Changes of many replicas are reported together.
    static constexpr uint64_t kHealthEveryUs = 200'000;      // While some replica does not count.
    static constexpr uint64_t kMoveRestUs = 100'000;         // After one that was not taken.

    void receive(Message message, Context& context) override;

 private:
    enum TimerTag : uint32_t { kRetryTimer = 1, kBeatTimer = 2, kOldWordTimer = 3, kHealthTimer = 20 };
    // What is asked for, one thing after the other.
    enum class Step {
        kLook,         // Which marks there are.
        kConfirm,      // That what is known of the groups is no older than now.
        kReadMarks,    // These four: group_host_set_aside.cc.
        kLineage,      // Where the root log of each earlier incarnation ends.
        kResume,       // Replicas are no longer set aside.
        kUpdateMarks,  // Newer records are written into marker files.
        kMark,         // A group comes.
        kForget,       // One goes: that it began here,
        kErase,        // its segments, if it may be a search shard,
        kClose,        // its log and its pages,
        kList,         // its snapshots, until there is none,
        kRemove,
        kUnmark,  // and its mark.
        kTidy,    // The empty directories of a group that an earlier release removed.
    };

    void on_cluster_view(const pb::ClusterView& view, Context& context);
    void note_addresses(const pb::RaftConfiguration& root, Context& context);
    void send_addresses(uint32_t group, Context& context) const;
    void on_role_changed(const Message& message, Context& context);
    void on_confirmed(const pb::QueryResult& result, Context& context);
    void on_disk_reply(const pb::DiskReply& reply, Context& context);
    void go_on(Context& context);
    bool is_settled(uint32_t group) const;
    bool is_left_over(uint32_t group) const;
    pb::DroppedGroupsFenced fenced_groups() const;
    void tidy(Context& context);
    void mark(const pb::Group& group, Context& context);
    void remove(uint32_t group, Context& context);
    void confirm(Context& context);
    void list_files(uint32_t group, Context& context);
    void ask_disk(Step step, uint32_t group, DiskCall call, Context& context);
    void try_again_later(std::string_view why, Context& context);
    void remember_marks(const pb::DiskReply& reply);

    void start(const pb::Group& group, Context& context);
    void end(uint32_t id, Context& context);
    const pb::GroupReplica* own_replica(const pb::Group& group) const;  // Null: this node has none.
    std::string mark_of(uint32_t group) const;

    // What the root group says: group_host_changes.cc. Every change passes through note_group() or forget_group().
    void on_groups_changed(const Message& message, Context& context);
    void take_changes(const pb::GroupChanges& changes, bool is_told, Context& context);
    void take_up(const google::protobuf::RepeatedPtrField<pb::Group>& groups, Context& context);  // All of them.
    void note_group(const pb::Group& group, Context& context);  // On any node; new, changed, or listed again.
    void forget_group(uint32_t id);                             // Removed, or no longer of concern to this node.
    void drop_wanted(uint32_t id);
    void count_replicas(const pb::Group& group, int sign);
    void end_changes(const google::protobuf::RepeatedPtrField<pb::Group>& groups, Context& context);

    // For groups that lost their majority: group_host_recover.cc.
    bool is_of_before(const pb::Group& group) const;
    void end_former_life(const pb::Group& group, Context& context);
    bool may_go_on(Context& context);
    bool is_survivor(const pb::Group& group) const;
    void fill_life(const pb::Group& group, pb::StartRaft* raft) const;

    // For replicas from before `cluster recover`: group_host_set_aside.cc.
    struct SetAside {
        struct Replica {
            GroupMark mark;
            pb::Group record;
            uint64_t known_index = 0;  // The end of the surviving root log, in the replica's incarnation.
        };
        bool was_recovered = false;                 // `cluster recover` has run on this data directory.
        std::optional<pb::RaftConfiguration> root;  // Fetched once if so.
        std::map<uint32_t, Replica> replicas;       // Neither started nor deleted.
        std::set<uint32_t> unread;                  // Of `replicas`: the record has yet to be read.
        std::map<uint32_t, uint64_t> released;      // Of `replicas`: about to get an ordinary marker with this entry.
        std::vector<GroupMark> in_flight;           // Of the disk request in progress.
        bool has_current_records = false;           // The root leader has confirmed the records since the start.
        std::map<uint32_t, uint64_t> recorded_epochs;  // A lower bound for the record in each ordinary marker.
        std::set<uint32_t> outdated;                   // Markers that may need a newer record.
    };
    void note_mark(const pb::DiskFile& file);
    void note_record(const pb::Group& group);
    Payload record_for_mark(const pb::Group& group);
    bool is_set_aside(uint32_t group) const;
    bool may_found(const pb::Group& group) const;
    void maintain_marks(Context& context);  // Starts the next step, if there is one and no other is in progress.
    void read_inherited_marks(Context& context);
    void on_inherited_marks(const Message& reply);
    void judge_inherited(const pb::RaftConfiguration& root, Context& context);
    void resume_released(Context& context);
    void on_resumed();
    void update_marks(Context& context);
    bool on_set_aside_message(const Message& message, bool is_answer, Context& context);  // False: it is another one.
    void on_set_aside_request(const Message& message, Context& context);
    uint64_t since_after_release(const pb::Group& record) const;
    SetAside set_aside_;

    // For search shards: group_host_shards.cc.
    struct Shard {
        uint64_t epoch = 0;  // Of the record that the ShardService has.
        bool is_witness = false;
    };
    void adapt_to_shard(const pb::Group& group, pb::StartRaft* raft) const;
    void run_shard(const pb::Group& group, Context& context);
    void note_shard(const pb::Group& group, Context& context);
    void end_shard(uint32_t group, Context& context);
    void pass_on_witness_leads(Context& context);
    void erase_shard(uint32_t group, Context& context);
    void on_shard_erased(const Message& answer, Context& context);
    void on_shard_copy_state(const pb::ShardCopyState& state, Context& context);
    std::map<uint32_t, Shard> shards_;     // Among running_.
    std::set<uint32_t> without_segments_;  // Marked groups that are known to be no shards, or have been erased.

    // For sleeping groups, and for even shares.
    void beat(Context& context);
    void on_groups_alive(const Message& message, Context& context);
    void tell_peer(const std::string& node, bool up, Context& context);
    void on_peer_view(const pb::PeerView& view, Context& context);
    void send_own_condition(uint32_t group, Context& context) const;
    void spread_leaders(Context& context);
    void tell_what_is_here(Context& context);

    // For readiness and health: group_host_pulse.cc.
    bool on_health_message(const Message& message, Context& context);  // False: it is none.
    void on_replica_state(const Message& message, Context& context);
    void on_assignments(const Message& answer, Context& context);
    void note_space(bool is_full, Context& context);  // Of the marker for `group_`.
    void report_health_soon(uint64_t delay_us, Context& context);
    void report_health(Context& context);

    // For feature levels: group_host_levels.cc.
    struct Raise {
        uint64_t due_us = 0;
        uint64_t pause_us = 0;
    };
    void note_level(const Message& message);
    void check_level(uint32_t group);
    void raise_levels(Context& context);

    // For splits: group_host_split.cc.
    void note_family(const pb::Group& group);
    void on_group_shape(const Message& message, Context& context);
    bool can_start(const pb::Group& group) const;
    pb::SaveSnapshot first_state_of(const pb::Group& group) const;
    void see_to_splits(Context& context);
    bool is_asked_already(uint32_t group, Context& context);
    void divide(uint32_t group, pb::DivideRows divide, Context& context);

    // For merges: group_host_merge.cc.
    struct Handing {  // Of a group that is led here, to the one before it.
        pb::Group to;
        RequestId request = 0;  // Under way.
        uint64_t rests_until_us = 0;
        pb::HandRows piece;  // On its way,
        int replica = 0;     // to the node of this one.
        bool is_done = false;
    };
    void note_merge(const pb::Group& group);
    void note_merge_targets(const google::protobuf::RepeatedPtrField<pb::Group>& groups);
    void note_figures(const pb::GroupFigures& figures);
    void tell_figures(Context& context);
    void see_to_merges(Context& context);
    bool on_merge_answer(const Message& message, Context& context);  // False: it is none.
    void go_on_handing(uint32_t group, Handing* handing, const Message& answer, Context& context);
    void ask_for_piece(uint32_t group, Handing* handing, const std::string& after, Context& context);
    void hand_piece(Handing* handing, Context& context);
    void on_rows_taken(uint32_t group, Handing* handing, const pb::RowsTaken& taken, Context& context);
    void on_hand_rows(const Message& message, Context& context);
    void answer_taken(const ReplyTo& asker, const Message& answer, Context& context);
    Address balancer() const;

    std::optional<pb::StartGroups> settings_;
    std::optional<Message> early_groups_;  // A GroupsChanged that arrived before the start.
    std::optional<pb::ClusterView> view_;
    std::map<std::string, std::string> recorded_addresses_;  // By node, from the root group's configuration.
    uint64_t known_index_ = 0;                               // The first group's entry that was heard of last.
    bool is_confirmed_ = false;                              // What is known was true after it was heard.
    uint64_t confirmed_index_ = 0;                           // That is being asked about.
    bool is_told_by_others_ = false;                         // This node has no state of the first group.
    bool is_host_ = false;                                   // It is not sent the root group's log.
    std::map<uint32_t, pb::Group> wanted_;                   // On this node.
    std::map<uint32_t, uint64_t> marks_;    // Those that may have files, and since which entry. 0: they are removed.
    std::map<uint32_t, uint64_t> running_;  // And the entry by which they were recovered, or 0.
    bool was_confirmed_ = false;            // Since the start; or it took too long.
    TimerId old_word_ = 0;
    std::set<uint32_t> led_;  // Here.
    bool has_looked_ = false;

    std::set<uint32_t> known_;                   // All that note_group() has seen and that are not forgotten.
    std::set<uint32_t> unsettled_;               // Includes every group that has yet to be marked, started or removed.
    std::set<uint32_t> leftovers_;               // Had a directory but no mark at startup.
    bool needs_all_ = false;                     // A change was missed: the next confirmation fetches all groups.
    bool asked_for_all_ = false;                 // The confirmation in progress does so.
    std::map<std::string, int> neighbour_uses_;  // How many wanted groups have a replica on each other node,
    std::map<std::set<std::string>, int> voter_uses_;  // and how many have each set of voters.
    bool have_uses_changed_ = false;                   // Either has gained or lost a key.

    std::string first_leader_;                   // The node that leads the first group. Empty: not known.
    std::map<uint32_t, pb::GroupShape> shapes_;  // Of groups here that are large, or are being divided.
    std::map<uint32_t, pb::Group> beginning_;    // On any node, by their parents.
    std::set<uint32_t> begun_;                   // Those that have had a parent and need it no more.
    std::map<uint32_t, uint64_t> split_asked_us_;
    std::set<RequestId> divisions_;  // Whose answers tell nothing that the log does not.

    std::map<uint32_t, pb::GroupFigures::Figures> figures_;  // Of groups here.
    uint64_t figures_told_us_ = 0;
    std::set<uint32_t> new_figures_;        // Not sent yet.
    uint32_t repeated_figures_ = 0;         // The group whose figures were repeated last.
    std::map<uint32_t, Handing> handings_;  // Of all groups that are merged, wherever they are.
    std::map<RequestId, ReplyTo> taking_;   // Pieces on their way into the logs of groups here.

    ReplicaWatch watch_;
    TimerId health_timer_ = 0;
    uint64_t health_due_us_ = 0;
    bool has_no_space_ = false;  // For the last marker of a new replica.
    RequestId assignments_request_ = 0;
    pb::ReplicasHere replicas_;     // As last reported.
    bool awaits_operator_ = false;  // With --rejoin=ask, nothing is rebuilt on a new disk before `cluster rejoin`.

    uint32_t cluster_level_ = 1;           // The root group's committed feature level.
    std::map<uint32_t, uint32_t> levels_;  // Of the logs of running groups.
    std::map<uint32_t, Raise> raises_;     // Groups that are led here and are below the cluster's level.

    GroupPulse pulse_;
    PeerTable peers_;
    TimerId beat_ = 0;
    uint64_t spread_at_us_ = 0;
    google::protobuf::RepeatedPtrField<pb::GroupsHere::Voters> voters_;  // Of the groups that are wanted.
    bool is_here_stale_ = false;  // running_, led_ or voters_ may differ from told_.
    std::string told_;            // To the StatusService.

    RequestId request_ = 0;  // Under way.
    Step step_ = Step::kLook;
    uint32_t group_ = 0;
    uint64_t marking_since_ = 0;
    DiskCall call_;
    TimerId retry_ = 0;
};

}  // namespace sandstore
