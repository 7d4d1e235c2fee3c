// Rebuilding a replica from another one's files. The old files stay until the new ones are complete and verified.
#include <algorithm>
#include <utility>

#include "actors/shard/shard_replica.h"
#include "runtime/message_of.h"
#include "runtime/standby.h"
#include "runtime/status_reason.h"
#include "runtime/text.h"

namespace sandstore {

// The log may have dropped these batches, and no other replica may have them any more.
bool ShardReplica::must_flush_before_rebuild() const {
    return needs_rebuild() && is_open_ && applied_ > durable_ && flush_failure_.code() == pb::STATUS_OK;
}

std::vector<std::string> ShardReplica::other_data_nodes() const {
    std::vector<std::string> nodes;
    for (const pb::GroupReplica& replica : replicas_and_standby(record_)) {
        if (!replica.witness() && replica.node() != node_.id) nodes.push_back(replica.node());
    }
    return nodes;
}

void ShardReplica::begin_rebuild(Context& context) {
    if (!was_confirmed_ || decision_ || !activities_[kRebuild].is_idle()) return;
    if (copies_.dropped() == 0) {
        copy_ = Copy();
        return run_rebuild_job(job(pb::ShardJob::BEGIN_COPY, context), {}, context);
    }
    if (is_salvage_due_) return begin_salvage(context);
    if (wants_salvage(context)) {
        // A salvage relies on the log to have every batch from `dropped` on, so that number must be current.
        is_salvage_due_ = true;
        was_confirmed_ = false;
        return confirm(context);
    }
    const std::vector<std::string> sources = other_data_nodes();
    if (sources.empty()) return retry_later(kRebuild, context);
    copy_.emplace(Copy()).source = sources[sources_tried_++ % sources.size()];
    pb::ShardCall call;
    call.set_group(record_.id());
    call.set_kind(pb::ShardCall::LIST_FILES);
    activities_[kRebuild].request = ask({copy_->source, pb::ACTOR_SHARDS}, message_of(call), kRaftTimeoutUs, context);
}

void ShardReplica::on_rebuild_reply(Message message, Context& context) {
    if (std::exchange(copy_->is_reporting, false)) {
        const uint64_t wait_us = uint64_t{message->status_reply().status().retry_after_ms()} * 1000;
        if (wait_us == 0) return copy_next(context);
        activities_[kRebuild].pause = context.arm_timer(std::min(wait_us, kCopyPauseMaxUs), kRebuild, record_.id());
        return;
    }
    if (copy_->salvage && copy_->salvage->is_listing) return on_remains_listed(message, context);
    if (copy_->salvage && copy_->salvage->tail_reader) return on_salvage_tail(std::move(message), context);
    const pb::Status& status = shard_status_of(message);
    if (message->shard_job_done().sync_failed()) note_job(message, context);
    const bool is_listing = message->has_shard_reply() && copy_->job == pb::ShardJob::BEGIN_COPY;
    if (status.code() != pb::STATUS_OK) return abandon_copy(status, context);
    if (is_listing && message->shard_reply().batches() < copies_.dropped()) {
        return abandon_copy(make_status(pb::STATUS_UNAVAILABLE, "its files are too old"), context);
    }
    if (message->has_shard_reply() && !is_listing && message.payload.empty()) {
        return abandon_copy(make_status(pb::STATUS_UNAVAILABLE, "a file ends early"), context);
    }
    if (is_listing) {
        context.info("Rebuilding a search shard", {{"shard", record_.name()}, {"from", copy_->source}});
        copy_->listing = message->shard_reply();
        needs_tail_ = true;
        pb::ShardJob begin = job(pb::ShardJob::BEGIN_COPY, context);
        *begin.mutable_files() = copy_->listing.files();
        return run_rebuild_job(std::move(begin), {}, context);
    }
    if (message->has_shard_reply()) {
        pb::ShardJob write = job(pb::ShardJob::WRITE_FILE, context);
        write.set_file(copy_->listing.files(copy_->file).name());
        write.set_offset(copy_->offset);
        if (copy_->salvage) write.set_peer(copy_->salvage->peers);
        copy_->offset += message.payload.size();
        if (node_.limits_repair) copy_->unreported_bytes = message.payload.size();
        return run_rebuild_job(std::move(write), {message.payload}, context);
    }
    if (copy_->job != pb::ShardJob::END_COPY && copy_->job != pb::ShardJob::SALVAGE) return copy_next(context);
    finish_rebuild(message->shard_job_done(), context);
}

void ShardReplica::abandon_copy(const pb::Status& status, Context& context) {
    const Copy copy = *std::exchange(copy_, std::nullopt);
    const bool has_files = copy.listing.hold() != 0 || copy.salvage;
    context.log(
        has_files ? LogLevel::kWarning : LogLevel::kDebug,
        copy.salvage ? "Cannot salvage a search shard's documents" : "Cannot copy a search shard's files; retrying",
        {{"shard", record_.name()}, {"from", copy.source}, {"error", status.message()}});
    if (copy.job == pb::ShardJob::END_COPY) is_open_ = false;
    if (has_files)
        context.send(pb::PORT_SEARCH, message_of(job(pb::ShardJob::BEGIN_COPY, context)));  // Frees the space.
    if (copy.job == pb::ShardJob::END_COPY && status.code() == pb::STATUS_CORRUPTED && !copy.source.empty()) {
        pb::ShardCall verify;  // The source may not know of its damage.
        verify.set_group(record_.id());
        verify.set_kind(pb::ShardCall::VERIFY);
        context.ask({copy.source, pb::ACTOR_SHARDS}, message_of(verify), kJobTimeoutUs);
    }
    if (copy.salvage) {
        salvage_after_us_ = context.now_us() + salvage_pause_us_;
        if (copy.salvage->is_forced) end_recovery(status, "", context);
    }
    failed_copies_ = copy.salvage ? 0 : failed_copies_ + 1;
    needs_tail_ = false;
    if (status.code() != pb::STATUS_ENOSPC) return retry_later(kRebuild, context);
    activities_[kRebuild].pause = context.arm_timer(kCopyWithoutSpaceRetryUs, kRebuild, record_.id());
}

void ShardReplica::finish_rebuild(const pb::ShardJobDone& done, Context& context) {
    std::string report = done.report();
    if (copy_->salvage) {
        salvage_after_us_ = context.now_us() + salvage_pause_us_;
        if (!report.empty() && !copy_->salvage->silent.empty()) {
            str_append(&report, "; ", copy_->salvage->silent, " did not respond");
        }
    }
    context.info("Search shard rebuilt", {{"shard", record_.name()}, {"from", copy_->source}});
    if (!report.empty()) context.warn("A search shard was recovered", {{"shard", record_.name()}, {"report", report}});
    end_recovery({}, std::move(report), context);
    note_outcome(pb::ShardJob::CLOSE, {}, context);
    // Jobs on the old files may still report damage.
    for (const auto& [id, call] : std::exchange(serving_, {})) {
        node_.requests.erase(id);
        refuse(call, pb::STATUS_UNAVAILABLE,
               str_cat("the replica ", legacy_words::kReplicaRebuilt, " during the request"), context,
               pb::Status::REPLICA_NOT_READY);
    }
    node_.requests.erase(std::exchange(activities_[kMerge].request, 0));
    copy_.reset();
    succeed(kRebuild);
    is_open_ = true;
    is_damaged_ = has_diverged_ = is_salvage_due_ = is_tail_behind_ = was_confirmed_ = false;
    failed_copies_ = 0;
    apply_failure_.clear();
    applied_before_confirm_ = 0;
    overtaken_.reset();
    flush_failure_.Clear();
    note_progress(done);
}

// Asks every other data replica not to drop the batches that follow the copy. Otherwise a copy that takes longer than
// the tail's limit allows would start again for as long as clients write.
void ShardReplica::keep_tail(Context& context) {
    if (!copy_ && (applied_ >= head_.batches || needs_rebuild() || cannot_flush())) needs_tail_ = false;
    if (!needs_tail_ || !activities_[kKeepTail].is_idle()) return;
    activities_[kKeepTail].pause = context.arm_timer(kTrimPatienceUs / 4, kKeepTail, record_.id());
    pb::ShardCall call;
    call.set_group(record_.id());
    call.set_kind(pb::ShardCall::READ_FILE);
    for (const std::string& node : other_data_nodes()) {
        context.ask({node, pb::ACTOR_SHARDS}, message_of(call), kRaftTimeoutUs);
    }
}

void ShardReplica::copy_next(Context& context) {
    if (copy_->unreported_bytes != 0) {
        pb::RepairTraffic traffic;
        traffic.set_bytes(std::exchange(copy_->unreported_bytes, 0));
        copy_->is_reporting = true;
        activities_[kRebuild].request = ask(pb::ACTOR_CHUNKS, message_of(traffic), kRaftTimeoutUs, context);
        return;
    }
    const auto& files = copy_->listing.files();
    while (copy_->file < files.size() && copy_->offset >= files[copy_->file].size()) {
        ++copy_->file;
        copy_->offset = 0;
    }
    if (copy_->file == files.size()) {
        if (copy_->salvage) return salvage_next(context);
        pb::ShardJob install = job(pb::ShardJob::END_COPY, context);
        *install.mutable_files() = files;
        return run_rebuild_job(std::move(install), {}, context);
    }
    pb::ShardCall call;
    call.set_group(record_.id());
    call.set_kind(copy_->salvage ? pb::ShardCall::READ_REMAINS : pb::ShardCall::READ_FILE);
    call.set_hold(copy_->listing.hold());
    call.set_file(files[copy_->file].name());
    call.set_offset(copy_->offset);
    copy_->job = pb::ShardJob::WRITE_FILE;
    activities_[kRebuild].request =
        ask({copy_->source, pb::ACTOR_SHARDS}, message_of(std::move(call)), kCopyTimeoutUs, context);
}

void ShardReplica::run_rebuild_job(pb::ShardJob job, const std::vector<Payload>& parts, Context& context) {
    copy_->job = job.kind();
    job.set_diverged(has_diverged_);
    if (job.kind() == pb::ShardJob::END_COPY || job.kind() == pb::ShardJob::SALVAGE) remains_hold_ = 0;
    Payload payload;
    for (const Payload& part : parts) {
        job.add_lengths(part.size());
        payload.append(part);
    }
    activities_[kRebuild].request =
        ask(pb::PORT_SEARCH, message_of(std::move(job), std::move(payload)), kJobTimeoutUs, context);
}

}  // namespace sandstore
