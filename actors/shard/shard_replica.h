// One data replica of a search shard, as a part of the ShardService (shard_service.h).
//
// Writes. The engine decides a batch of requests against its documents. The batch is appended to the shard's rows by a
// compare-and-swap on the head, through whichever replica leads. If the head has moved, the replica applies what it
// missed and decides again. So any data replica may take writes, and a witness may lead. A batch records its requests'
// ids and results, which makes a retry harmless, here or on another replica.
//
// Segments. Every replica applies committed batches to its engine, and flushes by itself. Flushed batches are dropped
// from the rows (copies_plan.h). A replica that lacks dropped batches, or finds damage, copies another one's files. If
// none has intact files, it salvages the documents in the remains of all (search/shard/salvage.h): automatically if
// that loses nothing, and otherwise when an operator forces it.
//
// Files: shard_replica.cc (the engine's progress), _reads.cc, _writes.cc, _rebuild.cc, _salvage.cc.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "actors/log/space_pressure.h"
#include "actors/shard/shard_rows.h"
#include "messages/envelope.pb.h"
#include "runtime/actor.h"

namespace sandstore {

struct ShardLimits {
    uint64_t flush_bytes = uint64_t{24} << 20;            // Of batches that are applied but not in files,
    uint64_t flush_after_us = 30'000'000;                 // or so long after the first of them.
    uint64_t node_unflushed_bytes = uint64_t{128} << 20;  // Beyond this sum, replicas flush early.
    uint64_t tail_bytes = uint64_t{64} << 20;             // Beyond, old batches are dropped even if a replica lags.
    uint64_t node_write_bytes = uint64_t{128} << 20;      // Of the writes that wait on one node.
    size_t node_calls = 4096;                             // In progress on one node.
};

// What the replicas of one node share.
struct ShardNode {
    ShardLimits limits;
    std::string id;
    bool limits_repair = false;              // Copied files count against the ChunkService's repair rate.
    std::map<RequestId, uint32_t> requests;  // In flight, and for which group.
    uint64_t unflushed_bytes = 0;
    uint64_t write_bytes = 0;
    size_t calls = 0;
    SpacePressure space_pressure;
    uint64_t merged_bytes_max = 0;                                                // As in ShardJob.
    std::map<std::pair<uint32_t, pb::ShardJob::Kind>, std::string> failing_jobs;  // By group and kind, for JobHealth.
};

class ShardReplica {
 public:
    static constexpr uint64_t kJobTimeoutUs = 86'400'000'000;  // The port always answers; a merge may take hours.
    static constexpr uint64_t kRaftTimeoutUs = 5'000'000;
    static constexpr uint64_t kCatchUpTimeoutUs = 2'000'000;  // Then another replica is the better choice.
    static constexpr uint64_t kCopyTimeoutUs = 30'000'000;
    static constexpr uint64_t kCopyPauseMaxUs = 45'000'000;  // The source releases its files after a minute.
    static constexpr uint64_t kCopyWithoutSpaceRetryUs = 15'000'000;
    static constexpr uint64_t kRetryMinUs = 10'000;
    static constexpr uint64_t kRetryMaxUs = 1'000'000;
    static constexpr uint64_t kLeaderWaitUs = 1'500'000;   // Then calls fail, and ShardClient decides whether to retry.
    static constexpr uint64_t kMergeRetryUs = 60'000'000;  // A failed merge may have filled the disk for a while.
    static constexpr uint64_t kApplyRetryUs = 5'000'000;   // Each attempt indexes all unflushed batches again.
    static constexpr uint64_t kSalvagePauseMinUs = 2'000'000;  // Each attempt reads the files of all replicas.
    static constexpr uint64_t kSalvagePauseMaxUs = 300'000'000;
    static constexpr uint32_t kSalvagePeersMax = 4;
    static constexpr uint64_t kTrimLastsUs = 1'000'000;     // Unless the ShardTrim is repeated.
    static constexpr uint64_t kTrimPatienceUs = 4'000'000;  // For other replicas to flush.
    static constexpr uint64_t kExpireEveryUs = 5'000'000;
    static constexpr uint64_t kReclaimAfterUs = 5'000'000;  // Flushes and merges wait no longer if space is short.
    static constexpr uint64_t kTailGrowthDuringCopy = 8;
    static constexpr uint64_t kUnflushedGrowthMax =
        4;  // Times flush_bytes, while flushes fail. Then writes are refused.
    static constexpr size_t kDecideBytes = size_t{768} << 10;
    static constexpr size_t kDecideRequestsMax = 1000;

    // `node` outlives the replica.
    ShardReplica(ShardNode& node, pb::Group record, Context& context);

    void on_record(const pb::Group& record, Context& context);
    void on_rows_changed(uint64_t row_bytes, Context& context);
    void on_call(Message message, Context& context);
    void on_reply(Message message, Context& context);  // To a request that is listed in ShardNode::requests.
    void on_trim(const pb::ShardTrim& trim, Context& context);
    void on_timer(uint32_t tag, Context& context);
    void on_space_pressure(Context& context);
    void end(Context& context);  // Refuses what waits, and closes the engine's shard. The last call.

    uint64_t applied() const { return applied_; }
    bool is_complete() const;

 private:
    struct Call {
        pb::ShardCall request;
        ReplyTo asker;
        Payload payload;
        uint64_t needed = 0;        // Batches that must be applied first.
        bool was_proposed = false;  // A write that may have been committed.
        bool is_decided_alone = false;
    };
    // Something that is retried with a growing pause. Its position in `activities_` is the tag of its timer.
    struct Activity {
        RequestId request = 0;
        TimerId pause = 0;
        uint64_t pause_us = 0;
        uint64_t failing_since_us = 0;
        uint64_t failed_us = 0;
        bool is_idle() const { return request == 0 && pause == 0; }
    };
    enum Kind : uint32_t {
        kEngine,
        kRows,
        kConfirm,
        kAppend,
        kCopies,
        kMerge,
        kFlushDue,
        kExpire,
        kRebuild,
        kKeepTail,
        kTailAge,
        kKinds
    };

    // shard_replica.cc
    void advance(Context& context);
    void advance_engine(Context& context);
    void on_engine_reply(Message message, Context& context);
    void on_tail(pb::RowsRead* page, Context& context);
    bool note_job(const Message& reply, Context& context);
    void note_outcome(pb::ShardJob::Kind kind, const pb::Status& status, Context& context);
    void note_progress(const pb::ShardJobDone& done);
    void note_rows(const pb::RowsRead& rows);
    void note_head(const ShardHead& head);
    bool wants_flush() const;
    bool cannot_flush() const;  // Flushes fail, and the engine holds as much as it may.
    void report(Context& context);
    void report_standby(Context& context);
    pb::ShardJob job(pb::ShardJob::Kind kind, Context& context) const;
    void run(pb::ShardJob job, const std::vector<Payload>& parts, Context& context);
    RequestId ask(const Address& to, Message message, uint64_t timeout_us, Context& context);
    void retry_later(Kind kind, Context& context);
    void succeed(Kind kind) { activities_[kind].pause_us = activities_[kind].failing_since_us = 0; }
    bool has_failed_for_long(Kind kind, const Context& context) const;
    void answer(const Call& call, pb::ShardReply reply, Payload payload, Context& context);
    void refuse(const Call& call, pb::StatusCode code, std::string_view why, Context& context,
                pb::Status::Reason reason = pb::Status::NO_REASON);
    void refuse_all(std::string_view why, Context& context, pb::Status::Reason reason = pb::Status::NO_REASON);

    // shard_replica_reads.cc
    void confirm(Context& context);
    void on_confirm_reply(const Message& message, Context& context);
    void on_confirm_failed(const Message& reply, Context& context);
    void serve_ready(Context& context);
    void serve(Call call, Context& context);
    void on_served(const Call& call, Message message, Context& context);

    // shard_replica_writes.cc
    void queue_write(Call call, Context& context);
    void decide(Context& context);
    void on_decided(const Message& message, Context& context);
    void append_next(Context& context);
    void on_append_reply(const Message& message, Context& context);
    void fail_writes(size_t count, pb::StatusCode code, std::string_view why, Context& context,
                     pb::Status::Reason reason = pb::Status::NO_REASON);
    uint64_t awaited_from(const Context& context);
    uint64_t overdue_batches(Context& context);
    void update_copies(Context& context);
    void on_copies_reply(const Message& message, Context& context);
    RequestId propose(pb::ChangeRows change, Context& context);
    const pb::Status& note_proposal(const Message& reply);

    // shard_replica_rebuild.cc
    bool needs_rebuild() const { return is_damaged_ || (is_open_ && applied_ < copies_.dropped()); }
    bool must_flush_before_rebuild() const;
    std::vector<std::string> other_data_nodes() const;
    void begin_rebuild(Context& context);
    void on_rebuild_reply(Message message, Context& context);
    void abandon_copy(const pb::Status& status, Context& context);
    void finish_rebuild(const pb::ShardJobDone& done, Context& context);
    void copy_next(Context& context);
    void keep_tail(Context& context);
    void run_rebuild_job(pb::ShardJob job, const std::vector<Payload>& parts, Context& context);

    // shard_replica_salvage.cc
    void inspect(const Call& call, Context& context);
    void queue_recovery(Call call, Context& context);
    void end_recovery(const pb::Status& status, std::string report, Context& context);
    void offer_remains(Call call, Context& context);
    bool wants_salvage(const Context& context) const;
    void begin_salvage(Context& context);
    void salvage_next(Context& context);
    void on_remains_listed(const Message& message, Context& context);
    void on_salvage_tail(Message message, Context& context);

    ShardNode& node_;
    pb::Group record_;
    Activity activities_[kKinds];
    std::string leader_;  // Empty: this node, or unknown.
    std::optional<std::pair<bool, bool>> reported_;
    std::optional<bool> reported_standby_;

    // The rows, as last read or changed.
    ShardHead head_;
    pb::ShardCopies copies_;
    std::string copies_value_;
    uint64_t tail_bytes_ = 0;
    bool are_rows_stale_ = true;
    bool is_tail_behind_ = false;  // This node's rows lack the next batch so far.
    std::optional<TailReader> tail_;

    // The engine.
    pb::ShardJob::Kind engine_job_ = pb::ShardJob::OPEN;
    bool is_open_ = false;
    bool is_damaged_ = false;
    bool has_diverged_ = false;  // With is_damaged_: the files are of another history than the log.
    bool has_unlisted_ = false;
    std::string apply_failure_;  // Why the engine is closed for now.
    uint64_t applied_ = 0;
    uint64_t history_ = 0;
    uint64_t durable_ = 0;
    uint64_t unflushed_bytes_ = 0;
    bool is_flush_due_ = false;
    bool wants_merge_ = false;
    bool has_contexts_ = false;
    pb::Status flush_failure_;

    // Reads.
    std::vector<Call> unconfirmed_;
    std::vector<Call> confirming_;
    uint64_t applied_before_confirm_ = 0;
    bool has_read_index_ = false;  // The confirmation now waits for this node to apply the log.
    bool was_confirmed_ = false;
    uint64_t batches_at_start_ = 0;
    std::vector<Call> waiting_;  // For the engine.
    std::map<RequestId, Call> serving_;
    std::vector<Call> hand_overs_;

    // Writes.
    struct Decision {
        Payload batch;
        ShardHead next;
        std::vector<Payload> replies;  // To the first writes in the queue.
        std::deque<pb::ChangeRows> changes;
        bool is_committed = false;
    };
    std::deque<Call> writes_;
    uint64_t batch_id_ = 0;  // Of the batch that is being decided.
    std::optional<Decision> decision_;
    bool is_short_of_room_ = false;       // The group refused a batch, so the tail is dropped as soon as possible.
    std::optional<ShardHead> overtaken_;  // The log's head, if the engine is ahead of it after a forced recovery.
    uint64_t keeps_tail_until_us_ = 0;
    uint64_t aging_batches_ = 0;  // The head when the timer kTailAge was last started,
    uint64_t aged_batches_ = 0;   // and the time before.

    struct Trim {
        uint64_t batches = 0;  // To be dropped.
        uint64_t forced_from_us = 0;
        uint64_t until_us = 0;
    };
    std::optional<Trim> trim_;
    uint64_t holds_writes_until_us_ = 0;

    // Rebuilding.
    struct Salvage {
        bool is_forced = false;
        std::vector<std::string> unasked;  // Nodes.
        std::string silent;                // Those that did not respond, for the report.
        uint32_t peers = 0;                // Whose remains have been or are being fetched.
        bool is_listing = false;
        uint64_t dropped = 0;  // With `batches`, the tail as of the start.
        uint64_t batches = 0;
        std::optional<TailReader> tail_reader;
        std::vector<Payload> tail;
    };
    struct Copy {
        std::string source;  // Empty: the tail has every batch.
        pb::ShardReply listing;
        int file = 0;
        uint64_t offset = 0;
        uint64_t unreported_bytes = 0;  // Received, but not yet counted against the repair rate.
        bool is_reporting = false;
        pb::ShardJob::Kind job = pb::ShardJob::BEGIN_COPY;
        std::optional<Salvage> salvage;  // Then `source` and `listing` are those of one peer after another.
    };
    std::optional<Copy> copy_;
    size_t sources_tried_ = 0;
    bool needs_tail_ = false;      // From the start of a copy until the replica has applied what was written meanwhile.
    size_t failed_copies_ = 0;     // In a row.
    bool is_salvage_due_ = false;  // It starts when the rows are confirmed.
    uint64_t salvage_pause_us_ = 0;
    uint64_t salvage_after_us_ = 0;
    uint64_t remains_hold_ = 0;  // Changes whenever the files may.
    std::optional<Call> recovery_;
};

// The status of any reply that a replica receives.
const pb::Status& shard_status_of(const Message& reply);

}  // namespace sandstore
