#include "actors/shard/shard_replica.h"

#include <algorithm>
#include <utility>

#include "actors/shard/copies_plan.h"
#include "actors/table/search_tables.h"
#include "runtime/message_of.h"
#include "runtime/status_reason.h"
#include "runtime/text.h"

namespace sandstore {

const pb::Status& shard_status_of(const Message& reply) {
    if (reply->has_shard_job_done()) return reply->shard_job_done().status();
    if (reply->has_shard_reply()) return reply->shard_reply().status();
    if (reply->has_query_result()) return reply->query_result().status();
    if (reply->has_mutation_result()) return reply->mutation_result().status();
    if (reply->has_read_index_reply()) return reply->read_index_reply().status();
    return reply->request_failed().status();
}

ShardReplica::ShardReplica(ShardNode& node, pb::Group record, Context& context)
    : node_(node), record_(std::move(record)) {
    advance(context);
}

void ShardReplica::on_record(const pb::Group& record, Context& context) {
    record_ = record;
    advance(context);
}

void ShardReplica::on_rows_changed(uint64_t row_bytes, Context& context) {
    tail_bytes_ = row_bytes;
    are_rows_stale_ = true;
    is_tail_behind_ = false;
    if (!was_confirmed_) context.cancel_timer(std::exchange(activities_[kConfirm].pause, 0));  // There is a leader.
    advance(context);
}

void ShardReplica::on_call(Message message, Context& context) {
    ++node_.calls;
    Call call{message->shard_call(), reply_to(message), std::move(message.payload)};
    if (node_.calls > node_.limits.node_calls) {
        return refuse(call, pb::STATUS_RESOURCE_EXHAUSTED,
                      str_cat("node ", node_.id, " has ", node_.limits.node_calls, " shard requests in progress"),
                      context);
    }
    if (call.request.kind() == pb::ShardCall::HAND_OVER && !is_complete()) {
        return refuse(call, pb::STATUS_UNAVAILABLE, "the replica is still catching up", context);
    }
    if (call.request.kind() == pb::ShardCall::READ_FILE && call.request.file().empty()) {  // See keep_tail().
        keeps_tail_until_us_ = context.now_us() + kCopyTimeoutUs;
        return answer(call, {}, {}, context);
    }
    switch (call.request.kind()) {
        case pb::ShardCall::WRITE:
            queue_write(std::move(call), context);
            break;
        case pb::ShardCall::INSPECT:
            return inspect(call, context);
        case pb::ShardCall::RECOVER:
            queue_recovery(std::move(call), context);
            break;
        case pb::ShardCall::LIST_REMAINS:
        case pb::ShardCall::READ_REMAINS:
            return offer_remains(std::move(call), context);
        case pb::ShardCall::VERIFY:
        case pb::ShardCall::LOCAL:
        case pb::ShardCall::LIST_FILES:
        case pb::ShardCall::READ_FILE:
            waiting_.push_back(std::move(call));
            break;
        default:
            unconfirmed_.push_back(std::move(call));
    }
    advance(context);
}

void ShardReplica::on_reply(Message message, Context& context) {
    const RequestId id = message->reply_to();
    if (auto served = serving_.extract(id); !served.empty()) {
        on_served(served.mapped(), std::move(message), context);
        return advance(context);
    }
    const auto kind = static_cast<Kind>(std::ranges::find(activities_, id, &Activity::request) - activities_);
    if (kind == kKinds) return;
    activities_[kind].request = 0;
    const bool is_ok = shard_status_of(message).code() == pb::STATUS_OK;
    if (kind == kEngine) {
        on_engine_reply(std::move(message), context);
    } else if (kind == kRows && is_ok) {
        note_rows(message->query_result().rows());
    } else if (kind == kRows) {
        are_rows_stale_ = true;
        retry_later(kRows, context);
    } else if (kind == kConfirm) {
        on_confirm_reply(message, context);
    } else if (kind == kAppend) {
        on_append_reply(message, context);
    } else if (kind == kCopies) {
        on_copies_reply(message, context);
    } else if (kind == kRebuild) {
        on_rebuild_reply(std::move(message), context);
    } else if (kind == kExpire) {
        has_contexts_ = has_contexts_ || message->shard_job_done().has_contexts();
        wants_merge_ = wants_merge_ || message->shard_job_done().wants_merge();
    } else if (note_job(message, context)) {
        note_outcome(pb::ShardJob::MERGE, {}, context);
        wants_merge_ = wants_merge_ || message->shard_job_done().wants_merge();
    } else {
        note_outcome(pb::ShardJob::MERGE, shard_status_of(message), context);
        wants_merge_ = true;
        const bool awaits_space =
            shard_status_of(message).code() == pb::STATUS_ENOSPC && node_.space_pressure.is_on(context.now_us());
        activities_[kMerge].pause =
            context.arm_timer(awaits_space ? kReclaimAfterUs : kMergeRetryUs, kMerge, record_.id());
    }
    advance(context);
}

void ShardReplica::on_timer(uint32_t tag, Context& context) {
    activities_[tag].pause = 0;
    if (tag == kRebuild && copy_) copy_next(context);
    if (tag == kFlushDue) is_flush_due_ = true;
    if (tag == kExpire) {
        has_contexts_ = false;
        activities_[kExpire].request =
            ask(pb::PORT_SEARCH, message_of(job(pb::ShardJob::EXPIRE, context)), kJobTimeoutUs, context);
    }
    advance(context);
}

void ShardReplica::on_space_pressure(Context& context) {
    wants_merge_ = true;
    is_flush_due_ = applied_ > durable_;
    advance(context);
}

void ShardReplica::end(Context& context) {
    const std::string why = str_cat("the replica ", legacy_words::kReplicaStopped, " on this node");
    for (size_t at = 0; decision_ && !decision_->is_committed && at < decision_->replies.size(); ++at)
        writes_[at].was_proposed = true;
    decision_.reset();
    engine_job_ = pb::ShardJob::CLOSE;
    refuse_all(why, context, pb::Status::REPLICA_NOT_READY);
    end_recovery(make_status(pb::STATUS_UNAVAILABLE, pb::Status::REPLICA_NOT_READY, why), "", context);
    note_outcome(pb::ShardJob::CLOSE, {}, context);
    for (const auto& [id, call] : serving_) {
        node_.requests.erase(id);
        refuse(call, pb::STATUS_UNAVAILABLE, why, context, pb::Status::REPLICA_NOT_READY);
    }
    for (const Activity& activity : activities_) {
        node_.requests.erase(activity.request);
        context.cancel_timer(activity.pause);
    }
    node_.unflushed_bytes -= unflushed_bytes_;
    context.send(pb::PORT_SEARCH, message_of(job(pb::ShardJob::CLOSE, context)));
}

// Starts whatever can start. Every event ends here.
void ShardReplica::advance(Context& context) {
    if (are_rows_stale_ && activities_[kRows].is_idle()) {
        are_rows_stale_ = false;
        activities_[kRows].request =
            ask({pb::ACTOR_STATE_MACHINE, record_.id()}, message_of(query_head_and_copies()), kRaftTimeoutUs, context);
    }
    if (needs_rebuild()) {
        if (decision_ && decision_->is_committed) decision_.reset();  // The rebuilt replica reads it from the tail.
        refuse_all(is_damaged_ ? "the replica's files are damaged, and it needs a copy from another replica"
                               : "the replica lacks documents, and needs a copy from another replica",
                   context);
    }
    if (cannot_flush() && applied_ < head_.batches && !decision_) {
        refuse_all(str_cat("the replica cannot write segments: ", flush_failure_.message()), context);
    }
    if (!apply_failure_.empty() && !is_open_) refuse_all(apply_failure_, context);
    keep_tail(context);
    confirm(context);
    append_next(context);
    advance_engine(context);
    serve_ready(context);
    update_copies(context);
    if (wants_merge_ && is_complete() && activities_[kMerge].is_idle()) {
        wants_merge_ = false;
        activities_[kMerge].request =
            ask(pb::PORT_SEARCH, message_of(job(pb::ShardJob::MERGE, context)), kJobTimeoutUs, context);
    }
    if (has_contexts_ && activities_[kExpire].is_idle()) {
        activities_[kExpire].pause = context.arm_timer(kExpireEveryUs, kExpire, record_.id());
    }
    if (applied_ > durable_ && !is_flush_due_ && activities_[kFlushDue].is_idle()) {
        const uint64_t delay_max_us = node_.space_pressure.is_on(context.now_us()) ? kReclaimAfterUs : UINT64_MAX;
        activities_[kFlushDue].pause =
            context.arm_timer(std::min(node_.limits.flush_after_us, delay_max_us), kFlushDue, record_.id());
    }
    report(context);
    report_standby(context);
}

// The engine changes a shard in one job at a time.
void ShardReplica::advance_engine(Context& context) {
    if (!activities_[kEngine].is_idle() || copy_) return;
    if (must_flush_before_rebuild()) return run(job(pb::ShardJob::FLUSH, context), {}, context);
    if (needs_rebuild()) return begin_rebuild(context);
    if (!is_open_) return run(job(pb::ShardJob::OPEN, context), {}, context);
    if (decision_) {
        if (!decision_->is_committed) return;
        const Payload batch = std::exchange(decision_, std::nullopt)->batch;
        return run(job(pb::ShardJob::APPLY, context), {batch}, context);
    }
    // Until the replica is known to be complete, such files may hold documents that exist nowhere else.
    if (has_unlisted_ && is_complete()) return run(job(pb::ShardJob::REMOVE_UNLISTED, context), {}, context);
    if (wants_flush()) return run(job(pb::ShardJob::FLUSH, context), {}, context);
    if (applied_ >= head_.batches) {
        decide(context);
    } else if (!is_tail_behind_ && !cannot_flush()) {
        tail_.emplace(applied_);
        is_tail_behind_ = true;  // Until the rows change, or this read finds the batch.
        activities_[kEngine].request =
            ask({pb::ACTOR_STATE_MACHINE, record_.id()}, message_of(tail_->next_query()), kRaftTimeoutUs, context);
    }
}

// Documents that exist only in this replica's memory do not make it a copy.
bool ShardReplica::is_complete() const {
    const bool is_only_in_memory = flush_failure_.code() != pb::STATUS_OK && durable_ < copies_.dropped();
    return is_open_ && was_confirmed_ && !needs_rebuild() && !is_only_in_memory;
}

bool ShardReplica::cannot_flush() const {
    return flush_failure_.code() != pb::STATUS_OK && unflushed_bytes_ > kUnflushedGrowthMax * node_.limits.flush_bytes;
}

bool ShardReplica::wants_flush() const {
    if (applied_ == durable_) return false;
    if (flush_failure_.code() != pb::STATUS_OK) return is_flush_due_;
    const bool is_crowded = node_.unflushed_bytes > node_.limits.node_unflushed_bytes &&
                            unflushed_bytes_ >= node_.limits.flush_bytes / kTailGrowthDuringCopy;
    const bool is_trimmed = trim_ && durable_ < trim_->batches && applied_ >= trim_->batches;
    return is_flush_due_ || is_crowded || is_trimmed || is_short_of_room_ || overtaken_ ||
           durable_ < copies_.dropped() || unflushed_bytes_ >= node_.limits.flush_bytes ||
           (node_.merged_bytes_max != 0 && unflushed_bytes_ >= node_.merged_bytes_max);
}

void ShardReplica::on_engine_reply(Message message, Context& context) {
    if (tail_) {
        if (shard_status_of(message).code() == pb::STATUS_OK) {
            return on_tail(message->mutable_query_result()->mutable_rows(), context);
        }
        tail_.reset();
        is_tail_behind_ = false;
        return retry_later(kEngine, context);
    }
    const pb::ShardJob::Kind kind = std::exchange(engine_job_, pb::ShardJob::OPEN);
    const bool is_ok = note_job(message, context);
    const pb::Status& status = shard_status_of(message);
    if (kind != pb::ShardJob::DECIDE) note_outcome(kind, status, context);
    if (kind == pb::ShardJob::FLUSH) {
        flush_failure_ = status;
        is_flush_due_ = false;
        context.cancel_timer(std::exchange(activities_[kFlushDue].pause, 0));
        if (!is_ok) activities_[kFlushDue].pause = context.arm_timer(kRetryMaxUs, kFlushDue, record_.id());
    }
    if (is_ok) {
        is_open_ = true;
        apply_failure_.clear();
        succeed(kEngine);
        note_progress(message->shard_job_done());
        if (kind == pb::ShardJob::DECIDE) on_decided(message, context);
    } else if (kind == pb::ShardJob::APPLY) {
        is_open_ = false;  // A batch that failed halfway is undone by opening the files again.
        has_diverged_ = is_damaged_ && (has_diverged_ || has_reason(status, pb::Status::LOG_DIVERGED));
        if (is_damaged_) return;
        apply_failure_ = str_cat("the replica cannot apply its log: ", status.message());
        activities_[kEngine].pause = context.arm_timer(kApplyRetryUs, kEngine, record_.id());
    } else if (kind == pb::ShardJob::DECIDE &&
               (status.code() == pb::STATUS_ENOSPC || status.code() == pb::STATUS_RESOURCE_EXHAUSTED)) {
        fail_writes(writes_.size(), status.code(), status.message(), context);
    } else if (kind != pb::ShardJob::FLUSH) {
        if (!is_damaged_) refuse_all(status.message(), context, status.reason());
        retry_later(kEngine, context);
    }
}

void ShardReplica::on_tail(pb::RowsRead* page, Context& context) {
    const std::vector<Payload> batches = tail_->take(page);
    if (batches.empty() && tail_->is_within_batch()) {
        activities_[kEngine].request =
            ask({pb::ACTOR_STATE_MACHINE, record_.id()}, message_of(tail_->next_query()), kRaftTimeoutUs, context);
        return;
    }
    tail_.reset();
    if (batches.empty()) return;
    is_tail_behind_ = false;
    run(job(pb::ShardJob::APPLY, context), batches, context);
}

// Returns whether the job succeeded.
bool ShardReplica::note_job(const Message& reply, Context& context) {
    const pb::Status& status = shard_status_of(reply);
    if (reply->shard_job_done().sync_failed()) {
        context.fail_stop(str_cat("Cannot sync the files of ", record_.name(), ": ", status.message(),
                                  ". Check the disk, then restart the node"));
    }
    has_contexts_ = has_contexts_ || reply->shard_job_done().has_contexts();
    if (status.code() == pb::STATUS_OK) return true;
    if (status.code() != pb::STATUS_CORRUPTED) {
        context.warn("A search shard's job failed", {{"shard", record_.name()}, {"error", status.message()}});
    } else if (!std::exchange(is_damaged_, true)) {
        context.error("A search shard's files are damaged; the replica will be rebuilt",
                      {{"shard", record_.name()}, {"error", status.message()}});
    }
    return false;
}

// Keeps the StatusService informed of jobs that fail. Damage is reported as a missing replica instead. CLOSE ends all.
void ShardReplica::note_outcome(pb::ShardJob::Kind kind, const pb::Status& status, Context& context) {
    auto& failing = node_.failing_jobs;
    const auto has_ended = [&](const auto& entry) {
        return entry.first.first == record_.id() && (entry.first.second == kind || kind == pb::ShardJob::CLOSE);
    };
    if (status.code() != pb::STATUS_OK && !is_damaged_) {
        const std::string& table = record_.name();
        failing[{record_.id(), kind}] =
            str_cat(pb::ShardJob::Kind_Name(kind), " of shard ", table.substr(table.rfind(':') + 1), " of index ",
                    index_uuid_of(table), ": ", status.message());
    } else if (std::erase_if(failing, has_ended) == 0) {
        return;
    }
    Message message;
    pb::JobHealth& health = *message->mutable_job_health();
    health.set_job("search_shards");
    if (!failing.empty()) health.set_error(failing.begin()->second);
    context.send(pb::ACTOR_STATUS, std::move(message));
}

void ShardReplica::note_progress(const pb::ShardJobDone& done) {
    has_unlisted_ = done.has_unlisted();
    applied_ = done.applied();
    history_ = done.history();
    durable_ = done.durable();
    node_.unflushed_bytes += done.unflushed_bytes() - unflushed_bytes_;
    unflushed_bytes_ = done.unflushed_bytes();
    wants_merge_ = wants_merge_ || done.wants_merge();
}

void ShardReplica::note_rows(const pb::RowsRead& rows) {
    for (const pb::TableRow& row : rows.rows()) {
        if (row.key() == kShardHeadRow) note_head(ShardHead::decode(row.value()));
        if (row.key() == kShardCopiesRow && copies_.ParseFromString(row.value())) copies_value_ = row.value();
    }
}

// A follower's own rows may be older than what the leader has answered.
void ShardReplica::note_head(const ShardHead& head) {
    if (head.batches > head_.batches) head_ = head;
}

void ShardReplica::report(Context& context) {
    const std::pair state(is_complete(), needs_rebuild());
    if (std::exchange(reported_, state) == state) return;
    pb::ShardCopyState copy;
    copy.set_group(record_.id());
    copy.set_complete(state.first);
    copy.set_rebuilding(state.second);
    context.send(pb::ACTOR_GROUPS, message_of(copy));
}

// The standby can have the whole log before it notices that the log has dropped batches which its files lack.
void ShardReplica::report_standby(Context& context) {
    const std::string& standby = record_.standby().node();
    std::optional<bool> has_all;
    if (!standby.empty() && standby != node_.id) has_all = is_complete() && has_dropped_batches(copies_, standby);
    if (std::exchange(reported_standby_, has_all) == has_all) return;
    pb::ShardCopyState copy;
    copy.set_group(record_.id());
    copy.set_complete(has_all.value_or(false));
    context.send(pb::ACTOR_BALANCER, message_of(copy));
}

pb::ShardJob ShardReplica::job(pb::ShardJob::Kind kind, Context& context) const {
    pb::ShardJob job;
    job.set_group(record_.id());
    job.set_kind(kind);
    job.set_wall_us(context.wall_us());
    job.set_random(context.random());
    job.set_disk_low(node_.space_pressure.is_on(context.now_us()));
    job.set_merged_bytes_max(node_.merged_bytes_max);
    return job;
}

void ShardReplica::run(pb::ShardJob job, const std::vector<Payload>& parts, Context& context) {
    Payload payload;
    for (const Payload& part : parts) {
        job.add_lengths(part.size());
        payload.append(part);
    }
    engine_job_ = job.kind();
    activities_[kEngine].request =
        ask(pb::PORT_SEARCH, message_of(std::move(job), std::move(payload)), kJobTimeoutUs, context);
}

RequestId ShardReplica::ask(const Address& to, Message message, uint64_t timeout_us, Context& context) {
    const RequestId id = context.ask(to, std::move(message), timeout_us);
    node_.requests.emplace(id, record_.id());
    return id;
}

void ShardReplica::retry_later(Kind kind, Context& context) {
    Activity& activity = activities_[kind];
    const bool is_new = activity.failing_since_us == 0 || context.now_us() - activity.failed_us > 2 * kRaftTimeoutUs;
    if (is_new) activity.failing_since_us = context.now_us();
    activity.failed_us = context.now_us();
    // Callers wait for an election to end, so those attempts stay frequent.
    const bool has_callers = !writes_.empty() || !unconfirmed_.empty() || !confirming_.empty();
    const uint64_t pause_max_us = has_callers ? kRetryMaxUs / 10 : kRetryMaxUs;
    activity.pause_us = is_new ? kRetryMinUs : std::min(2 * activity.pause_us, pause_max_us);
    activity.pause = context.arm_timer(activity.pause_us, kind, record_.id());
}

bool ShardReplica::has_failed_for_long(Kind kind, const Context& context) const {
    return context.now_us() - activities_[kind].failing_since_us >= kLeaderWaitUs;
}

void ShardReplica::answer(const Call& call, pb::ShardReply reply, Payload payload, Context& context) {
    --node_.calls;
    reply.set_leader_id(leader_);
    context.reply(call.asker, message_of(std::move(reply), std::move(payload)));
}

// fsck tells a transient UNAVAILABLE from damage by its words: see kTransientRefusals in apps/search_tools.
void ShardReplica::refuse(const Call& call, pb::StatusCode code, std::string_view why, Context& context,
                          StatusReason reason) {
    pb::ShardReply reply;
    *reply.mutable_status() = make_status(code, reason, why);
    reply.set_not_applied(call.request.kind() == pb::ShardCall::WRITE && !call.was_proposed);
    answer(call, std::move(reply), {}, context);
}

// Writes that are being decided or appended keep their places in the queue until that step has ended.
void ShardReplica::refuse_all(std::string_view why, Context& context, StatusReason reason) {
    for (std::vector<Call>* calls : {&unconfirmed_, &confirming_, &waiting_, &hand_overs_}) {
        for (const Call& call : std::exchange(*calls, {})) refuse(call, pb::STATUS_UNAVAILABLE, why, context, reason);
    }
    if (!decision_ && engine_job_ != pb::ShardJob::DECIDE) {
        fail_writes(writes_.size(), pb::STATUS_UNAVAILABLE, why, context, reason);
    }
}

}  // namespace sandstore
