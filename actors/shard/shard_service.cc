#include "actors/shard/shard_service.h"

#include <algorithm>
#include <utility>

#include "runtime/message_of.h"
#include "runtime/standby.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr uint64_t kWaitingWritesBytesMin = uint64_t{8} << 20;

}  // namespace

void ShardService::receive(Message message, Context& context) {
    if (message->reply_to() != 0) return on_reply(std::move(message), context);
    const bool may_be_remote = message->has_shard_call() || message->has_shard_trim();
    if (!message->from_node().empty() && !may_be_remote) return context.unexpected(message);
    switch (message->body_case()) {
        case pb::Envelope::kHostShard:
            return on_host_shard(message, context);
        case pb::Envelope::kNodeResources:
            return on_resources(message->node_resources(), context);
        case pb::Envelope::kShardTrim:
            if (const auto replica = replicas_.find(message->shard_trim().group()); replica != replicas_.end()) {
                replica->second.on_trim(message->shard_trim(), context);
            }
            return;
        case pb::Envelope::kGroupShape:
            tails_.set_bytes(message->from_instance(), message->group_shape().bytes(), context);
            if (const auto replica = replicas_.find(message->from_instance()); replica != replicas_.end()) {
                replica->second.on_rows_changed(message->group_shape().bytes(), context);
            }
            return;
        case pb::Envelope::kTimerFired:
            if (message->timer_fired().data() == 0) return tails_.on_timer(context);
            if (const auto replica = replicas_.find(message->timer_fired().data()); replica != replicas_.end()) {
                replica->second.on_timer(message->timer_fired().tag(), context);
            }
            return;
        case pb::Envelope::kShardCall: {
            if (const uint64_t cancelled = message->shard_call().cancelled_search_id(); cancelled != 0) {
                pb::ShardJob job;
                job.set_kind(pb::ShardJob::SERVE);
                job.set_cancelled_search_id(cancelled);
                context.send(pb::PORT_SEARCH, message_of(std::move(job)));
            }
            const auto replica = replicas_.find(message->shard_call().group());
            if (replica != replicas_.end()) return replica->second.on_call(std::move(message), context);
            pb::ShardReply reply;
            *reply.mutable_status() = make_status(pb::STATUS_ENOENT, "the node has no data replica of this shard");
            return context.reply(reply_to(message), message_of(std::move(reply)));
        }
        default:
            return context.unexpected(message);
    }
}

void ShardService::on_host_shard(const Message& message, Context& context) {
    const pb::HostShard& host = message->host_shard();
    const pb::Group& group = host.group();
    if (host.event() == pb::HostShard::RUN) {
        node_.id = host.node_id();
        node_.limits_repair = host.limits_repair();
        if (!std::exchange(has_subscribed_, true)) context.send(pb::ACTOR_RESOURCES, message_of(pb::NodeResources()));
        tails_.add(group, node_.id);
        const pb::GroupReplica* own = copy_on(group, node_.id);
        if (own == nullptr || own->witness()) return end_replica(group.id(), context);
        const auto [replica, is_new] = replicas_.try_emplace(group.id(), node_, group, context);
        if (!is_new) replica->second.on_record(group, context);
        return;
    }
    end_replica(group.id(), context);
    tails_.remove(group.id());
    if (host.event() != pb::HostShard::ERASE) return;
    pb::ShardJob job;
    job.set_group(group.id());
    job.set_kind(pb::ShardJob::ERASE);
    erasures_.emplace(context.ask(pb::PORT_SEARCH, message_of(job), ShardReplica::kJobTimeoutUs), reply_to(message));
}

void ShardService::on_resources(const pb::NodeResources& resources, Context& context) {
    tails_.set_memory(resources, context);
    const uint64_t limit = resources.memory().limit_bytes();
    node_.limits.node_write_bytes =
        limit == 0 ? ShardLimits().node_write_bytes : std::max(limit / 8, kWaitingWritesBytesMin);
    node_.limits.node_unflushed_bytes = std::max(node_.limits.node_unflushed_bytes, limit / 32);
    node_.merged_bytes_max = resources.merged_bytes_max();
    if (!node_.space_pressure.update(resources.disk_low(), context.now_us())) return;
    for (auto& [group, replica] : replicas_) replica.on_space_pressure(context);
}

void ShardService::on_reply(Message message, Context& context) {
    if (const auto request = node_.requests.extract(message->reply_to()); !request.empty()) {
        return replicas_.at(request.mapped()).on_reply(std::move(message), context);
    }
    const auto erasure = erasures_.extract(message->reply_to());
    if (erasure.empty()) return;  // Of a replica that has ended.
    const pb::Status& status = shard_status_of(message);
    if (message->shard_job_done().sync_failed()) {
        return context.fail_stop(str_cat("Cannot remove a search shard's files: ", status.message(),
                                         ". Check the disk, then restart the node"));
    }
    pb::StatusReply reply;
    *reply.mutable_status() = status;
    context.reply(erasure.mapped(), message_of(std::move(reply)));
}

void ShardService::end_replica(uint32_t group, Context& context) {
    auto replica = replicas_.extract(group);
    if (!replica.empty()) replica.mapped().end(context);
}

}  // namespace sandstore
