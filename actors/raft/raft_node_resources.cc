// RaftNode: memory and disk space. It reports what the group uses, slows writes down near a replica's limit, and
// shrinks the log and the snapshots at rest and when the disk is nearly full.
#include <algorithm>
#include <utility>

#include "actors/log/group_logs.h"
#include "actors/raft/raft_node.h"
#include "runtime/message_of.h"

namespace sandstore {

namespace {

// Memory for each entry that the log holds. The shared log of table groups needs two tree nodes for each write.
constexpr uint64_t kRootIndexEntryBytes = 16;
constexpr uint64_t kGroupIndexEntryBytes = 160;
constexpr uint64_t kIndexBytesKept = uint64_t{256} << 10;
constexpr uint64_t kIndexShareOfState = 16;
constexpr uint64_t kRetainedIndexShareOfLimit = 32;  // A quarter of what the ResourceMonitor allows all logs.
constexpr uint64_t kExpiredEntriesMax = 16'384;      // In one turn.

// Writes in flight were admitted before their effect was known, so they may take only a part of what is left.
constexpr uint64_t kInFlightShareOfRoom = 4;
constexpr uint64_t kInFlightBytesMin = uint64_t{256} << 10;
constexpr uint64_t kInFlightBytesOnLowDisk = uint64_t{4} << 20;
constexpr uint64_t kProposalsAveraged = 32;

constexpr uint64_t kReclaimIntervalUs = 1'000'000;
constexpr uint64_t kReclaimBytesMin = uint64_t{1} << 20;
constexpr uint64_t kReclaimBytesPerUs = 20;  // Limits how much the snapshots of one group write, on average.
constexpr uint64_t kReclaimVerifyTimeoutUs = 3'600'000'000;

// A checkpoint costs only what has changed, so it comes more often than a snapshot: a restart replays the log after it.
constexpr uint64_t kCheckpointLogBytes = uint64_t{32} << 20;
// Pages that were written since the last checkpoint cannot be collected.
constexpr uint64_t kCheckpointPageBytes = uint64_t{128} << 20;
constexpr uint64_t kCheckpointPageBytesOnLowDisk = uint64_t{4} << 20;

// The garbage for which a file of pages is rewritten, where space matters more than the cost of that.
constexpr uint32_t kGarbagePercentAtRest = 30;
constexpr uint32_t kGarbagePercentUnderPressure = 4;
constexpr uint32_t kGarbagePercentOnFullDisk = 2;
// On a full disk, deletes may change this part of the state between two collections, a few proposals at a time.
constexpr uint64_t kRationShareOfState = 64;
constexpr uint64_t kRationedProposalBytes = 4096;

}  // namespace

void RaftNode::on_node_resources(const pb::NodeResources& resources, Context& context) {
    if (core_ == nullptr) return;
    delete_bytes_ = resources.delete_bytes();
    if (space_pressure_.update(resources.disk_low(), context.now_us()) && (is_paged() || snapshots_.size() > 1)) {
        rest_.note_leftovers();
        watch_for_rest(context);
    }
    if (std::exchange(rest_log_bytes_, resources.rest_log_bytes()) != resources.rest_log_bytes())
        watch_for_rest(context);
    core_->on_resources(input(context), resources);
    if (resources.no_snapshot_space() == no_snapshot_space_) return carry_out(context);
    no_snapshot_space_ = resources.no_snapshot_space();
    update_disk_space("the free space is needed for snapshots of the replicated state", context);
}

// Runs after every event, so it only compares numbers unless something has changed.
void RaftNode::look_after_resources(Context& context) {
    if (!resources_.is_enabled()) return;
    if (!flush_pending_ && proposals_to_flush() != 0) {
        flush_pending_ = true;
        context.send(context.self(), message_of(pb::Flush()));
    }
    resources_.disk_use().checkpoint_bytes = snapshots_.empty() ? 0 : snapshots_.front().checkpoint().bytes();
    const PinnedSpace pinned = pinned_space(context.now_us());
    resources_.disk_use().reclaimable_bytes = std::max(pinned.log_bytes, bytes_since_snapshot());
    resources_.disk_use().transfer_page_bytes = received_page_bytes_ + (is_paged() ? pinned.state_bytes : 0);
    const uint64_t log_bytes = core_->cache().memory_bytes() + index_memory_bytes(core_->first_index() - 1, context);
    resources_.report_usage(log_bytes, snapshots_.empty() ? 0 : snapshots_.front().file_bytes(),
                            take_request_ != 0 || save_request_ != 0, context);
    // Every replica must apply what is committed, so one full replica is enough to refuse a write. A replica that is
    // down does not stop the group, and neither does a standby.
    TightestLimits limits;
    if (core_->is_leader()) {
        limits.add(core_->options().node_id, core_->resources());
        for (const auto& [peer, progress] : core_->peers()) {
            if (core_->is_reachable(peer) && !is_standby(peer)) limits.add(peer, progress.resources);
        }
    }
    resources_.announce_limits(std::move(limits), context);
    if (reclaim_timer_ == 0 && reclaims_disk() && (is_snapshot_worthwhile() || can_drop_older_data())) {
        const uint64_t delay_us = kReclaimIntervalUs / 2 + context.random() % kReclaimIntervalUs;
        reclaim_timer_ = context.arm_timer(delay_us, kReclaimTimer);
    }
}

// --- Memory

uint64_t RaftNode::index_memory_bytes(uint64_t after_index, const Context& context) const {
    const uint64_t entries = core_->last_index() - std::min(core_->last_index(), after_index);
    return entries * (context.self().instance == 0 ? kRootIndexEntryBytes : kGroupIndexEntryBytes);
}

void RaftNode::on_release_log_memory(const pb::ReleaseLogMemory& request, Context& context) {
    if (core_ == nullptr) return;
    core_->release_cache(applier_.applied_index());
    if (request.is_urgent() && core_->cached_bytes() > kInFlightBytesMin) core_->wait_for_disk();
    const uint64_t kept_bytes = std::max(kIndexBytesKept, resources_.state_size().memory_bytes() / kIndexShareOfState);
    if (core_->options().snapshot_log_bytes != 0 && index_memory_bytes(snapshot_index(), context) > kept_bytes &&
        !is_older_one_travelling(context.now_us())) {
        take_fresh_snapshot(context);
    }
    look_after_resources(context);
}

// Under a light load, entries that no replica needs any more would fill the cache for hours.
void RaftNode::expire_cached_entries(Context& context) {
    uint64_t index = std::min(applier_.applied_index(), core_->cache().first_index() + kExpiredEntriesMax);
    for (const auto& [peer, progress] : core_->peers()) {
        if (progress.state() == Progress::State::kReplicate) index = std::min(index, progress.match());
    }
    core_->release_cache(index);
    look_after_resources(context);
}

// True if the client must retry later: what some replica has yet to apply could already use up its room.
bool RaftNode::outruns_a_replica(uint64_t proposal_bytes) {
    if (!resources_.is_enabled()) return false;
    if (core_->waits_for_disk()) return true;
    mean_proposal_bytes_ = (mean_proposal_bytes_ * (kProposalsAveraged - 1) + proposal_bytes) / kProposalsAveraged;
    const auto is_too_much = [this](uint64_t bytes, const ReplicaResources& replica) {
        return bytes + batch_bytes_ > std::max(kInFlightBytesMin, replica.memory_room_bytes() / kInFlightShareOfRoom);
    };
    const uint64_t uncommitted = core_->uncommitted_bytes();
    if (resources_.limits().disk_low() && uncommitted + batch_bytes_ > kInFlightBytesOnLowDisk) return true;
    if (is_too_much(uncommitted, core_->resources())) return true;
    return std::ranges::any_of(core_->peers(), [&](const auto& entry) {
        const Progress& progress = entry.second;
        const bool keeps_up = progress.state() == Progress::State::kReplicate && !progress.health.disk_full &&
                              !progress.health.disk_slow && core_->is_reachable(entry.first) &&
                              !is_standby(entry.first);
        const uint64_t lag_bytes = (core_->last_index() - progress.match()) * mean_proposal_bytes_;
        return keeps_up && is_too_much(std::max(uncommitted, lag_bytes), progress.resources);
    });
}

// A state takes at least as much memory as its snapshot file. The leader keeps offering a declined snapshot.
bool RaftNode::has_memory_for(const pb::SnapshotMeta& meta, Context& context) {
    if (meta.has_checkpoint()) return true;
    const ReplicaResources& node = core_->resources();
    const pb::StateSize& own = resources_.state_size();
    const uint64_t own_bytes = own.evictable() ? 0 : std::min(node.memory_used_bytes, own.memory_bytes());
    if (!node.exceeds_ceiling(node.memory_used_bytes - own_bytes + meta.file_bytes())) return true;
    if (std::exchange(declined_index_, meta.index()) != meta.index()) {
        context.error("Not enough memory to install the leader's snapshot; give this node more memory",
                      {{"snapshot_bytes", meta.file_bytes()}, {"state_bytes_max", node.memory_ceiling_bytes}});
    }
    return false;
}

// --- Checkpoints

bool RaftNode::is_checkpoint_due(uint64_t log_bytes) const {
    if (!is_paged()) return false;
    const pb::StateSize& state = resources_.state_size();
    const uint64_t page_bytes = core_->resources().disk_low ? kCheckpointPageBytesOnLowDisk : kCheckpointPageBytes;
    if (rations_pages() && state.written_bytes() + state.dirty_bytes() >=
                               std::max(delete_bytes_, state.snapshot_bytes() / kRationShareOfState))
        return true;
    const bool is_converted = !snapshots_.empty() && snapshots_.front().has_checkpoint();
    return !is_converted || state.written_bytes() >= page_bytes ||
           log_bytes >= std::max(kCheckpointLogBytes, state.dirty_bytes());
}

// The last entry that may go although peers are down or behind (log_retention.h). A peer that is too far behind already
// holds nothing back.
uint64_t RaftNode::index_kept_for_peers() const {
    const uint64_t bytes = LogRetention::bytes_for(snapshots_.front().checkpoint().bytes());
    if (bytes == 0 || !core_->is_leader() || disk_full_ || core_->resources().disk_low) return UINT64_MAX;
    const uint64_t limit = core_->resources().memory_limit_bytes;
    const uint64_t entries = limit == 0 ? UINT64_MAX : limit / kRetainedIndexShareOfLimit / kRootIndexEntryBytes;
    const uint64_t last = core_->last_index(), position = applier_.sent_bytes();
    const std::optional<uint64_t> oldest =
        retention_.oldest_from(last - std::min(last, entries), position - std::min(position, bytes));
    if (!oldest) return UINT64_MAX;
    uint64_t index = UINT64_MAX;
    for (const auto& [peer, progress] : core_->peers()) {
        // Of a peer that has not responded in this term, the leader knows only the end of its own log at the election.
        const uint64_t held = progress.match() != 0 ? progress.match() : progress.next() - 1;
        if (held >= std::max(*oldest, core_->first_index() - 1))
            index = std::min(index, std::max(progress.match(), *oldest));
    }
    return index;
}

// --- At rest

void RaftNode::watch_for_rest(Context& context) {
    if (!(is_paged() || rest_log_bytes_ != 0) || core_->options().snapshot_log_bytes == 0) return;
    rest_.note_state(resources_.state_size().snapshot_bytes());
    if (rest_timer_ != 0) return;
    rest_.begin_interval(applier_.sent_bytes());
    rest_timer_ = context.arm_timer(RestWatch::kIntervalUs, kRestTimer);
}

// Once a group is at rest or has shrunk, it keeps only a current snapshot. That returns the space of deleted data, and
// spares a restart the log of every group that was ever busy.
void RaftNode::on_rest_timer(Context& context) {
    rest_timer_ = 0;
    expire_cached_entries(context);
    if (results_.needs_checkpoint()) {
        consider_snapshot(context);
        return watch_for_rest(context);
    }
    const uint64_t state_bytes = resources_.state_size().snapshot_bytes();
    const uint64_t position = applier_.sent_bytes();
    const uint64_t log_bytes_min =
        (rest_log_bytes_ == 0 ? kReclaimBytesMin : rest_log_bytes_) + (is_paged() ? 0 : state_bytes / 4);
    const bool has_shrunk = rest_.has_shrunk(state_bytes, space_pressure_.is_on(context.now_us()));
    const bool has_old_format = is_paged() && snapshots_.size() > 1 && !snapshots_.back().has_checkpoint();
    const bool has_waste = has_shrunk || has_old_format || rest_.has_log(position, log_bytes_min) ||
                           resources_.state_size().written_bytes() >= log_bytes_min;
    // An only replica cannot replay an entry that meets a damaged page, so it keeps even a short log no longer than
    // needed.
    const bool is_alone = core_->voters().size() == 1;
    if (!has_waste && !(is_paged() && is_alone && applier_.applied_index() > snapshot_index())) return;
    const bool is_busy = !can_trim(context.now_us()) || (!damage_.empty() && !is_alone);
    const bool is_due = (rest_.is_quiet(position) || (has_shrunk && is_paged())) &&
                        (has_waste || !rest_.was_trimmed_recently(context.now_us()));
    if (is_busy || !is_due) return watch_for_rest(context);
    rest_.note_trim(position, state_bytes, context.now_us());
    trim(context);
}

void RaftNode::on_release_disk_space(Context& context) {
    if (core_ == nullptr || core_->options().snapshot_log_bytes == 0) return;
    const uint64_t cost_bytes = is_paged() ? 0 : resources_.state_size().snapshot_bytes();
    const bool is_busy = !can_trim(context.now_us()) || collect_request_ != 0;
    hurry_transfers();
    if (!is_busy && bytes_since_snapshot() > rest_log_bytes_ + cost_bytes) trim(context);
}

uint64_t RaftNode::bytes_since_snapshot() const {
    return applier_.sent_bytes() - sent_bytes_at_snapshot_ + resources_.state_size().written_bytes();
}

// A state in memory has nothing to free while its snapshot travels.
bool RaftNode::can_trim(uint64_t now_us) const {
    return !is_saving() && !applier_.paused() && (is_paged() || !transferred_index(now_us));
}

void RaftNode::trim(Context& context) {
    is_reclaiming_ = true;
    if (applier_.applied_index() > snapshot_index()) return take_snapshot(context);
    if (can_drop_older_data()) return look_after_resources(context);
    is_reclaiming_ = false;
    collect_pages(context);
}

// Damage to a snapshot file costs all of it, and an only replica cannot fetch another one.
bool RaftNode::keeps_two_snapshots() const {
    return !is_paged() && !core_->resources().disk_low && core_->voters().size() == 1 && core_->is_leader();
}

void RaftNode::collect_pages(Context& context) {
    if (!is_paged()) return;
    pb::CollectPages collect;
    const uint32_t percent =
        space_pressure_.is_on(context.now_us()) ? kGarbagePercentUnderPressure : kGarbagePercentAtRest;
    collect.set_garbage_percent(disk_full_ ? kGarbagePercentOnFullDisk : percent);
    collect_request_ =
        context.ask(neighbour(pb::ACTOR_SNAPSHOTS, context), message_of(collect), kReclaimVerifyTimeoutUs);
}

// A delete writes new pages before the old ones can be collected. On a full disk, deletes therefore wait for their
// checkpoints and collections, or they would use up the space that these need.
size_t RaftNode::proposals_to_flush() const {
    if (!rations_pages() || !core_->is_leader()) return batch_.size();
    if (waits_for_space() || applier_.applied_index() < core_->last_index()) return 0;
    size_t count = 0;
    for (uint64_t bytes = 0; count < batch_.size() && bytes < kRationedProposalBytes; ++count)
        bytes += batch_[count].data.size();
    return count;
}

// --- Disk space
//
// Deleting rows frees no disk space until a snapshot replaces the log and the earlier snapshots. A nearly full disk
// cannot hold the usual two snapshots and the log between them, so the newest one is read back and then kept alone.

bool RaftNode::is_snapshot_worthwhile() const {
    if (core_->options().snapshot_log_bytes == 0 || applier_.applied_index() <= snapshot_index()) return false;
    if (disk_full_) return true;
    if (is_paged() || !core_->resources().disk_low) return false;  // See on_rest_timer().
    const uint64_t needed = resources_.state_size().snapshot_bytes();
    uint64_t held = applier_.sent_bytes() - sent_bytes_at_snapshot_;
    for (const pb::SnapshotMeta& meta : snapshots_) held += meta.file_bytes();
    return held > 3 * needed + kReclaimBytesMin;
}

bool RaftNode::can_drop_older_data() const {
    if (snapshots_.empty() || !(disk_full_ || is_reclaiming_)) return false;
    return snapshots_.size() > 1 || core_->first_index() <= snapshot_index();
}

void RaftNode::on_reclaim_timer(Context& context) {
    reclaim_timer_ = 0;
    const bool is_busy = take_request_ != 0 || save_request_ != 0 || reclaim_verify_ != 0 || applier_.paused();
    if (is_busy || !reclaims_disk()) return look_after_resources(context);
    if (keeps_two_snapshots() && !disk_full_) {
        // A second snapshot lets the log before the first one go. It needs an entry of its own.
        if (applier_.applied_index() > snapshot_index()) {
            is_reclaiming_ = false;
            return take_snapshot(context);
        }
        uint64_t index = 0;
        if (core_->last_index() == snapshot_index()) core_->propose(input(context), {{RecordType::kNoOp, {}}}, &index);
        return carry_out(context);
    }
    if (can_drop_older_data() && verified_index_ != snapshot_index()) {
        pb::SnapshotVerify verify;
        verify.set_index(snapshots_.front().index());
        verify.set_term(snapshots_.front().term());
        reclaim_verify_ =
            context.ask(neighbour(pb::ACTOR_SNAPSHOTS, context), message_of(verify), kReclaimVerifyTimeoutUs);
        return look_after_resources(context);
    }
    if (can_drop_older_data()) drop_older_data(context);
    if (is_snapshot_worthwhile() && context.now_us() >= reclaim_after_us_) {
        reclaim_after_us_ = context.now_us() + resources_.state_size().snapshot_bytes() / kReclaimBytesPerUs;
        is_reclaiming_ = true;
        take_snapshot(context);
    }
    look_after_resources(context);
}

void RaftNode::on_newest_verified(const Message& message, Context& context) {
    reclaim_verify_ = 0;
    if (!message->has_snapshot_verified()) return;
    const pb::SnapshotVerified& verified = message->snapshot_verified();
    if (verified.status().code() != pb::STATUS_OK) return on_snapshot_verified(message, "", context);
    verified_index_ = verified.index();
    if (verified_index_ == snapshot_index() && can_drop_older_data()) drop_older_data(context);
}

// The newest snapshot has been verified. Entries that a peer is about to receive stay until the next attempt.
void RaftNode::drop_older_data(Context& context) {
    const uint64_t travelling = transferred_index(context.now_us()).value_or(snapshot_index());
    const auto is_unused = [&, newest = snapshot_index()](const pb::SnapshotMeta& meta) {
        return meta.index() < newest && !is_pinned(meta, context.now_us());
    };
    if (std::erase_if(snapshots_, is_unused) != 0) {
        pb::RemoveOlderSnapshots remove;
        remove.set_index(snapshots_.front().index());
        remove.set_term(snapshots_.front().term());
        for (size_t older = 1; older < snapshots_.size(); ++older) remove.add_pinned(snapshots_[older].index());
        context.send(neighbour(pb::ACTOR_SNAPSHOTS, context), message_of(remove));
        collect_pages(context);
    } else if (is_reclaiming_ && collect_request_ == 0 && !core_->resources().disk_low) {
        collect_pages(context);
    }
    uint64_t index =
        std::min({snapshots_.back().index(), travelling, applier_.applied_index(), core_->compactable_index()});
    for (const auto& [peer, progress] : core_->peers()) {
        // A follower with a full disk needs the snapshot, which has the deletes that its log has no space for.
        if (progress.health.disk_full && progress.state() != Progress::State::kReplicate) continue;
        if (core_->resources().disk_low && is_standby(peer)) continue;
        if (progress.state() == Progress::State::kReplicate || !core_->resources().disk_low)
            index = std::min(index, progress.match());
    }
    if (index == snapshot_index() || !core_->resources().disk_low) is_reclaiming_ = false;
    compact_up_to(index, context);
}

}  // namespace sandstore
