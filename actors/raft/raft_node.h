// RaftNode (ACTOR_RAFT): the thin actor around RaftCore. It carries the core's effects to where they belong, holds
// messages back until the write they wait for is durable, feeds committed entries to the state machine, tells each
// proposer the outcome, and has snapshots taken, sent, received and restored.
//
// Hears: StartRaft, LogRecovered, SnapshotsRecovered, StateMachineReady (all of them before it takes part);
//   RequestVote, VoteReply, AppendEntries, AppendReply, Heartbeat, HeartbeatReply, TimeoutNow, InstallSnapshot,
//   InstallSnapshotReply from RaftNodes of other nodes; Propose, ReadIndex, RaftStatusRequest, ChangeMembership,
//   TransferLeadership, RequestSnapshot (requests); LogPersisted, LogRecords, LogSpace from the LogStore; Applied,
//   SnapshotTaken, SnapshotRestored from the StateMachine; SnapshotSaved, SnapshotBytes, SnapshotVerified,
//   SnapshotReceived from the SnapshotStore; ReadIndexReply from the leader's RaftNode; PeerUp, PeerDown; Flush from
//   itself. Without a log of its own: ClusterFacts from the leader's RaftNode.
// Says: LogWrite, LogRead, LogCompact to the LogStore; the peers' messages; Apply, TakeSnapshot, DropSnapshot,
//   RestoreSnapshot to the StateMachine; SaveSnapshot, SnapshotRead, SnapshotVerify, SnapshotReceive to the
//   SnapshotStore; the replies; RoleChanged and ConfigurationChanged to FileService, StatusService, Repairer and
//   EtcdPoller, the latter to the transport too; ClusterFacts to the RaftNodes of hosts.
// Persists: term, vote and entries through the LogStore, snapshots through the SnapshotStore; nothing itself.
// Never: believes anyone but the log about who votes; retries a proposal (the outcome of a lost one is unknown).
//
// It talks to the neighbours of its own instance: a node may hold several groups.
// Files: raft_node.cc (start, peers, proposals, effects), raft_node_requests.cc (reads, operators, status),
// raft_node_snapshots.cc, raft_node_hosts.cc (members without the log), raft_node_resources.cc (memory and disk space:
// NodeResources and ReleaseLogMemory from, GroupUsage to the ResourceMonitor; GroupLimits to FileService),
// raft_node_pacing.cc (RepairTraffic to the ChunkService for the snapshot pieces that it receives).
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <unordered_map>
#include <utility>
#include <vector>

#include "actors/log/space_pressure.h"
#include "actors/raft/apply_pump.h"
#include "actors/raft/group_resources.h"
#include "actors/raft/log_retention.h"
#include "actors/raft/proposal_table.h"
#include "actors/raft/raft_core.h"
#include "actors/raft/raft_metrics.h"
#include "actors/raft/rest_watch.h"
#include "actors/raft/snapshot_transfer.h"
#include "actors/raft/withheld_results.h"
#include "messages/pages.pb.h"
#include "runtime/actor.h"
#include "runtime/ring_queue.h"

namespace sandstore {

class RaftNode final : public Actor {
 public:
    static constexpr size_t kReadsMax = 65'536;         // Linearizable reads under way; more are refused.
    static constexpr size_t kPiecesBeingReceived = 16;  // Of a snapshot; more are dropped and sent again.

    // With another feature level than the program's, for tests.
    explicit RaftNode(uint32_t feature_level = kFeatureLevel) : feature_level_(feature_level) {}

    void receive(Message message, Context& context) override;
    const RaftCore* core() const { return core_.get(); }  // For invariant checks; null before the start is complete.
    uint64_t applied_index() const { return applier_.applied_index(); }
    uint64_t snapshot_index() const { return snapshots_.empty() ? 0 : snapshots_.front().index(); }
    const std::vector<pb::SnapshotMeta>& snapshots() const { return snapshots_; }  // On disk, newest first.
    bool is_restoring() const { return applier_.paused(); }

 private:
    enum TimerTag : uint32_t {
        kTickTimer = 0,
        kFactsTimer = 1,
        kPacingTimer = 2,
        kRestTimer = 3,
        kProfilesTimer = 4,
        kReclaimTimer = 60
    };

    void on_start_raft(const pb::StartRaft& start, Context& context);
    void on_log_recovered(const pb::LogRecovered& recovered, Context& context);
    void on_snapshots_recovered(const pb::SnapshotsRecovered& recovered, Context& context);
    void on_state_machine_ready(const pb::StateMachineReady& ready, Context& context);
    void on_peer_message(const Message& message, Context& context);
    void on_propose(Message message, Context& context);
    void on_flush(Context& context);
    void on_log_persisted(const pb::LogPersisted& persisted, Context& context);
    void on_log_space(const pb::LogSpace& space, Context& context);
    void update_disk_space(std::string_view why, Context& context);
    void on_answer(const Message& message, Context& context);
    void on_log_answer(const Message& message, Context& context);
    void on_applied(pb::Applied* applied, Context& context);
    void on_peer_up(const pb::PeerUp& up, Context& context);
    void on_peer_down(const pb::PeerDown& down, Context& context);
    void on_timer(Context& context);

    void begin_when_ready(Context& context);
    void carry_out(Context& context);  // The core's effects.
    void answer_reads(const RaftEffects& effects, Context& context);
    void send_held(Context& context);
    void announce_role(Context& context);
    void announce_condition(Context& context);
    void announce_standby_progress(Context& context);
    bool is_standby(const std::string& peer) const;
    void announce_configuration(Context& context);
    void log_role(Context& context);
    void log_members(Context& context);
    void log_losses(const std::vector<RaftEffects::Loss>& losses, Context& context);
    void pump(Context& context);
    void count_elections(const pb::RoleChanged& now);
    void arm_tick(Context& context);
    void refuse_proposal(const ReplyTo& asker, pb::StatusCode code, std::string_view why, Context& context);
    RaftInput input(Context& context) { return {context.now_us(), context.random()}; }
    static Address neighbour(pb::ActorKind kind, Context& context) { return {kind, context.self().instance}; }
    static Address peer_address(const std::string& peer, Context& context) {
        return {peer, pb::ACTOR_RAFT, context.self().instance};
    }

    // raft_node_hosts.cc
    void tell_hosts(bool is_due, Context& context);
    void on_cluster_facts(const Message& message, Context& context);
    void on_facts_timer(Context& context);
    bool goes_by_facts() const;
    const std::string& leader_id() const { return goes_by_facts() ? facts_from_ : core_->leader_id(); }
    pb::RoleChanged role_now() const;
    pb::ConfigurationChanged configuration_now() const;
    bool is_removed() const;

    // raft_node_resources.cc
    void on_node_resources(const pb::NodeResources& resources, Context& context);
    void on_release_log_memory(const pb::ReleaseLogMemory& request, Context& context);
    void look_after_resources(Context& context);
    uint64_t index_memory_bytes(uint64_t after_index, const Context& context) const;
    bool outruns_a_replica(uint64_t proposal_bytes);
    bool has_memory_for(const pb::SnapshotMeta& meta, Context& context);
    bool is_snapshot_worthwhile() const;
    bool can_drop_older_data() const;
    void on_reclaim_timer(Context& context);
    void on_newest_verified(const Message& message, Context& context);
    void drop_older_data(Context& context);
    bool is_paged() const { return resources_.state_size().database() != 0; }
    bool reclaims_disk() const { return core_->resources().disk_low || is_reclaiming_; }
    uint64_t bytes_since_snapshot() const;  // Of log and pages.
    void expire_cached_entries(Context& context);
    bool can_trim(uint64_t now_us) const;
    bool keeps_two_snapshots() const;
    void trim(Context& context);
    void on_release_disk_space(Context& context);
    void collect_pages(Context& context);
    bool rations_pages() const { return disk_full_ && is_paged() && delete_bytes_ != 0; }
    bool is_saving() const { return take_request_ != 0 || save_request_ != 0; }
    bool waits_for_space() const { return rations_pages() && (is_saving() || collect_request_ != 0); }
    size_t proposals_to_flush() const;
    void compact_up_to(uint64_t index, Context& context);
    bool is_checkpoint_due(uint64_t log_bytes) const;
    void watch_for_rest(Context& context);
    void on_rest_timer(Context& context);

    // raft_node_repair.cc
    void on_state_damaged(const pb::StateDamaged& damaged, Context& context);
    uint64_t repair_index() const;
    void update_repair(Context& context);
    bool may_refuse_next_entry() const;
    uint64_t repair_index_of(const std::string& peer) const;

    // raft_node_requests.cc
    void on_read_index(const Message& message, Context& context);
    void forward_read(const Message& message, Context& context);
    bool on_forwarded_read_answer(const Message& message, Context& context);
    void on_change_membership(const Message& message, Context& context);
    void change_membership(const pb::ChangeMembership& request, std::vector<ReplyTo> askers, Context& context);
    bool hold_first_profile(const Message& message, Context& context);  // Returns whether it joins the next batch.
    void on_profiles_timer(Context& context);
    void on_transfer_leadership(const Message& message, Context& context);
    void on_status_request(const Message& message, Context& context);
    void settle_requests(Context& context);
    void fill_status(pb::StatusCode code, std::string_view why, pb::Status* status) const;

    // raft_node_snapshots.cc
    void on_request_snapshot(const Message& message, Context& context);
    void consider_snapshot(Context& context);
    void relieve_disk(Context& context);
    bool log_can_shrink() const;
    void take_snapshot(Context& context);
    bool on_snapshot_answer(const Message& message, Context& context);
    void on_snapshot_taken(const Message& message, Context& context);
    void on_snapshot_saved(const Message& message, Context& context);
    void snapshot_failed(pb::Status status, Context& context);
    void compact_log(Context& context);
    uint64_t index_kept_for_peers() const;
    void on_install_snapshot(const Message& message, Context& context);
    struct Sender {  // Of a piece that is on its way to our disk.
        std::string leader;
        uint64_t term;
        uint64_t sequence;
        bool is_urgent;  // The group cannot commit until this node has the snapshot.
        bool repairs;
    };
    void on_snapshot_received(const Message& message, const Sender& sender, Context& context);
    void install(const pb::SnapshotReceived& received, bool repairs, Context& context);
    void end_install(Context& context);
    void restore(const pb::SnapshotMeta& meta, Context& context);
    void on_snapshot_restored(const Message& message, Context& context);
    void begin_transfers(const std::vector<std::string>& peers, Context& context);
    void begin_transfer(const std::string& peer, Context& context);
    void on_snapshot_verified(const Message& message, const std::string& peer, Context& context);
    void transfer_failed(const std::string& peer, std::string_view why, Context& context);
    void take_fresh_snapshot(Context& context);
    void ask_how_far(const std::string& peer, const SnapshotTransfer& transfer, Context& context);
    void send_pieces(const std::string& peer, SnapshotTransfer& transfer, Context& context);
    void on_install_reply(const Message& message, Context& context);
    void on_snapshot_bytes(const Message& message, const std::string& peer, Context& context);
    void look_after_transfers(Context& context);
    bool is_kept(const pb::SnapshotMeta& meta) const;

    // raft_node_pacing.cc
    std::optional<uint64_t> transferred_index(uint64_t now_us) const;
    bool is_older_one_travelling(uint64_t now_us) const;
    bool is_pinned(const pb::SnapshotMeta& meta, uint64_t now_us) const;
    WritePosition write_position() const;
    PinnedSpace pinned_space(uint64_t now_us) const;
    void hurry_transfers();
    void follow_catch_ups();
    void limit_pinned_space(Context& context);
    struct PieceReply {
        Sender sender;
        pb::InstallSnapshotReply reply;
    };
    void charge_snapshot_piece(uint64_t bytes, Context& context);
    void on_piece_charged(const pb::Status& status, Context& context);
    void on_pacing_timer(Context& context);
    void acknowledge_piece(PieceReply piece, Context& context);
    bool is_needed_for_quorum(const pb::SnapshotMeta& meta, const Context& context) const;

    struct Held {
        std::string to;
        Message message;
        uint64_t after_write;
    };

    struct Start {
        std::optional<RaftOptions> options;
        std::optional<pb::LogRecovered> log;
        std::optional<pb::SnapshotsRecovered> snapshots;
        std::optional<uint64_t> state_machine_index;
    };
    std::unique_ptr<Start> start_ = std::make_unique<Start>();  // Until all of it is there.
    std::optional<RaftMetrics> metrics_;                        // From StartRaft on.
    bool log_full_ = false;                                     // As the log reports.
    bool no_snapshot_space_ = false;                            // As the ResourceMonitor reports.
    bool disk_full_ = false;                                    // Either of them.
    bool disk_exhausted_ = false;
    uint64_t relieved_at_us_ = 0;
    const uint32_t feature_level_;
    std::unique_ptr<RaftCore> core_;

    RingQueue<Held> held_;  // By after_write.
    uint64_t persisted_write_ = 0;
    ApplyPump applier_;
    ProposalTable proposals_;
    std::vector<RaftCore::Proposal> batch_;
    std::vector<ReplyTo> batch_askers_;
    uint64_t batch_bytes_ = 0;
    bool flush_pending_ = false;
    std::unordered_map<uint64_t, ReplyTo> reads_;  // By token. Only looked up.
    uint64_t next_read_token_ = 1;
    std::map<RequestId, ReplyTo> forwarded_reads_;
    std::map<RequestId, std::string> reads_for_peers_;
    TimerId tick_ = 0;
    uint64_t tick_at_us_ = 0;
    // The fields of the last ReplicaState.
    std::tuple<pb::ReplicaCondition, bool, bool, bool> announced_condition_{pb::REPLICA_STARTING, false, false, false};
    std::optional<bool> standby_has_all_;  // As last sent to the Balancer.
    pb::RoleChanged announced_;
    std::string told_members_;  // In the log of the node.
    // Since this start, a configuration in the Raft log has included this node.
    bool was_in_configuration_ = false;

    pb::ClusterFacts facts_;       // As this leader told them last, or as a host heard them,
    std::string facts_from_;       // and of whom. Empty: nobody leads, for all it knows.
    uint64_t facts_heard_us_ = 0;  // 0: they are its own.
    TimerId facts_timer_ = 0;

    // Memory and disk space
    GroupResources resources_;
    uint64_t mean_proposal_bytes_ = 0;
    uint64_t declined_index_ = 0;  // Of the last snapshot that was too large to install.
    TimerId reclaim_timer_ = 0;
    uint64_t reclaim_after_us_ = 0;  // No snapshot is taken for disk space before this time.
    bool is_reclaiming_ = false;     // The last snapshot was taken for disk space, and older data is still there.
    RequestId reclaim_verify_ = 0;
    uint64_t verified_index_ = 0;  // Of the last snapshot that was read back for this purpose.
    TimerId rest_timer_ = 0;
    RestWatch rest_;
    uint64_t rest_log_bytes_ = 0;  // These two as in NodeResources.
    uint64_t delete_bytes_ = 0;
    RequestId collect_request_ = 0;
    WithheldResults results_;
    std::string damage_;                 // Why the state needs repair. Empty: it does not.
    bool is_stopped_by_damage_ = false;  // The only replica cannot apply its next entry.

    // Operators' requests under way.
    struct PendingChange {
        std::vector<ReplyTo> askers;
        uint64_t index;  // Of the change's first entry.
        uint64_t term;
    };
    std::optional<PendingChange> change_;
    std::vector<std::pair<ReplyTo, pb::ChangeMembership>> held_profiles_;
    TimerId profiles_timer_ = 0;
    std::vector<ReplyTo> transfer_askers_;

    // Snapshots
    std::vector<pb::SnapshotMeta> snapshots_;  // On disk, newest first.
    RequestId take_request_ = 0;
    RequestId save_request_ = 0;
    std::vector<ReplyTo> snapshot_askers_;
    uint64_t snapshot_began_us_ = 0;
    uint64_t fresh_snapshot_after_us_ = 0;  // After a failure, take_fresh_snapshot() does nothing until then.
    uint64_t sent_bytes_at_snapshot_ = 0;   // applier_.sent_bytes() when the last one was begun.
    LogRetention retention_;
    RequestId restore_request_ = 0;
    pb::SnapshotMeta restoring_;
    bool installing_ = false;        // What is being restored came from a leader.
    uint64_t installing_index_ = 0;  // Of the leader's snapshot that is being received or restored; 0: none.
    uint64_t install_began_us_ = 0;  // With its first piece.
    std::map<RequestId, Sender> receiving_;
    TimerId pacing_timer_ = 0;  // Runs while the node is ahead of its repair rate.
    std::optional<PieceReply> withheld_;
    std::map<std::string, bool> peer_is_up_;  // By the last PeerUp or PeerDown, even one from before the start.
    std::map<std::string, SnapshotTransfer> transfers_;     // By peer, on the leader.
    std::map<std::string, TransferBackoff> backoffs_;       // Of peers whose last transfer failed.
    std::map<RequestId, std::string> reads_for_transfers_;  // By peer.
    std::map<std::string, uint64_t> catch_ups_;             // By peer: for how long a lag its log is kept.
    bool had_pins_ = false;
    uint64_t checkpointed_page_bytes_ = 0;  // Written for all checkpoints so far.
    uint64_t received_page_bytes_ = 0;      // Of a leader's checkpoint that is still arriving.
    SpacePressure space_pressure_;
    std::map<RequestId, std::string> verifies_;  // By peer.
};

}  // namespace sandstore
