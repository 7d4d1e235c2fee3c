// FileService: the clients' door on every node, for the files as for the rows of a table, whose group then has one of
// its own. It judges what comes in, has mutations replicated and reads confirmed, and places new chunks.
//
// In:  StartFiles; ClusterView (addresses, zones), RoleChanged and ConfigurationChanged (from RaftNode), PeerUp and
//      PeerDown (from the transport), ChunkStats (from the chunk services of all nodes), UnfinishedWork (from the
//      StateMachine), TimerFired.
//      Requests: Mutation, Query, AllocateChunks from clients, ChunkAudit from the repairers of all nodes.
// Out: Propose and ReadIndex to RaftNode, Query to the StateMachine, Mutation (RecoverGroup, MakeTable) to the
//      Balancer, which chooses the nodes (requests); EarlierChunks to the Mover; CodingPolicy to the Coder; one answer
//      to each request, always of the matching kind with a status in it: MutationResult, QueryResult,
//      AllocateChunksReply, ChunkAuditReply.
//
// Persists nothing. Never answers from the state machine without a read index taken after the request came in, and
// never proposes a mutation that it has not judged whole. A node that knows it is not the leader says so at once; only
// queries are left to Raft to refuse. On the leader it keeps the cluster's clock going (its own wall clock sets it in a
// cluster that has none yet, and never else), and proposes commands of its own for what only commands bring on: chunks
// that are to be collected, holds that have expired. A query that any node may answer is answered here, too, once this
// node's state has reached the leader's read index. The leader grants read leases to mounts, and holds back responses
// until their recalls have ended (read_leases.h).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "actors/chunk/chunk_key.h"
#include "actors/frontend/admission.h"
#include "actors/frontend/read_leases.h"
#include "actors/frontend/row_heartbeats.h"
#include "actors/fs/file_coding.h"
#include "actors/keyspace/lease_renewals.h"
#include "actors/placement/chunk_nodes.h"
#include "actors/placement/placement.h"
#include "actors/state/outcome.h"
#include "messages/envelope.pb.h"
#include "runtime/actor.h"
#include "runtime/failure_streak.h"
#include "runtime/features.h"
#include "runtime/request_metrics.h"
#include "runtime/ring_queue.h"

namespace sandstore {

class FileService final : public Actor {
 public:
    static constexpr uint64_t kDefaultTimeoutUs = 10'000'000;  // Of a request that names no deadline.
    static constexpr uint64_t kTimeoutMaxUs = 300'000'000;
    // Since then content may stand in the log, and files have a number of copies of their own.
    static constexpr uint32_t kContentLevel = feature::kContent;
    static constexpr uint64_t kHousekeepingEveryUs = 200'000;  // At most so often,
    static constexpr uint64_t kClockLagMaxUs = 300'000'000;    // and when nobody wrote for so long.
    static constexpr uint64_t kStaleUs = 1'000'000;            // Stale queries go by a read index for so long,
    static constexpr uint64_t kStaleWaitUs = 500'000;          // and wait no longer for a new one.

    void receive(Message message, Context& context) override;

 private:
    enum class Kind { kMutation, kQuery, kAllocation, kAudit, kHousekeeping, kClock, kInlineRead, kMountList };

    // All that was acknowledged before this time is at or below this index.
    struct Confirmed {
        uint64_t at_us = 0;
        uint64_t index = 0;
    };

    // A request as it came in.
    struct Origin {
        Kind kind = Kind::kMutation;
        size_t operation = 0;  // As operation_of() counts.
        ReplyTo asker;
        uint64_t since_us = 0;
        uint32_t known_voters = 0;    // See Envelope.
        bool earlier_chunks = false;  // It names some that were placed before members last came, went or changed.
    };

    // A request that Raft or the state machine is asked about.
    struct Pending {
        Origin origin;
        pb::Query query;                 // Of a query, an audit or the clock: what to ask the state machine.
        pb::AllocateChunks allocation;   // That waits for how many copies there shall be.
        bool confirms = false;           // A stale query that waits for Raft;
        std::optional<Confirmed> as_of;  // and as of when it is answered.
        Admission::Claim claim;
        // For read leases:
        uint64_t session = 0;     // The mutation's, or that of the mount whose query asks for a lease.
        uint64_t term = 0;        // In which that query arrived.
        bool has_news = false;    // Its mount has yet to learn its epoch, so a watch does not wait.
        uint64_t skipped_us = 0;  // Since when a watch has had changes, but none for its mount.
        RequestScope scope;       // Of a mutation.
        pb::Mutation::OperationCase operation = pb::Mutation::OPERATION_NOT_SET;
        bool leaves = false;  // KeepFiles.leave.
    };

    // A response that waits for recalls of read leases.
    struct HeldReply {
        Origin origin;
        pb::StatusCode code = pb::STATUS_OK;
        Message reply;
        ReadLeases::RecallIds recalls;
    };

    void on_start_files(const pb::StartFiles& start, Context& context);
    void on_configuration_changed(const pb::ConfigurationChanged& change);
    void on_role_changed(const pb::RoleChanged& role, Context& context);
    void on_unfinished_work(const pb::UnfinishedWork& work, Context& context);
    void on_timer_fired(Context& context);
    // `is_placed`: the Balancer has chosen the replicas of the table that it creates.
    void on_mutation(Message message, Context& context, bool is_placed = false);
    void on_query(Message message, Context& context);
    void on_inline_read(const Message& message, Context& context);
    void answer_inline_read(const pb::QueryResult& result, const Origin& origin, Context& context);
    void on_stale_query(Pending pending, Context& context);
    void on_confirmation(const Message& reply, Pending pending, Context& context);
    void read_stale(Pending pending, Context& context);
    void on_allocate_chunks(Message message, Context& context);
    void give_places(const Origin& origin, const pb::AllocateChunks& request, uint32_t own_copies, Context& context);
    bool offer_coding(const Origin& origin, const pb::AllocateChunks& request, const pb::Coding& coding,
                      Context& context);
    void give_parts(const Origin& origin, const pb::AllocateChunks& request, Context& context);
    // Chooses the nodes of a stripe. Otherwise returns why it cannot be placed.
    std::string place_stripe(const FileCoding& coding, uint64_t part_bytes, const std::vector<std::string>& avoid,
                             pb::ChunkPlace* nodes, Context& context);
    void update_coding_policy(Context& context);
    uint32_t default_copies() const;
    void add_defaults(pb::Query* query) const;
    void fill_usable_space(pb::QueryResult* result) const;
    uint64_t allocation_time_us(Context& context) const;
    void on_chunk_audit(const Message& message, Context& context);
    void on_propose_reply(Message message, Context& context);
    void on_read_index_reply(const Message& message, Context& context);
    void on_query_result(Message message, Context& context);
    void on_request_failed(const Message& message, Context& context);

    // True when the request may go on; otherwise it has been answered.
    bool admit(const Origin& origin, bool leader_only, Context& context);
    // Raft or the state machine of this service's own group.
    void ask(pb::ActorKind whom, Message message, Pending pending, Context& context);
    bool take_pending(const Message& answer, Pending* pending);

    void answer(const Origin& origin, pb::StatusCode code, Message reply, Context& context);
    void advise_voters(uint32_t known_digest, pb::Envelope* reply) const;
    void refuse(const Origin& origin, pb::Status status, Context& context);
    void refuse(const Origin& origin, pb::StatusCode code, std::string_view why, Context& context);
    pb::Status not_leader(std::string_view leader_id) const;
    void redirect_if_removed(pb::Status* status);
    pb::Status status_for_client(const pb::Status& status) const;
    uint64_t time_left_us(const ReplyTo& asker, const Context& context) const;

    void answer_query(pb::QueryResult* result, Payload payload, Pending& pending, Context& context);
    void answer_audit(pb::QueryResult* result, const Pending& pending, Context& context);
    void fill_addresses(pb::ChunkPlace* place) const;

    // This node has no log of its group: it can answer nothing.
    bool is_host() const { return std::ranges::count(configuration_.hosts(), settings_.node_id()) > 0; }
    bool is_leader() const { return role_known_ && role_.role() == pb::RoleChanged::LEADER; }
    std::string command(pb::Command command, const Context& context) const;
    bool has_files() const { return settings_.kind() == pb::GROUP_ROOT; }
    Outcome check(const pb::Mutation& mutation) const;
    Outcome check(const pb::Query& query) const;
    void choose_replicas(pb::MakeTable* table) const;
    Outcome check_search_access(const Message& request) const;
    bool is_guarded(const Message& request) const;
    bool is_placed_by_balancer(const pb::MakeTable& table) const;
    static bool is_for_balancer(const pb::Mutation& mutation);
    void ask_who_goes_on(Message message, Context& context);
    void on_survivor_chosen(const Message& answer, Context& context);
    Outcome check_level(const pb::Mutation& mutation) const;
    // The feature level that commands may use. A new table's log gets its level only after its first writes.
    uint32_t usable_level() const;
    Outcome check_allocated(const pb::Mutation& mutation) const;
    bool names_earlier_chunks(const pb::Mutation& mutation) const;
    bool waits_for_grant(const pb::Conflict& conflict, const Origin& origin, Context& context);
    void members_changed() { earlier_ = {allocation_term_, next_number_}; }
    // Read leases: file_service_reads.cc.
    void on_applied_changes(const pb::AppliedChanges& applied, Context& context);
    void take_lease_request(Pending* pending, Context& context);
    bool skips_watch(pb::QueryResult* result, Pending& pending, Context& context);
    void answer_mutation(const Pending& pending, uint64_t index, Message reply, Context& context);
    void answer_after(ReadLeases::RecallIds recalls, const Origin& origin, pb::StatusCode code, Message reply,
                      Context& context);
    void tend_leases(bool is_due, Context& context);
    // The cluster clock: file_service_clock.cc.
    uint64_t cluster_clock_us(const Context& context) const;
    void note_clock(uint64_t clock_us, const Context& context);
    void plan_housekeeping(Context& context);
    void advance_clock(Context& context);
    bool holds_leases(const Context& context) const;
    void on_housekeeping_ended(const pb::Status& status, Context& context);
    void answer_lease_query(const pb::Query& query, pb::QueryResult* result, Context& context);
    bool is_clock_unknown() const;
    void ask_for_clock(Context& context);
    void wait_for_clock(Message request, Context& context);
    void on_clock(const pb::QueryResult& result, Context& context);
    void on_clock_failed(const pb::Status& status, Context& context);
    void resume_waiting(Context& context);
    void refuse_waiting(const pb::Status& status, Context& context);
    void on_peer_view(const pb::PeerView& view, const Context& context);
    // `since_us`: when the write arrived, or 0 if Raft refused it.
    void note_stalled_commit(uint64_t since_us, Context& context);
    void check_stalled_commits(Context& context);
    static Origin origin_of(const Message& request, const Context& context);

    bool started_ = false;
    pb::StartFiles settings_;
    ChunkNodes nodes_;
    pb::NodeAdvice advice_;    // For clients.
    FailureStreak commits_;    // Of this term.
    TimerId stall_check_ = 0;  // Armed while that streak grows.
    pb::RaftConfiguration configuration_;
    Placement placement_{nodes_};
    bool own_copies_ = false;                        // Some file or directory has a number of copies of its own.
    std::optional<pb::CodingPolicy> coding_policy_;  // In the root group, from feature level 16 on.
    uint64_t policy_labels_version_ = 0;
    std::string told_policy_;  // To the Coder, serialized.
    bool role_known_ = false;
    pb::RoleChanged role_;
    bool knew_leader_ = false;  // At any time since the start.
    int next_redirect_ = 0;     // An index into the voters.
    std::optional<Confirmed> confirmed_;
    std::optional<Confirmed> reached_;        // The last one that was seen to be applied.
    uint32_t feature_level_ = 1;              // Of the log.
    bool level_0_ = false;                    // The log is at feature level 0; feature_level_ is 1 then.
    bool log_is_new_ = false;                 // The leader is about to raise its level.
    bool takes_content_ = false;              // The log, from every leader from now on.
    uint64_t allocation_term_ = 0;            // Numbers below have been given out in this term.
    ChunkKey earlier_;                        // Chunks below were placed before members last came, went or changed.
    uint64_t cluster_clock_us_ = 0;           // As the state machine told,
    uint64_t clock_heard_at_us_ = 0;          // and when it did.
    std::optional<uint64_t> caught_up_term_;  // The state was asked in this term, after all that was committed.
    // Set while that query is in flight.
    std::optional<uint64_t> clock_asked_term_;
    uint64_t logged_term_ = 0;     // The last term in which a command with this node's clock was committed.
    RingQueue<Message> waiting_;   // For the clock: mutations and allocations.
    uint64_t work_due_us_ = 0;     // By the cluster's clock; 0: nothing is left to be done.
    uint64_t hurry_until_us_ = 0;  // By this node's clock: overdue work has advanced lately.
    TimerId housekeeping_ = 0;
    bool housekeeping_proposed_ = false;
    std::optional<uint64_t> impaired_since_us_;  // Of this node.
    uint64_t next_number_ = 1;
    std::map<RequestId, Pending> pending_;
    Admission admission_;
    RowHeartbeats heartbeats_;
    keyspace::LeaseRenewals renewals_;         // Of the term caught_up_term_.
    std::map<RequestId, Message> recoveries_;  // Of groups, and new tables: until the Balancer has chosen nodes.

    ReadLeases leases_;
    bool has_mounts_ = false;       // The state machine has reported changes for them.
    bool has_new_changes_ = false;  // Since the lease timer last fired.
    uint64_t elected_us_ = 0;       // Not 0: the leases of earlier terms have yet to be awaited.
    std::vector<HeldReply> held_;
    std::vector<Pending> idle_watches_;
    TimerId lease_timer_ = 0;

    std::optional<RequestMetrics> metrics_;  // From the start on.
    Gauge* in_flight_ = nullptr;             // Likewise.
};

}  // namespace sandstore
