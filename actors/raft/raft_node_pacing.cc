// RaftNode: the pace of snapshot transfers. The receiver's --repair-rate (actors/chunk/repair_budget.h) slows them
// down, unless the leader needs the disk space that they pin.
//
// The leader keeps a few pieces in flight, so withholding the acknowledgement pauses the transfer.
#include <algorithm>
#include <utility>

#include "actors/raft/raft_node.h"
#include "runtime/message_of.h"

namespace sandstore {

namespace {

constexpr uint64_t kChargeTimeoutUs = 5'000'000;
// As for chunks, which would otherwise take nearly all of the rate.
constexpr uint64_t kSnapshotBurstUs = 500'000;
// The leader keeps the snapshot, and the log after it, only for a transfer that moves.
constexpr uint64_t kSnapshotPauseMaxUs = SnapshotTransfer::kPatienceUs * 3 / 4;
constexpr uint64_t kPinnedShareOfSnapshot = 32;  // Half of what the delete reserve has for pages.
constexpr uint64_t kCatchUpLagGrowthMax = 2;

}  // namespace

// A RaftNode that reports no usage runs outside a node, and has no ChunkService.
void RaftNode::charge_snapshot_piece(uint64_t bytes, Context& context) {
    if (bytes == 0 || !resources_.is_enabled()) return;
    pb::RepairTraffic traffic;
    traffic.set_bytes(bytes);
    context.ask(pb::ACTOR_CHUNKS, message_of(traffic), kChargeTimeoutUs);
}

void RaftNode::on_piece_charged(const pb::Status& status, Context& context) {
    const uint64_t ahead_us = uint64_t{status.retry_after_ms()} * 1000;
    if (ahead_us <= kSnapshotBurstUs) return;
    context.cancel_timer(pacing_timer_);
    pacing_timer_ = context.arm_timer(std::min(ahead_us - kSnapshotBurstUs, kSnapshotPauseMaxUs), kPacingTimer);
}

void RaftNode::on_pacing_timer(Context& context) {
    pacing_timer_ = 0;
    if (!withheld_) return;
    PieceReply due = std::move(*withheld_);
    acknowledge_piece(std::move(due), context);
}

// A later reply says all that an earlier one did. The leader of a stalled transfer asks again after each election
// timeout, so a pause ends that soon once a quorum depends on this node.
void RaftNode::acknowledge_piece(PieceReply piece, Context& context) {
    withheld_.reset();
    if (pacing_timer_ != 0 && !piece.sender.is_urgent && !piece.reply.installed() && !piece.reply.failed()) {
        withheld_ = std::move(piece);
        return;
    }
    core_->reply_to_install(input(context), piece.sender.leader, piece.sender.term, std::move(piece.reply));
    carry_out(context);
}

// The root group hears of each peer that connects. A table's group hears first of one that has fallen silent.
bool RaftNode::is_needed_for_quorum(const pb::SnapshotMeta& meta, const Context& context) const {
    const std::string& self = core_->options().node_id;
    const auto is_other_and_up = [&](const std::string& node) {
        const auto known = peer_is_up_.find(node);
        return node != self && (known == peer_is_up_.end() ? context.self().instance != 0 : known->second);
    };
    const auto needs_self = [&](const Configuration& members) {
        return members.is_voter(self) && !members.is_quorum(is_other_and_up);
    };
    return needs_self(Configuration(meta.configuration())) || needs_self(core_->configuration());
}

// --- Pinned space
//
// A transfer pins its snapshot and the log after it, and nothing else. When the leader needs that space, the transfer
// first ignores the repair rate, and then starts again.

bool RaftNode::is_pinned(const pb::SnapshotMeta& meta, uint64_t now_us) const {
    return std::ranges::any_of(transfers_, [&](const auto& entry) {
        return entry.second.is_moving(now_us) && entry.second.meta().index() == meta.index();
    });
}

// Another snapshot of a state in memory would be a third copy of it, and would let none of the log go.
bool RaftNode::is_older_one_travelling(uint64_t now_us) const {
    return !is_paged() && snapshots_.size() >= 2 && is_pinned(snapshots_.back(), now_us);
}

std::optional<uint64_t> RaftNode::transferred_index(uint64_t now_us) const {
    std::optional<uint64_t> lowest;
    for (const auto& [peer, transfer] : transfers_) {
        if (!transfer.is_moving(now_us)) continue;
        if (!lowest || transfer.meta().index() < *lowest) lowest = transfer.meta().index();
    }
    return lowest;
}

WritePosition RaftNode::write_position() const {
    return {applier_.sent_bytes(), checkpointed_page_bytes_, resources_.state_size().snapshot_bytes()};
}

// The oldest transfer pins about all that the others do.
PinnedSpace RaftNode::pinned_space(uint64_t now_us) const {
    PinnedSpace most;
    for (const auto& [peer, transfer] : transfers_) {
        const PinnedSpace pinned = transfer.pinned(write_position());
        if (transfer.is_moving(now_us) && pinned.log_bytes > most.log_bytes) most = pinned;
    }
    return most;
}

// The peer needs the log too. Once that is the larger part, pacing the snapshot only adds to the traffic.
void RaftNode::hurry_transfers() {
    for (auto& [peer, transfer] : transfers_) {
        const uint64_t left_bytes = transfer.meta().file_bytes() - transfer.acknowledged_bytes();
        if (transfer.pinned(write_position()).log_bytes > left_bytes) transfer.set_urgent();
    }
}

// A peer that has installed its snapshot keeps the log after it unless it falls further behind. Otherwise a transfer
// that outlasts two checkpoints would be followed by another one, for ever.
void RaftNode::follow_catch_ups() {
    for (const auto& [name, transfer] : transfers_) {
        const auto peer = core_->peers().find(name);
        if (peer != core_->peers().end() && peer->second.match() >= transfer.meta().index())
            catch_ups_.try_emplace(name, kCatchUpLagGrowthMax * (core_->last_index() - transfer.meta().index()));
    }
    std::erase_if(catch_ups_, [this](const auto& entry) {
        const auto peer = core_->peers().find(entry.first);
        return peer == core_->peers().end() || disk_full_ || peer->second.match() >= snapshot_index() ||
               core_->last_index() - peer->second.match() > entry.second;
    });
}

void RaftNode::limit_pinned_space(Context& context) {
    follow_catch_ups();
    const bool has_pins =
        !catch_ups_.empty() || transferred_index(context.now_us()).value_or(UINT64_MAX) < snapshot_index();
    if (std::exchange(had_pins_, has_pins) && !has_pins) {
        rest_.note_leftovers();
        watch_for_rest(context);
    }
    if (!core_->is_leader() || !core_->resources().disk_low) return;
    for (auto& [peer, transfer] : transfers_) {
        const PinnedSpace pinned = transfer.pinned(write_position());
        const uint64_t bytes_max = std::max(delete_bytes_, transfer.meta().file_bytes() / kPinnedShareOfSnapshot);
        if (pinned.log_bytes + pinned.state_bytes <= bytes_max) continue;
        transfer.set_urgent();
        if (disk_full_ && transfer.meta().index() < snapshot_index())
            return transfer_failed(std::string(peer), "this node's disk is full; a newer snapshot will follow",
                                   context);
    }
}

}  // namespace sandstore
