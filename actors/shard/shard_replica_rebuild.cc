// Rebuilding a replica from another one's files. The old files stay until the new ones are complete and verified.
#include <algorithm>
#include <utility>

#include "actors/shard/shard_replica.h"
#include "runtime/message_of.h"

namespace sandstore {

void ShardReplica::begin_rebuild(Context& context) {
    if (!was_confirmed_ || decision_ || !activities_[kRebuild].is_idle()) return;
    if (copies_.dropped() == 0) {
        copy_ = Copy();
        return run_rebuild_job(job(pb::ShardJob::BEGIN_COPY, context), {}, context);
    }
    std::vector<std::string> sources;
    for (const pb::GroupReplica& replica : record_.replicas()) {
        if (!replica.witness() && replica.node() != node_.id) sources.push_back(replica.node());
    }
    if (sources.empty()) return;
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
    const pb::Status& status = shard_status_of(message);
    if (message->shard_job_done().sync_failed()) note_job(message, context);
    const bool is_listing = message->has_shard_reply() && copy_->job == pb::ShardJob::BEGIN_COPY;
    const bool is_too_old = is_listing && message->shard_reply().batches() < copies_.dropped();
    const bool is_cut_short = message->has_shard_reply() && !is_listing && message.payload.empty();
    if (status.code() != pb::STATUS_OK || is_too_old || is_cut_short) {
        const LogLevel level = copy_->listing.hold() == 0 ? LogLevel::kDebug : LogLevel::kWarning;
        context.log(level, "Cannot copy a search shard's files; retrying",
                    {{"shard", record_.name()}, {"from", copy_->source}, {"error", status.message()}});
        if (copy_->job == pb::ShardJob::END_COPY) is_open_ = false;
        if (copy_->listing.hold() != 0) {
            context.send(pb::PORT_SEARCH, message_of(job(pb::ShardJob::BEGIN_COPY, context)));  // Frees the space.
        }
        copy_.reset();
        needs_tail_ = false;
        if (status.code() != pb::STATUS_ENOSPC) return retry_later(kRebuild, context);
        activities_[kRebuild].pause = context.arm_timer(kCopyWithoutSpaceRetryUs, kRebuild, record_.id());
        return;
    }
    if (is_listing) {
        context.info("Rebuilding a search shard", {{"shard", record_.name()}, {"from", copy_->source}});
        copy_->listing = message->shard_reply();
        needs_tail_ = true;
        return run_rebuild_job(job(pb::ShardJob::BEGIN_COPY, context), {}, context);
    }
    if (message->has_shard_reply()) {
        pb::ShardJob write = job(pb::ShardJob::WRITE_FILE, context);
        write.set_file(copy_->listing.files(copy_->file).name());
        write.set_offset(copy_->offset);
        copy_->offset += message.payload.size();
        if (node_.limits_repair) copy_->unreported_bytes = message.payload.size();
        return run_rebuild_job(std::move(write), std::move(message.payload), context);
    }
    if (copy_->job != pb::ShardJob::END_COPY) return copy_next(context);
    context.info("Search shard rebuilt", {{"shard", record_.name()}, {"from", copy_->source}});
    // Jobs on the old files may still report damage.
    for (const auto& [id, call] : std::exchange(serving_, {})) {
        node_.requests.erase(id);
        refuse(call, pb::STATUS_UNAVAILABLE, "the replica was rebuilt during the request", context);
    }
    node_.requests.erase(std::exchange(activities_[kMerge].request, 0));
    copy_.reset();
    succeed(kRebuild);
    is_open_ = true;
    is_damaged_ = is_tail_behind_ = was_confirmed_ = false;
    applied_before_confirm_ = 0;
    overtaken_.reset();
    flush_failure_.Clear();
    note_progress(message->shard_job_done());
}

// Asks every other data replica not to drop the batches that follow the copy. Otherwise a copy that takes longer than
// the tail's limit allows would start again for as long as clients write.
void ShardReplica::keep_tail(Context& context) {
    if (!copy_ && (applied_ >= head_.batches || needs_rebuild() || cannot_flush())) needs_tail_ = false;
    if (!needs_tail_ || !activities_[kKeepTail].is_idle()) return;
    activities_[kKeepTail].pause = context.arm_timer(kCopyTimeoutUs / 4, kKeepTail, record_.id());
    pb::ShardCall call;
    call.set_group(record_.id());
    call.set_kind(pb::ShardCall::READ_FILE);
    for (const pb::GroupReplica& replica : record_.replicas()) {
        if (replica.witness() || replica.node() == node_.id) continue;
        context.ask({replica.node(), pb::ACTOR_SHARDS}, message_of(call), kRaftTimeoutUs);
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
        pb::ShardJob install = job(pb::ShardJob::END_COPY, context);
        *install.mutable_files() = files;
        return run_rebuild_job(std::move(install), {}, context);
    }
    pb::ShardCall call;
    call.set_group(record_.id());
    call.set_kind(pb::ShardCall::READ_FILE);
    call.set_hold(copy_->listing.hold());
    call.set_file(files[copy_->file].name());
    call.set_offset(copy_->offset);
    copy_->job = pb::ShardJob::WRITE_FILE;
    activities_[kRebuild].request =
        ask({copy_->source, pb::ACTOR_SHARDS}, message_of(std::move(call)), kCopyTimeoutUs, context);
}

void ShardReplica::run_rebuild_job(pb::ShardJob job, Payload payload, Context& context) {
    copy_->job = job.kind();
    job.add_lengths(payload.size());
    activities_[kRebuild].request =
        ask(pb::PORT_SEARCH, message_of(std::move(job), std::move(payload)), kJobTimeoutUs, context);
}

}  // namespace sandstore
