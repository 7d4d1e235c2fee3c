#include "actors/frontend/resource_monitor.h"

#include <algorithm>
#include <utility>

#include "actors/log/disk_reserve.h"
#include "actors/raft/replica_resources.h"
#include "actors/state/state_machine.h"
#include "runtime/message_of.h"
#include "runtime/metrics.h"

namespace sandstore {

namespace {

constexpr uint64_t kWholePercent = 100;
constexpr uint64_t kBroadcastShareOfLimit = 32;  // Smaller changes are not worth a message to every group.
constexpr uint64_t kInlineMarginShare = 16;      // Covers what the groups and their leaders do not know yet.
constexpr uint64_t kReleaseIntervalUs = 10'000;
constexpr uint64_t kLogOverdraftBytesMin = uint64_t{16} << 20;
constexpr uint64_t kFreeSpaceTimeoutUs = 300'000'000;
constexpr uint64_t kCacheBytesWithoutLimit = uint64_t{1} << 50;

uint64_t saturating_difference(uint64_t from, uint64_t less) {
    return from - std::min(from, less);
}

bool differ_noticeably(uint64_t a, uint64_t b, uint64_t limit) {
    return a != b && std::max(a, b) - std::min(a, b) >= limit / kBroadcastShareOfLimit;
}

}  // namespace

void ResourceMonitor::receive(Message message, Context& context) {
    if (!message->from_node().empty()) return context.unexpected(message);
    switch (message->body_case()) {
        case pb::Envelope::kResourceLimits:
            return on_resource_limits(message->resource_limits(), context);
        case pb::Envelope::kGroupUsage:
            return on_group_usage(message->group_usage(), context);
        case pb::Envelope::kChunkStats:
            return disk_.note_volumes(message->chunk_stats());
        case pb::Envelope::kCacheShare:
            return cache_shares_.set_demand(message->from_instance(), message->cache_share(), context);
        case pb::Envelope::kGroupsChanged:
            for (const pb::Group& group : message->groups_changed().groups())
                owners_[group.id()] = owner_of_table(group.name());
            return;
        case pb::Envelope::kNodeResources:
            has_shard_service_ = true;
            return notify_shards(context);
        case pb::Envelope::kDiskReply:
        case pb::Envelope::kRequestFailed:  // The timer asks again.
            if (message->reply_to() == usage_request_) {
                usage_request_ = 0;
                return disk_.on_usage(message->disk_reply(), context);
            }
            disk_request_ = 0;
            return on_disk_reply(message->disk_reply(), context);
        case pb::Envelope::kTimerFired:
            disk_timer_ = context.arm_timer(kDiskCheckIntervalUs, 0);
            return ask_free_space(context);
        default:
            return context.unexpected(message);
    }
}

void ResourceMonitor::on_resource_limits(const pb::ResourceLimits& limits, Context& context) {
    limits_ = limits;
    if (disk_timer_ == 0 && limits.disk_reserve_bytes() != 0) disk_timer_ = context.arm_timer(0, 0);
    judge_memory(context);
}

void ResourceMonitor::on_group_usage(const pb::GroupUsage& usage, Context& context) {
    const auto [found, is_new] = replicas_.try_emplace(usage.group());
    const Replica before = found->second;
    Replica now;
    if (!usage.ended()) {
        now = {usage.state().memory_bytes() + kReplicaBytes, usage.log_memory_bytes(),
               usage.holds_objects() ? usage.state().row_bytes() : 0};
        const pb::StateSize& state = usage.state();
        if (state.evictable())
            now.cache_bytes = saturating_difference(state.memory_bytes(), StateMachine::kCacheBytesMin);
        now.memory_bytes -= now.cache_bytes;
        now.evicts = state.evictable();
    }
    const auto owner = owners_.find(usage.group());
    now.owner = is_new && owner != owners_.end() ? owner->second : before.owner;
    shares_.note_size(now.owner, before.memory_bytes, now.memory_bytes);
    total_.memory_bytes += now.memory_bytes - before.memory_bytes;
    evicting_replicas_ += static_cast<int>(now.evicts) - static_cast<int>(before.evicts);
    total_.cache_bytes += now.cache_bytes - before.cache_bytes;
    services_[static_cast<size_t>(now.owner)].cache_bytes += now.cache_bytes - before.cache_bytes;
    total_.log_memory_bytes += now.log_memory_bytes - before.log_memory_bytes;
    total_.object_row_bytes += now.object_row_bytes - before.object_row_bytes;
    found->second = now;
    if (usage.ended()) {
        replicas_.erase(found);
        owners_.erase(usage.group());
        cache_shares_.remove(usage.group(), context);
    } else if (is_new) {
        context.send({pb::ACTOR_RAFT, usage.group()}, message_of(resources_for(now.owner)));
    }
    judge_memory(context);
    release_log_memory(context);
    if (disk_.note_usage(usage, limits_)) ask_free_space(context);
}

// --- Memory

void ResourceMonitor::judge_memory(Context& context) {
    const uint64_t used = total_.memory_bytes;
    const uint64_t limit = limits_.memory_limit_bytes();
    pb::MemoryStatus& memory = *current_.mutable_memory();
    const bool was_full = memory.full();
    const bool full = limit != 0 && used >= limit / kWholePercent * (was_full ? kResumePercent : kFullPercent);
    if (full && !was_full) {
        context.warn("Memory limit reached; refusing writes that grow the replicated state",
                     {{"used_bytes", used}, {"limit_bytes", limit}, {"limit_from", limits_.memory_limit_source()}});
    } else if (was_full && !full) {
        context.info("Memory is available again", {{"used_bytes", used}, {"limit_bytes", limit}});
    }
    memory.set_used_bytes(used);
    memory.set_limit_bytes(limit);
    memory.set_full(full);
    memory.clear_cache_bytes();
    if (evicting_replicas_ != 0) memory.set_cache_bytes(total_.cache_bytes);
    const uint64_t room = limit == 0 ? kCacheBytesWithoutLimit : saturating_difference(limit, used);
    cache_shares_.set_budget(
        limits_.has_cache_limit_bytes() ? std::min(room, limits_.cache_limit_bytes()) : room / 3 * 2, context);
    shares_.note_memory(full, limit);
    current_.set_memory_ceiling_bytes(limits_.memory_ceiling_bytes());
    if (limits_.has_inline_limit_bytes()) {
        const uint64_t usable = limits_.inline_limit_bytes() - limits_.inline_limit_bytes() / kInlineMarginShare;
        current_.set_inline_room_bytes(saturating_difference(usable, total_.object_row_bytes));
    }

    if (used_gauge_ == nullptr) {
        MetricsRegistry& metrics = context.metrics();
        used_gauge_ = &metrics.gauge("sandstore_state_memory_bytes",
                                     "Estimated memory that the replicated state of all groups takes on this node.");
        cache_gauge_ = &metrics.gauge("sandstore_state_cache_bytes",
                                      "The part of sandstore_state_memory_bytes that can move to disk.");
        log_gauge_ = &metrics.gauge("sandstore_raft_log_memory_bytes",
                                    "Memory of the caches and indexes of all Raft logs on this node.");
        limit_gauge_ = &metrics.gauge("sandstore_state_memory_limit_bytes",
                                      "Memory limit for replicated state on this node; 0: none.");
        full_gauge_ = &metrics.gauge("sandstore_state_memory_full",
                                     "Whether writes that grow the state are refused because of this node's limit.");
    }
    used_gauge_->set(static_cast<double>(used + total_.cache_bytes));
    cache_gauge_->set(static_cast<double>(total_.cache_bytes));
    log_gauge_->set(static_cast<double>(total_.log_memory_bytes));
    limit_gauge_->set(static_cast<double>(limit));
    full_gauge_->set(full ? 1 : 0);
    pb::MemoryStatus status = memory;
    status.set_used_bytes(used + total_.cache_bytes);
    status.set_limit_source(limits_.memory_limit_source());
    context.send(pb::ACTOR_STATUS, message_of(std::move(status)));
    broadcast_if_news(context);
}

// If every group that is asked releases all it has, at most half the budget remains in use.
void ResourceMonitor::release_log_memory(Context& context) {
    const uint64_t budget = limits_.memory_limit_bytes() / kLogShareOfLimit;
    pb::ReleaseLogMemory release;
    release.set_is_urgent(total_.log_memory_bytes > budget + std::max(budget / 2, kLogOverdraftBytesMin));
    if (budget == 0 || total_.log_memory_bytes <= budget || context.now_us() < release_after_us_) return;
    release_after_us_ = context.now_us() + kReleaseIntervalUs;
    for (const auto& [group, replica] : replicas_) {
        if (replica.log_memory_bytes <= budget / 2 / replicas_.size()) continue;
        context.send({pb::ACTOR_RAFT, group}, message_of(release));
    }
}

// --- Disk space

void ResourceMonitor::ask_free_space(Context& context) {
    if (disk_request_ != 0 || limits_.disk_reserve_bytes() == 0) return;
    disk_request_ = context.ask(pb::PORT_CHUNK_DISK, message_of(disk_.space_request()), kFreeSpaceTimeoutUs);
}

void ResourceMonitor::on_disk_reply(const pb::DiskReply& reply, Context& context) {
    if (reply.error() != 0 || reply.total_bytes() == 0) return;
    shares_.note_disk(saturating_difference(reply.free_bytes(), disk_.segment_reserve_bytes()),
                      disk_reserve(limits_.disk_reserve_bytes(), reply.total_bytes()));
    disk_.set_search_full(shares_.is_out_of_disk(StateOwner::kSearch));
    disk_.on_space(reply, limits_, &current_, context);
    broadcast_if_news(context);
    if (usage_request_ != 0) return;
    if (pb::DiskRequest usage = disk_.usage_request(context.now_us()); !usage.operations().empty())
        usage_request_ = context.ask(pb::PORT_CHUNK_DISK, message_of(std::move(usage)), kFreeSpaceTimeoutUs);
}

// --- The groups

// A group that is out of its share of the disk is stopped like one that is out of memory, because a full disk would
// make the whole node unready. Admission tells the two apart by the figures.
pb::NodeResources ResourceMonitor::resources_for(StateOwner owner) const {
    pb::NodeResources resources = broadcast_;
    resources.mutable_memory()->set_full(services_[static_cast<size_t>(owner)].is_stopped);
    if (shares_.is_out_of_disk(owner)) resources.set_disk_low(true);
    return resources;
}

void ResourceMonitor::notify_shards(Context& context) const {
    pb::NodeResources resources = broadcast_;
    resources.set_disk_low(resources_for(StateOwner::kSearch).disk_low());
    context.send(pb::ACTOR_SHARDS, message_of(std::move(resources)));
}

bool ResourceMonitor::update_services(Context& context) {
    bool has_changed = false;
    for (size_t number = 0; number < services_.size(); ++number) {
        const auto owner = static_cast<StateOwner>(number);
        Service& service = services_[number];
        if (service.bytes_gauge == nullptr) {
            const MetricLabels labels = {{"service", std::string(kStateOwnerNames[number])}};
            service.bytes_gauge = &context.metrics().gauge("sandstore_service_state_bytes",
                                                           "Memory that one service's replicated state takes.", labels);
            service.stopped_gauge = &context.metrics().gauge(
                "sandstore_service_full", "Whether a service has used up its share of state memory or disk.", labels);
        }
        const bool is_stopped = shares_.is_out_of_memory(owner) || shares_.is_out_of_disk(owner);
        has_changed = std::exchange(service.is_stopped, is_stopped) != is_stopped || has_changed;
        service.bytes_gauge->set(static_cast<double>(shares_.state_bytes(owner) + service.cache_bytes));
        service.stopped_gauge->set(is_stopped ? 1 : 0);
    }
    return has_changed;
}

bool ResourceMonitor::is_news() const {
    const ReplicaResources now = ReplicaResources::of(current_);
    const ReplicaResources known = ReplicaResources::of(broadcast_);
    const bool has_other_verdict =
        now.memory_full != known.memory_full || now.disk_low != known.disk_low || now.evicts != known.evicts ||
        current_.no_snapshot_space() != broadcast_.no_snapshot_space() ||
        current_.rest_log_bytes() != broadcast_.rest_log_bytes() ||
        current_.merged_bytes_max() != broadcast_.merged_bytes_max() ||
        current_.delete_bytes() != broadcast_.delete_bytes() ||
        now.inline_room_bytes.has_value() != known.inline_room_bytes.has_value() ||
        now.exceeds_ceiling(now.memory_used_bytes) != known.exceeds_ceiling(known.memory_used_bytes);
    const uint64_t limit = now.memory_limit_bytes;
    return has_other_verdict || limit != known.memory_limit_bytes ||
           now.memory_ceiling_bytes != known.memory_ceiling_bytes ||
           (limit != 0 && differ_noticeably(now.memory_used_bytes, known.memory_used_bytes, limit)) ||
           differ_noticeably(current_.inline_room_bytes(), broadcast_.inline_room_bytes(),
                             limits_.inline_limit_bytes());
}

void ResourceMonitor::broadcast_if_news(Context& context) {
    if (!update_services(context) && !is_news()) return;
    broadcast_ = current_;
    context.send(pb::ACTOR_GROUP_LOGS, message_of(pb::NodeResources(broadcast_)));
    if (has_shard_service_) notify_shards(context);
    for (const auto& [group, replica] : replicas_) {
        context.send({pb::ACTOR_RAFT, group}, message_of(resources_for(replica.owner)));
    }
}

}  // namespace sandstore
