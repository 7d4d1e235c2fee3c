// What a replica proposes: batches of writes, and changes to the row "copies".
#include <algorithm>
#include <utility>

#include "actors/shard/copies_plan.h"
#include "actors/shard/shard_replica.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "runtime/status_reason.h"
#include "runtime/text.h"

namespace sandstore {

void ShardReplica::queue_write(Call call, Context& context) {
    if (node_.write_bytes > node_.limits.node_write_bytes) {
        return refuse(call, pb::STATUS_RESOURCE_EXHAUSTED,
                      str_cat("node ", node_.id, " has ", node_.write_bytes, " bytes of writes waiting"), context);
    }
    if (cannot_flush()) {
        return refuse(call, pb::STATUS_ENOSPC,
                      str_cat("node ", node_.id, " cannot write segments: ", flush_failure_.message()), context);
    }
    if (context.now_us() < holds_writes_until_us_) {
        return refuse(call, pb::STATUS_RESOURCE_EXHAUSTED,
                      "the shard's recent writes take too much memory until its replicas have flushed them", context);
    }
    node_.write_bytes += call.payload.size();
    writes_.push_back(std::move(call));
}

void ShardReplica::decide(Context& context) {
    const auto is_late = [&](const Call& call) {
        return call.asker.deadline_us != 0 && call.asker.deadline_us <= context.now_us();
    };
    while (!writes_.empty() && is_late(writes_.front())) {
        fail_writes(1, pb::STATUS_DEADLINE_EXCEEDED, "the write timed out", context);
    }
    if (writes_.empty() || overtaken_ || !activities_[kAppend].is_idle()) return;
    // Files may be ahead of the rows while those are replayed, or for good after a forced recovery.
    if (applied_ != head_.batches || history_ != head_.history) {
        if (activities_[kConfirm].failing_since_us != 0 && has_failed_for_long(kConfirm, context)) {
            fail_writes(writes_.size(), pb::STATUS_UNAVAILABLE, str_cat("the shard has ", legacy_words::kNoMajority),
                        context, pb::Status::NO_MAJORITY);
        }
        return;
    }
    std::vector<Payload> requests;
    size_t bytes = 0;
    for (const Call& call : writes_) {
        bytes += call.payload.size();
        if (!requests.empty() && (bytes > kDecideBytes || requests.size() == kDecideRequestsMax)) break;
        requests.push_back(call.payload);
        if (call.is_decided_alone) break;
    }
    pb::ShardJob work = job(pb::ShardJob::DECIDE, context);
    batch_id_ = work.random();
    run(std::move(work), requests, context);
}

// Results without a batch are proposed too, as a bare condition: this replica may have decided on stale documents.
void ShardReplica::on_decided(const Message& message, Context& context) {
    const pb::ShardJobDone& done = message->shard_job_done();
    if (applied_ != head_.batches) return;  // Another replica was faster.
    Decision& decision = decision_.emplace(Decision());
    size_t offset = 0;
    for (const uint64_t length : done.lengths()) {
        decision.replies.push_back(message.payload.slice(offset, length));
        offset += length;
    }
    decision.batch = std::move(decision.replies.back());
    decision.replies.pop_back();
    decision.next = {applied_ + 1, batch_id_, done.refreshes() ? applied_ + 1 : head_.refreshed};
    for (pb::ChangeRows& change : append_batch(head_, decision.next, decision.batch)) {
        if (planted("shard-append-without-condition")) change.clear_conditions();
        decision.changes.push_back(std::move(change));
    }
    append_next(context);
}

void ShardReplica::append_next(Context& context) {
    if (!decision_ || decision_->changes.empty() || !activities_[kAppend].is_idle()) return;
    activities_[kAppend].request = propose(std::move(decision_->changes.front()), context);
    decision_->changes.pop_front();
}

void ShardReplica::on_append_reply(const Message& message, Context& context) {
    const pb::Status& status = note_proposal(message);
    const size_t count = decision_->replies.size();
    const pb::RowsChanged& changed = message->mutation_result().rows();
    if (status.code() == pb::STATUS_OK && !changed.refused()) {
        succeed(kAppend);
        if (!decision_->changes.empty()) return;
        for (Payload& reply : decision_->replies) {
            node_.write_bytes -= writes_.front().payload.size();
            answer(writes_.front(), {}, std::move(reply), context);
            writes_.pop_front();
        }
        if (decision_->batch.empty()) return decision_.reset();
        decision_->is_committed = true;
        return note_head(decision_->next);
    }
    const bool was_last_change = decision_->changes.empty();  // Only that one commits the batch.
    decision_.reset();
    if (status.code() == pb::STATUS_OK) {
        succeed(kAppend);
        const ShardHead found = ShardHead::decode(changed.found().value());
        if (found.batches <= head_.batches) retry_later(kAppend, context);
        return note_head(found);
    }
    if (status.code() == pb::STATUS_ENOSPC || status.code() == pb::STATUS_RESOURCE_EXHAUSTED) {
        succeed(kAppend);  // A leader has responded, so earlier redirects are no sign of a missing majority.
        is_short_of_room_ = status.code() == pb::STATUS_ENOSPC;
        if (!is_short_of_room_ || count == 1) return fail_writes(count, status.code(), status.message(), context);
        // A full group accepts deletes, unless they share their batch with other writes.
        for (size_t at = 0; at < count; ++at) writes_[at].is_decided_alone = true;
        return;
    }
    // If the batch was committed after all, the next decision finds these requests' results in it.
    const bool may_be_logged =
        was_last_change && status.code() != pb::STATUS_NOT_LEADER && !message->request_failed().not_sent();
    for (size_t at = 0; may_be_logged && at < count; ++at) writes_[at].was_proposed = true;
    retry_later(kAppend, context);
    if (has_failed_for_long(kAppend, context)) {
        fail_writes(writes_.size(), pb::STATUS_UNAVAILABLE,
                    str_cat("the shard has ", legacy_words::kNoMajority, " (", status.message(), ")"), context,
                    pb::Status::NO_MAJORITY);
    }
}

void ShardReplica::fail_writes(size_t count, pb::StatusCode code, std::string_view why, Context& context,
                               StatusReason reason) {
    for (; count > 0; --count) {
        const Call& call = writes_.front();
        node_.write_bytes -= call.payload.size();
        refuse(call, call.was_proposed ? pb::STATUS_UNAVAILABLE : code, why, context, reason);
        writes_.pop_front();
    }
}

void ShardReplica::on_trim(const pb::ShardTrim& trim, Context& context) {
    const uint64_t now_us = context.now_us();
    if (!trim_ || now_us >= trim_->until_us || copies_.dropped() >= trim_->batches) {
        trim_ = Trim{head_.batches, now_us + kTrimPatienceUs, 0};
    }
    trim_->until_us = now_us + kTrimLastsUs;
    if (trim.holds_writes()) holds_writes_until_us_ = now_us + kTrimLastsUs / 2;
    advance(context);
}

// A trim gives up at once on a replica that needs a copy anyway, and after a while on those that do not flush. One
// that is copying is waited for, or its copy would never catch up.
uint64_t ShardReplica::awaited_from(const Context& context) {
    if (trim_ && context.now_us() >= trim_->until_us) trim_.reset();
    // Writes are held meanwhile, so a copy counts only as long as its replica keeps asking for the tail.
    const bool is_copying = context.now_us() + kCopyTimeoutUs < keeps_tail_until_us_ + kTrimPatienceUs;
    if (!trim_ || is_copying) return 0;
    return context.now_us() < trim_->forced_from_us ? copies_.dropped() : trim_->batches;
}

// A tail that is too large loses only batches that are some seconds old. Otherwise a replica that stalls briefly would
// have to copy the whole shard, and until then acknowledged writes would be on one disk.
uint64_t ShardReplica::overdue_batches(Context& context) {
    const bool is_needed = context.now_us() < keeps_tail_until_us_;
    if (tail_bytes_ <= node_.limits.tail_bytes * (is_needed ? kTailGrowthDuringCopy : 1)) return 0;
    if (activities_[kTailAge].is_idle()) {
        aged_batches_ = std::exchange(aging_batches_, head_.batches);
        activities_[kTailAge].pause = context.arm_timer(kTrimPatienceUs, kTailAge, record_.id());
    }
    return aged_batches_;
}

void ShardReplica::update_copies(Context& context) {
    if (!is_complete() || !activities_[kCopies].is_idle()) return;
    for (Call& call : std::exchange(hand_overs_, {})) {
        if (call.request.epoch() != record_.epoch() || call.needed > applied_ + kBatchesDroppedAtOnce) {
            refuse(call, pb::STATUS_UNAVAILABLE, "the replica is still catching up", context);
        } else if (copies_.epoch() == record_.epoch() && durable_ >= copies_.dropped()) {
            answer(call, {}, {}, context);
        } else if (call.asker.deadline_us <= context.now_us()) {
            refuse(call, pb::STATUS_DEADLINE_EXCEEDED, "the hand-over timed out", context);
        } else {
            hand_overs_.push_back(std::move(call));
        }
    }
    pb::ChangeRows change;
    if (overtaken_) {
        // The files hold acknowledged writes that the surviving log has lost. The log continues from the files.
        if (durable_ < applied_) return;
        change = change_if(kShardHeadRow, overtaken_->encode());
        add_put(&change, kShardHeadRow, ShardHead{applied_, history_, applied_}.encode());
        pb::ShardCopies copies;
        copies.set_dropped(durable_);
        add_put(&change, kShardCopiesRow, copies.SerializeAsString());
        add_drop(&change, durable_);
    } else {
        const bool is_needed = context.now_us() < keeps_tail_until_us_;
        OwnCopy own{.node = node_.id,
                    .durable = durable_,
                    .is_forced = is_short_of_room_ && !is_needed,
                    .is_taking_over = !hand_overs_.empty(),
                    .awaited_from = awaited_from(context),
                    .overdue = overdue_batches(context),
                    .awaits_standby = !trim_ && !is_short_of_room_};
        if (planted("shard-drops-unflushed-batches")) own.durable = applied_;
        const std::optional<pb::ShardCopies> next = plan_copies(copies_, record_, own);
        if (!next) {
            if (durable_ == applied_) is_short_of_room_ = false;
            return;
        }
        change = change_if(kShardCopiesRow, copies_value_);
        add_put(&change, kShardCopiesRow, next->SerializeAsString());
        add_drop(&change, next->dropped());
    }
    activities_[kCopies].request = propose(std::move(change), context);
}

// The pause lets this node's rows show the outcome.
void ShardReplica::on_copies_reply(const Message& message, Context& context) {
    const bool is_applied = note_proposal(message).code() == pb::STATUS_OK;
    if (is_applied && !message->mutation_result().rows().refused()) succeed(kCopies);
    if (is_applied && overtaken_) {
        context.warn("A search shard continues from its files, which are newer than its log",
                     {{"shard", record_.name()}, {"log", overtaken_->batches}, {"files", durable_}});
        overtaken_.reset();
        was_confirmed_ = false;
    }
    are_rows_stale_ = true;
    retry_later(kCopies, context);
}

RequestId ShardReplica::propose(pb::ChangeRows change, Context& context) {
    Message message;
    *message->mutable_mutation()->mutable_change_shard_rows() = std::move(change);
    return ask({leader_, pb::ACTOR_FILES, record_.id()}, std::move(message), kRaftTimeoutUs, context);
}

const pb::Status& ShardReplica::note_proposal(const Message& reply) {
    const pb::Status& status = shard_status_of(reply);
    if (status.code() != pb::STATUS_OK) leader_ = status.leader_id() == node_.id ? "" : status.leader_id();
    return status;
}

}  // namespace sandstore
