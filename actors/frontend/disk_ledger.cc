#include "actors/frontend/disk_ledger.h"

#include <algorithm>
#include <bit>

#include "actors/log/disk_reserve.h"
#include "runtime/disk/disk_usage.h"
#include "runtime/message_of.h"
#include "runtime/metrics.h"

namespace sandstore {
namespace {

constexpr uint64_t kDiskChecksPerSegment = 16;  // While the state grows.
constexpr uint64_t kSnapshotMarginShare = 8;    // Snapshot sizes are estimates.
constexpr uint64_t kInFlightBytesMax = uint64_t{4} << 20;
// Deletes at random keys spread their garbage thinly, and a file is only rewritten once it has a few percent.
constexpr uint64_t kReserveShareOfPages = 16;
constexpr uint64_t kWasteSegments = 16;  // Logs and garbage may take this many log segments, and the size of the state.
constexpr uint64_t kWasteShareOfDisk = 4;
constexpr uint64_t kMergedShareOfDisk = 32;  // Of one search segment.
constexpr uint64_t kRestLogBytesMin = uint64_t{8} << 10;
constexpr uint64_t kUsageIntervalUs = 3'000'000;
constexpr uint64_t kUsageShareOfTime = 200;
constexpr uint64_t kIdleUsageIntervalPerGroupUs = 100'000;  // Each group has directories to walk.

uint64_t excess_over(uint64_t bytes, uint64_t limit) {
    return bytes - std::min(bytes, limit);
}

}  // namespace

bool DiskLedger::note_usage(const pb::GroupUsage& usage, const pb::ResourceLimits& limits) {
    const pb::StateSize& state = usage.state();
    const bool is_paged = state.database() != 0;  // A checkpoint adds what has changed, and replaces nothing.
    const Replica now{is_paged ? state.dirty_bytes() : state.snapshot_bytes(),
                      is_paged ? 0 : usage.saved_snapshot_bytes(),
                      state.snapshot_bytes(),
                      usage.checkpoint_bytes(),
                      usage.reclaimable_bytes(),
                      usage.incoming_bytes(),
                      usage.transfer_page_bytes(),
                      is_paged,
                      usage.saving()};
    const Replica before = std::exchange(replicas_[usage.group()], now);
    if (usage.ended()) replicas_.erase(usage.group());
    idle_usage_due_us_ = 0;
    growth_bytes_ += excess_over(now.snapshot_bytes, before.snapshot_bytes) +
                     excess_over(now.reclaimable_bytes, before.reclaimable_bytes) +
                     excess_over(now.incoming_bytes, before.incoming_bytes);
    return growth_bytes_ > limits.segment_bytes() / kDiskChecksPerSegment;
}

pb::DiskRequest DiskLedger::space_request() {
    growth_bytes_ = 0;
    pb::DiskRequest request;
    request.add_operations()->mutable_space();
    return request;
}

pb::DiskRequest DiskLedger::usage_request(uint64_t now_us) {
    pb::DiskRequest request;
    if (now_us < std::max(usage_due_us_, idle_usage_due_us_)) return request;
    idle_usage_due_us_ = now_us + replicas_.size() * kIdleUsageIntervalPerGroupUs;
    usage_due_us_ = now_us + kUsageIntervalUs;
    request.add_operations()->mutable_space()->set_with_usage(true);
    return request;
}

void DiskLedger::on_space(const pb::DiskReply& reply, const pb::ResourceLimits& limits, pb::NodeResources* resources,
                          Context& context) {
    // A shared log segment is freed only when all its groups have a newer snapshot, so the growth of all groups must
    // fit at once. Beyond that, the groups can replace their old snapshots one after another.
    uint64_t growth = 0;
    uint64_t replaced = 0;
    uint64_t being_written = 0;
    uint64_t paged_replicas = 0;
    Replica sum;
    for (const auto& [group, replica] : replicas_) {
        growth += excess_over(replica.snapshot_bytes, replica.saved_snapshot_bytes);
        replaced = std::max(replaced, std::min(replica.snapshot_bytes, replica.saved_snapshot_bytes));
        if (replica.is_saving && !replica.is_paged) being_written += replica.snapshot_bytes;
        paged_replicas += replica.is_paged ? 1 : 0;
        sum.state_bytes += std::max(replica.state_bytes, replica.checkpoint_bytes);
        sum.checkpoint_bytes += replica.checkpoint_bytes;
        sum.incoming_bytes += replica.incoming_bytes;
    }
    const uint64_t reserve = disk_reserve(limits.disk_reserve_bytes(), reply.total_bytes());
    const uint64_t needed = growth + replaced + (growth + replaced) / kSnapshotMarginShare + sum.incoming_bytes;
    const uint64_t in_flight = std::min({limits.segment_bytes(), kInFlightBytesMax, std::max(needed, reserve / 8)});
    const uint64_t for_pages = sum.checkpoint_bytes / kReserveShareOfPages;
    // Some file systems report a size that varies with their use.
    resources->set_merged_bytes_max(std::bit_floor(reply.total_bytes() / kMergedShareOfDisk));
    segment_reserve_bytes_ =
        excess_over(std::min(largest_segment_bytes_, 2 * resources->merged_bytes_max()), reserve / 4);
    account_.set_total_bytes(reply.total_bytes());
    account_.set_free_bytes(reply.free_bytes());
    account_.set_delete_reserve_bytes(reserve / 2 + for_pages + segment_reserve_bytes_);
    account_.set_reserved_bytes(needed + in_flight);
    state_waste_bytes_max_ =
        std::min(kWasteSegments * limits.segment_bytes() + sum.state_bytes, reply.total_bytes() / kWasteShareOfDisk);

    // A snapshot in progress already occupies the space that is kept for it.
    const uint64_t free_bytes = reply.free_bytes() + (resources->no_snapshot_space() ? 0 : being_written);
    const uint64_t kept_bytes = account_.delete_reserve_bytes() + account_.reserved_bytes();
    resources->set_no_snapshot_space(free_bytes < kept_bytes);
    resources->set_disk_low(reply.free_bytes() <
                            reserve + segment_reserve_bytes_ + 2 * (limits.segment_bytes() + needed + for_pages));
    // Each change of these two is a message to every group, so they move in large steps.
    resources->set_rest_log_bytes(std::max(
        kRestLogBytesMin, limits.segment_bytes() / 4 / std::bit_ceil(std::max<uint64_t>(4, replicas_.size()))));
    resources->set_delete_bytes(1 + reserve / 8 / std::bit_ceil(paged_replicas));
    // Chunks leave the whole reserve free anyway.
    if (const uint64_t told = std::max(kept_bytes, reserve / 4 * 3); std::exchange(told_bytes_, told) != told)
        context.send(pb::ACTOR_CHUNKS, message_of(pb::DiskAccount(account_)));
}

void DiskLedger::on_usage(const pb::DiskReply& reply, Context& context) {
    usage_due_us_ = std::max(usage_due_us_, context.now_us() + reply.elapsed_us() * kUsageShareOfTime);
    if (reply.uses_size() != DiskUsage::kUses || account_.total_bytes() == 0) return;
    uint64_t live_bytes = 0;
    uint64_t transfer_bytes = 0;
    uint64_t reclaimable_bytes = 0;
    for (const auto& [group, replica] : replicas_) {
        if (replica.is_paged) live_bytes += std::max(replica.state_bytes, replica.checkpoint_bytes);
        reclaimable_bytes += replica.reclaimable_bytes;
        transfer_bytes += replica.transfer_page_bytes;
    }
    *account_.mutable_uses() = reply.uses();
    largest_segment_bytes_ = reply.uses(DiskUsage::kSegments).largest_file_bytes();
    const auto recharge = [this](DiskUsage::Use from, DiskUsage::Use to, uint64_t bytes) {
        bytes = std::min(bytes, account_.uses(from).bytes());
        account_.mutable_uses(from)->set_bytes(account_.uses(from).bytes() - bytes);
        account_.mutable_uses(to)->set_bytes(account_.uses(to).bytes() + bytes);
    };
    recharge(DiskUsage::kPages, DiskUsage::kGarbage, excess_over(reply.uses(DiskUsage::kPages).bytes(), live_bytes));
    recharge(DiskUsage::kGarbage, DiskUsage::kTransfers, transfer_bytes);
    const uint64_t garbage_bytes = account_.uses(DiskUsage::kGarbage).bytes();
    recharge(DiskUsage::kChunks, DiskUsage::kGarbage, volumes_.garbage_bytes());
    account_.set_waste_bytes_max(state_waste_bytes_max_ + volumes_.garbage_bytes_max());
    publish(context);
    if (reply.uses(DiskUsage::kLogs).bytes() + garbage_bytes <= state_waste_bytes_max_) return;
    for (const auto& [group, replica] : replicas_) {
        if (replica.reclaimable_bytes > reclaimable_bytes / 2 / replicas_.size())
            context.send({pb::ACTOR_RAFT, group}, message_of(pb::ReleaseDiskSpace()));
    }
}

void DiskLedger::publish(Context& context) {
    MetricsRegistry& metrics = context.metrics();
    for (const pb::DiskUse& use : account_.uses()) {
        metrics
            .gauge("sandstore_disk_used_bytes", "Space that one kind of data takes in the data directory.",
                   {{"use", use.use()}})
            .set(static_cast<double>(use.bytes()));
    }
    metrics.gauge("sandstore_disk_delete_reserve_bytes", "Free space that only deletes and garbage collection may use.")
        .set(static_cast<double>(account_.delete_reserve_bytes()));
    metrics
        .gauge("sandstore_disk_reserved_bytes",
               "Free space that is promised to snapshots, unwritten pages and transfers.")
        .set(static_cast<double>(account_.reserved_bytes()));
    metrics.gauge("sandstore_disk_waste_limit_bytes", "The bound on logs and garbage together.")
        .set(static_cast<double>(account_.waste_bytes_max()));
    context.send(pb::ACTOR_STATUS, message_of(pb::DiskAccount(account_)));
}

}  // namespace sandstore
