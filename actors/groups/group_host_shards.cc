// GroupHost: tells the ShardService which search shards run on this node, and has it erase the files of removed ones.
#include <algorithm>
#include <utility>

#include "actors/groups/group_host.h"
#include "runtime/message_of.h"

namespace sandstore {

namespace {

// A shard's log holds whole documents, and the segments make most of it unnecessary soon.
constexpr uint64_t kShardLogBytesMax = 64 << 20;
// The tail has the recent batches in memory already. This is twice what a leader sends ahead to a follower by default.
constexpr uint64_t kShardLogCacheBytesMax = 16 << 20;
// Not 0: a witness may be the only replica that has a committed entry, and then has to lead for a moment.
constexpr uint32_t kWitnessPriority = 10;

Message shard_event(pb::HostShard::Event event, uint32_t group, const std::string& node) {
    Message message;
    pb::HostShard& host = *message->mutable_host_shard();
    host.set_event(event);
    host.mutable_group()->set_id(group);
    host.set_node_id(node);
    return message;
}

}  // namespace

void GroupHost::adapt_to_shard(const pb::Group& group, pb::StartRaft* raft) const {
    raft->set_snapshot_log_bytes(std::min(raft->snapshot_log_bytes(), kShardLogBytesMax));
    const uint64_t cache_bytes = std::max(kShardLogCacheBytesMax, raft->append_window_bytes());
    if (raft->cache_bytes() == 0 || raft->cache_bytes() > cache_bytes) raft->set_cache_bytes(cache_bytes);
    if (own_replica(group)->witness()) raft->set_election_priority(kWitnessPriority);
}

void GroupHost::run_shard(const pb::Group& group, Context& context) {
    const bool is_witness = own_replica(group)->witness();
    const bool is_new = shards_.insert_or_assign(group.id(), Shard{group.epoch(), is_witness}).second;
    if (is_new && !is_witness) watch_.expect_documents(group.id());
    Message run = shard_event(pb::HostShard::RUN, group.id(), settings_->node_id());
    *run->mutable_host_shard()->mutable_group() = group;
    run->mutable_host_shard()->set_limits_repair(settings_->limits_repair());
    context.send(pb::ACTOR_SHARDS, std::move(run));
}

void GroupHost::note_shard(const pb::Group& group, Context& context) {
    const auto shard = shards_.find(group.id());
    const pb::GroupReplica* own = own_replica(group);
    if (shard == shards_.end() || own == nullptr || shard->second.epoch == group.epoch()) return;
    // This node missed the time in which it had no replica. The group restarts as the other kind.
    if (own->witness() != shard->second.is_witness) return end(group.id(), context);
    run_shard(group, context);
}

void GroupHost::end_shard(uint32_t group, Context& context) {
    if (shards_.erase(group) == 0) return;
    context.send(pb::ACTOR_SHARDS, shard_event(pb::HostShard::END, group, settings_->node_id()));
}

// Raft would hand over to a higher priority only after ten election timeouts, and an idle group is asleep by then.
void GroupHost::pass_on_witness_leads(Context& context) {
    const auto can_lead = [this](const pb::GroupReplica& replica) {
        const auto node = pulse_.neighbours().find(replica.node());
        return !replica.witness() && node != pulse_.neighbours().end() && !node->second.is_silent;
    };
    for (const uint32_t id : led_) {
        const auto shard = shards_.find(id);
        const auto group = wanted_.find(id);
        if (shard == shards_.end() || !shard->second.is_witness || group == wanted_.end()) continue;
        if (std::ranges::none_of(group->second.replicas(), can_lead)) continue;
        context.send({pb::ACTOR_RAFT, id}, message_of(pb::TransferLeadership()));
    }
}

void GroupHost::erase_shard(uint32_t group, Context& context) {
    step_ = Step::kErase;
    group_ = group;
    request_ =
        context.ask(pb::ACTOR_SHARDS, shard_event(pb::HostShard::ERASE, group, settings_->node_id()), kDiskTimeoutUs);
}

void GroupHost::on_shard_erased(const Message& answer, Context& context) {
    const bool has_failed = answer->has_request_failed();
    const pb::Status& status = has_failed ? answer->request_failed().status() : answer->status_reply().status();
    // A node without search has no ShardService.
    if (status.code() != (has_failed ? pb::STATUS_UNAVAILABLE : pb::STATUS_OK)) {
        return try_again_later(status.message(), context);
    }
    without_segments_.insert(group_);
    remove(group_, context);
}

void GroupHost::on_shard_copy_state(const pb::ShardCopyState& state, Context& context) {
    const auto shard = shards_.find(state.group());
    if (shard == shards_.end() || shard->second.is_witness) return;
    watch_.on_copy_state(state.group(), state.complete(), state.rebuilding(), context.now_us());
    report_health_soon(kHealthSoonUs, context);
}

}  // namespace sandstore
