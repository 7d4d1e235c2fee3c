// A replica's reads. Concurrent ones share one read index.
#include <algorithm>
#include <utility>

#include "actors/shard/shard_replica.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "runtime/status_reason.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

pb::ShardJob::Kind job_kind_for(pb::ShardCall::Kind kind) {
    switch (kind) {
        case pb::ShardCall::MAINTAIN:
            return pb::ShardJob::MAINTAIN;
        case pb::ShardCall::LIST_FILES:
            return pb::ShardJob::LIST_FILES;
        case pb::ShardCall::READ_FILE:
            return pb::ShardJob::READ_FILE;
        case pb::ShardCall::VERIFY:
            return pb::ShardJob::VERIFY;
        case pb::ShardCall::LIST_REMAINS:
            return pb::ShardJob::LIST_REMAINS;
        case pb::ShardCall::READ_REMAINS:
            return pb::ShardJob::READ_REMAINS;
        default:
            return pb::ShardJob::SERVE;
    }
}

}  // namespace

// A replica confirms once without any caller, because until then it does not know whether it lacks documents.
void ShardReplica::confirm(Context& context) {
    if (!activities_[kConfirm].is_idle() || (was_confirmed_ && unconfirmed_.empty())) return;
    if (!is_open_ && !is_damaged_) return;
    confirming_ = std::exchange(unconfirmed_, {});
    applied_before_confirm_ = applied_;
    activities_[kConfirm].request =
        ask({pb::ACTOR_RAFT, record_.id()}, message_of(pb::ReadIndex()), kRaftTimeoutUs, context);
}

void ShardReplica::on_confirm_reply(const Message& message, Context& context) {
    const pb::Status& status = shard_status_of(message);
    if (status.code() != pb::STATUS_OK) return on_confirm_failed(message, context);
    has_read_index_ = message->has_read_index_reply();
    if (has_read_index_) {
        pb::Query query = query_head_and_copies();
        query.set_minimum_index(message->read_index_reply().index());
        activities_[kConfirm].request =
            ask({pb::ACTOR_STATE_MACHINE, record_.id()}, message_of(std::move(query)), kCatchUpTimeoutUs, context);
        return;
    }
    succeed(kConfirm);
    ShardHead head;
    for (const pb::TableRow& row : message->query_result().rows().rows()) {
        if (row.key() == kShardHeadRow) head = ShardHead::decode(row.value());
    }
    note_rows(message->query_result().rows());
    if (head.batches < applied_before_confirm_) overtaken_ = head;
    if (head.batches == applied_ && head.history != history_) is_damaged_ = has_diverged_ = true;
    if (!std::exchange(was_confirmed_, true)) batches_at_start_ = head.batches;
    for (Call& call : std::exchange(confirming_, {})) {
        const bool is_search = call.request.kind() == pb::ShardCall::SEARCH;
        call.needed = is_search ? std::max(head.refreshed, batches_at_start_) : head.batches;
        if (planted("shard-read-without-waiting")) call.needed = 0;
        (call.request.kind() == pb::ShardCall::HAND_OVER ? hand_overs_ : waiting_).push_back(std::move(call));
    }
}

void ShardReplica::on_confirm_failed(const Message& reply, Context& context) {
    const bool is_behind = std::exchange(has_read_index_, false);
    retry_later(kConfirm, context);
    for (Call& call : std::exchange(confirming_, {})) unconfirmed_.push_back(std::move(call));
    if (!is_behind && !has_failed_for_long(kConfirm, context)) return;
    const std::string why =
        is_behind ? str_cat("the replica ", legacy_words::kReplicaStarting, ", or is behind its leader")
                  : str_cat("the shard has ", legacy_words::kNoMajority, " (", shard_status_of(reply).message(), ")");
    const StatusReason reason = is_behind ? pb::Status::REPLICA_NOT_READY : pb::Status::NO_MAJORITY;
    for (const Call& call : std::exchange(unconfirmed_, {})) refuse(call, pb::STATUS_UNAVAILABLE, why, context, reason);
    if (!copy_) end_recovery(make_status(pb::STATUS_UNAVAILABLE, reason, why), "", context);
}

void ShardReplica::serve_ready(Context& context) {
    if (!is_open_) return;
    for (Call& call : std::exchange(waiting_, {})) {
        const bool is_late = call.asker.deadline_us != 0 && call.asker.deadline_us <= context.now_us();
        if (is_late) {
            refuse(call, pb::STATUS_DEADLINE_EXCEEDED, "the replica did not catch up in time", context);
        } else if (call.needed > applied_) {
            waiting_.push_back(std::move(call));
        } else if (!was_confirmed_ && applied_ == 0) {
            // An empty replica may have lost its disk, so "no documents" could be a wrong answer.
            refuse(call, pb::STATUS_UNAVAILABLE,
                   str_cat("the replica ", legacy_words::kReplicaStarting, ", and has not reached a majority"), context,
                   pb::Status::REPLICA_NOT_READY);
        } else {
            serve(std::move(call), context);
        }
    }
}

void ShardReplica::serve(Call call, Context& context) {
    const pb::ShardCall& request = call.request;
    pb::ShardJob work = job(job_kind_for(request.kind()), context);
    work.set_hold(request.hold());
    work.set_file(request.file());
    work.set_offset(request.offset());
    work.set_search_id(request.search_id());
    // A merge goes on when its caller has stopped waiting.
    if (call.asker.deadline_us != 0 && work.kind() == pb::ShardJob::SERVE)
        work.set_timeout_us(call.asker.deadline_us - context.now_us());
    work.add_lengths(call.payload.size());
    Message message = message_of(std::move(work), std::exchange(call.payload, {}));
    serving_.emplace(ask(pb::PORT_SEARCH, std::move(message), kJobTimeoutUs, context), std::move(call));
}

void ShardReplica::on_served(const Call& call, Message message, Context& context) {
    if (!note_job(message, context)) {
        return refuse(call, pb::STATUS_UNAVAILABLE, shard_status_of(message).message(), context);
    }
    const pb::ShardJobDone& done = message->shard_job_done();
    // A flush on request changed the files outside of the jobs that report progress.
    if (call.request.kind() == pb::ShardCall::MAINTAIN && done.durable() > durable_) is_flush_due_ = true;
    pb::ShardReply reply;
    reply.set_hold(done.hold());
    reply.set_batches(done.durable());
    *reply.mutable_files() = done.files();
    answer(call, std::move(reply), std::move(message.payload), context);
}

}  // namespace sandstore
