// Rebuilding a replica when no other one has intact files. It fetches the remains of the others, and has the engine
// build a store from the documents that survive anywhere. A forced salvage that loses documents leaves the files ahead
// of the log, and the log then continues from them (update_copies()).
#include <algorithm>
#include <utility>

#include "actors/shard/shard_replica.h"
#include "runtime/message_of.h"
#include "runtime/status_reason.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr std::string_view kReplicaIsComplete = "the replica has all documents";
constexpr std::string_view kReplicaIsStarting = "the replica is starting, or has no majority";
static_assert(kReplicaIsStarting.ends_with(legacy_words::kNoMajority));
constexpr uint64_t kMissingBatchesShownMax = uint64_t{1} << 32;  // A larger difference spans a forced recovery.

}  // namespace

void ShardReplica::inspect(const Call& call, Context& context) {
    if (!needs_rebuild() && !is_complete())
        return refuse(call, pb::STATUS_UNAVAILABLE, kReplicaIsStarting, context, pb::Status::NO_MAJORITY);
    pb::ShardReply reply;
    reply.set_rebuilding(needs_rebuild());
    reply.set_batches(applied_);
    if (is_damaged_) {
        reply.set_report(has_diverged_ ? "has files of another history" : "has damaged files");
    } else if (needs_rebuild()) {
        const uint64_t missing = copies_.dropped() - applied_;
        reply.set_report(missing < kMissingBatchesShownMax ? str_cat("lacks ", missing, " batches of writes")
                                                           : "has files from before an earlier recovery");
    }
    answer(call, std::move(reply), {}, context);
}

void ShardReplica::queue_recovery(Call call, Context& context) {
    if (is_complete()) return refuse(call, pb::STATUS_EEXIST, kReplicaIsComplete, context);
    if (!needs_rebuild())
        return refuse(call, pb::STATUS_UNAVAILABLE, kReplicaIsStarting, context, pb::Status::NO_MAJORITY);
    end_recovery(make_status(pb::STATUS_EBUSY, "another command has taken over the recovery"), "", context);
    recovery_ = std::move(call);
}

void ShardReplica::end_recovery(const pb::Status& status, std::string report, Context& context) {
    if (!recovery_) return;
    pb::ShardReply reply;
    *reply.mutable_status() = status;
    reply.set_report(std::move(report));
    answer(*std::exchange(recovery_, std::nullopt), std::move(reply), {}, context);
}

void ShardReplica::offer_remains(Call call, Context& context) {
    if (is_complete()) return refuse(call, pb::STATUS_EEXIST, kReplicaIsComplete, context);
    if (!needs_rebuild())
        return refuse(call, pb::STATUS_UNAVAILABLE, kReplicaIsStarting, context, pb::Status::NO_MAJORITY);
    if (has_diverged_) return refuse(call, pb::STATUS_ENOENT, "the replica's files are of another history", context);
    const bool is_listing = call.request.kind() == pb::ShardCall::LIST_REMAINS;
    const bool is_replacing = copy_ && (copy_->job == pb::ShardJob::END_COPY || copy_->job == pb::ShardJob::SALVAGE);
    if (is_replacing || activities_[kEngine].request != 0 || must_flush_before_rebuild() ||
        (!is_listing && call.request.hold() != remains_hold_)) {
        return refuse(call, pb::STATUS_UNAVAILABLE, "the replica's files are changing", context);
    }
    if (remains_hold_ == 0) remains_hold_ = context.random() | 1;
    call.request.set_hold(remains_hold_);
    serve(std::move(call), context);
}

// A copy is cheaper, so every other replica is tried first, for longer than a restart's election takes.
bool ShardReplica::wants_salvage(const Context& context) const {
    if (recovery_) return true;
    if (!is_damaged_ || has_diverged_ || context.now_us() < salvage_after_us_) return false;
    const size_t sources = other_data_nodes().size();
    return sources == 0 || (failed_copies_ >= sources && has_failed_for_long(kRebuild, context));
}

void ShardReplica::begin_salvage(Context& context) {
    is_salvage_due_ = false;
    if (recovery_ && recovery_->asker.deadline_us != 0 && recovery_->asker.deadline_us <= context.now_us()) {
        end_recovery(make_status(pb::STATUS_DEADLINE_EXCEEDED, "the recovery did not start in time"), "", context);
    }
    if (context.now_us() > salvage_after_us_ + kSalvagePauseMaxUs) salvage_pause_us_ = 0;
    salvage_pause_us_ = std::clamp(2 * salvage_pause_us_, kSalvagePauseMinUs, kSalvagePauseMaxUs);
    Salvage& salvage = copy_.emplace(Copy()).salvage.emplace(Salvage());
    salvage.is_forced = recovery_.has_value();
    salvage.unasked = other_data_nodes();
    salvage.dropped = copies_.dropped();
    salvage.batches = head_.batches;
    context.info("Salvaging a search shard's documents", {{"shard", record_.name()}, {"forced", salvage.is_forced}});
    run_rebuild_job(job(pb::ShardJob::BEGIN_COPY, context), {}, context);
}

void ShardReplica::salvage_next(Context& context) {
    Salvage& salvage = *copy_->salvage;
    if (!salvage.unasked.empty()) {
        copy_->source = std::move(salvage.unasked.back());
        salvage.unasked.pop_back();
        salvage.is_listing = true;
        pb::ShardCall call;
        call.set_group(record_.id());
        call.set_kind(pb::ShardCall::LIST_REMAINS);
        activities_[kRebuild].request =
            ask({copy_->source, pb::ACTOR_SHARDS}, message_of(call), kRaftTimeoutUs, context);
        return;
    }
    copy_->source.clear();
    if (salvage.is_forced && salvage.dropped + salvage.tail.size() < salvage.batches) {
        if (!salvage.tail_reader) salvage.tail_reader.emplace(salvage.dropped);
        activities_[kRebuild].request = ask({pb::ACTOR_STATE_MACHINE, record_.id()},
                                            message_of(salvage.tail_reader->next_query()), kRaftTimeoutUs, context);
        return;
    }
    salvage.tail_reader.reset();
    pb::ShardJob work = job(pb::ShardJob::SALVAGE, context);
    work.set_dropped(salvage.dropped);
    work.set_batches(salvage.batches);
    work.set_forced(salvage.is_forced);
    std::vector<Payload> parts = std::exchange(salvage.tail, {});
    if (salvage.is_forced) parts.insert(parts.begin(), recovery_->payload);
    run_rebuild_job(std::move(work), parts, context);
}

// A replica that is up must say what it has, because it may have more than all others.
void ShardReplica::on_remains_listed(const Message& message, Context& context) {
    Salvage& salvage = *copy_->salvage;
    salvage.is_listing = false;
    const pb::Status& status = shard_status_of(message);
    const pb::ShardReply& listing = message->shard_reply();
    if (!message->has_shard_reply()) {
        str_append(&salvage.silent, salvage.silent.empty() ? "" : ", ", copy_->source);
    } else if (status.code() != pb::STATUS_ENOENT && listing.hold() == 0) {
        // An earlier release answers OK, without a hold, if it has all documents.
        const pb::StatusCode code = status.code() == pb::STATUS_OK ? pb::STATUS_EEXIST : status.code();
        return abandon_copy(make_status(code, str_cat(copy_->source, ": ", status.message())), context);
    } else if (!listing.files().empty() && salvage.peers < kSalvagePeersMax) {
        ++salvage.peers;
        copy_->listing = listing;
        copy_->file = 0;
        copy_->offset = 0;
    }
    copy_next(context);
}

void ShardReplica::on_salvage_tail(Message message, Context& context) {
    if (shard_status_of(message).code() != pb::STATUS_OK) return abandon_copy(shard_status_of(message), context);
    Salvage& salvage = *copy_->salvage;
    std::vector<Payload> batches = salvage.tail_reader->take(message->mutable_query_result()->mutable_rows());
    if (batches.empty() && !salvage.tail_reader->is_within_batch()) {
        return abandon_copy(make_status(pb::STATUS_UNAVAILABLE, "the shard's log has changed"), context);
    }
    for (Payload& batch : batches) salvage.tail.push_back(std::move(batch));
    salvage_next(context);
}

}  // namespace sandstore
