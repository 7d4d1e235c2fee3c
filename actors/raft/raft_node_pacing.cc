// RaftNode: counts a snapshot that this node receives against its --repair-rate (actors/chunk/repair_budget.h).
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

}  // namespace sandstore
