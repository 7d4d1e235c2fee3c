#include "actors/raft/group_resources.h"

#include <algorithm>
#include <utility>

#include "runtime/message_of.h"

namespace sandstore {

namespace {

constexpr uint64_t kStateReportShare = 128;
constexpr uint64_t kStateReportBytesMin = 1024;
constexpr uint64_t kLogReportShare = 8;
constexpr uint64_t kLogReportBytesMin = uint64_t{16} << 10;
// The watch history repeats recent values, so deleting rows frees little unless the history shrinks too.
constexpr uint64_t kHistoryShareOfMemory = 256;
constexpr uint64_t kHistoryBytesMin = uint64_t{32} << 10;
constexpr uint64_t kHistoryBytesOnLowDisk = uint64_t{256} << 10;

bool has_drifted(uint64_t now, uint64_t reported, uint64_t share, uint64_t bytes_min) {
    return std::max(now, reported) - std::min(now, reported) > reported / share + bytes_min;
}

}  // namespace

void TightestLimits::add(std::string_view node, const ReplicaResources& replica) {
    const auto rank = [](const ReplicaResources& of) { return std::pair(!of.memory_full, of.memory_room_bytes()); };
    if (rank(replica) < rank(memory_)) {
        node_ = node;
        memory_ = replica;
    }
    if (replica.inline_room_bytes) {
        inline_room_bytes_ = std::min(*replica.inline_room_bytes, inline_room_bytes_.value_or(UINT64_MAX));
    }
    const auto limit_history = [this](uint64_t bytes) {
        if (history_bytes_max_ == 0 || bytes < history_bytes_max_) history_bytes_max_ = bytes;
    };
    if (replica.is_memory_low()) {
        limit_history(std::max(kHistoryBytesMin, replica.memory_limit_bytes / kHistoryShareOfMemory));
    }
    if (replica.disk_low) limit_history(kHistoryBytesOnLowDisk);
    all_evict_ = all_evict_ && (replica.evicts || replica.memory_limit_bytes == 0);
    disk_low_ = disk_low_ || replica.disk_low;
}

pb::GroupLimits TightestLimits::message() const {
    pb::GroupLimits limits;
    limits.set_node_id(node_);
    limits.mutable_memory()->set_used_bytes(memory_.memory_used_bytes);
    limits.mutable_memory()->set_limit_bytes(memory_.memory_limit_bytes);
    limits.mutable_memory()->set_full(memory_.memory_full);
    if (all_evict_ && !node_.empty()) limits.mutable_memory()->set_cache_bytes(0);
    if (inline_room_bytes_) limits.set_inline_room_bytes(*inline_room_bytes_);
    limits.set_history_bytes_max(history_bytes_max_);
    limits.set_disk_low(disk_low_);
    return limits;
}

void GroupResources::start(const pb::StartRaft& start) {
    enabled_ = start.reports_usage();
    reported_.set_holds_objects(start.holds_objects());
}

void GroupResources::report_usage(uint64_t log_memory_bytes, uint64_t saved_snapshot_bytes, bool saving,
                                  Context& context) {
    const bool has_changed =
        !has_reported_ || saving != reported_.saving() || saved_snapshot_bytes != reported_.saved_snapshot_bytes() ||
        state_.evictable() != reported_.state().evictable() || state_.database() != reported_.state().database() ||
        has_drifted(state_.dirty_bytes(), reported_.state().dirty_bytes(), kLogReportShare, kLogReportBytesMin) ||
        has_drifted(state_.memory_bytes(), reported_.state().memory_bytes(), kStateReportShare, kStateReportBytesMin) ||
        disk_.checkpoint_bytes != reported_.checkpoint_bytes() || disk_.incoming_bytes != reported_.incoming_bytes() ||
        has_drifted(disk_.transfer_page_bytes, reported_.transfer_page_bytes(), kLogReportShare, 0) ||
        has_drifted(disk_.reclaimable_bytes, reported_.reclaimable_bytes(), kStateReportShare,
                    4 * kLogReportBytesMin) ||
        has_drifted(log_memory_bytes, reported_.log_memory_bytes(), kLogReportShare, kLogReportBytesMin);
    if (!enabled_ || !has_changed) return;
    has_reported_ = true;
    reported_.set_group(context.self().instance);
    *reported_.mutable_state() = state_;
    reported_.set_log_memory_bytes(log_memory_bytes);
    reported_.set_saved_snapshot_bytes(saved_snapshot_bytes);
    reported_.set_saving(saving);
    reported_.set_checkpoint_bytes(disk_.checkpoint_bytes);
    reported_.set_reclaimable_bytes(disk_.reclaimable_bytes);
    reported_.set_incoming_bytes(disk_.incoming_bytes);
    reported_.set_transfer_page_bytes(disk_.transfer_page_bytes);
    context.send(pb::ACTOR_RESOURCES, message_of(pb::GroupUsage(reported_)));
}

void GroupResources::announce_limits(TightestLimits limits, Context& context) {
    if (!enabled_ || limits == announced_) return;
    announced_ = std::move(limits);
    context.send({pb::ACTOR_FILES, context.self().instance}, message_of(announced_.message()));
}

}  // namespace sandstore
