// PeerMonitor: scores and probations. Every verdict is relative to a majority that works better. So a fault of all
// nodes marks none, a node never blames its peers for its own fault, and there is always somebody to take over.
#include <algorithm>
#include <bit>

#include "actors/peers/peer_monitor.h"
#include "runtime/check.h"
#include "runtime/node_condition.h"
#include "runtime/planted.h"

namespace sandstore {
namespace {

constexpr uint64_t kWorstLatenessFactor = 4;  // Of StartPeers.late_us. Any later reply counts the same.
constexpr uint64_t kBaselineDriftUs = 16;     // Per sample, 4 ms a minute: a route that stays longer becomes normal.
constexpr double kPoorPeerFactor = 4;
constexpr uint32_t kPoorLinkRounds = 60;  // Until then, the other nodes may still find one of its ends at fault.
constexpr uint64_t kSlowDiskMinUs = 50'000;
constexpr uint64_t kSlowDiskFactor = 8;

}  // namespace

bool PeerMonitor::is_majority(int64_t nodes) const {
    return 2 * nodes > std::ssize(peers_) + 1;
}

// --- Peers

void PeerMonitor::score_reply(Peer& peer, uint64_t sent_us, uint64_t now_us) {
    SANDSTORE_CHECK(sent_us <= now_us, "sent_us=", sent_us, " now_us=", now_us);
    if (!peer.is_silent && peer.reply.is_reply() && peer.unanswered_rounds > settings_.silent_rounds() / 2)
        score_outage(peer, HealthScore::Outage::kStall);
    // The probes that have waited out one stall are one sample, and none if the stall was this node's.
    if (settings_.late_us() == 0 || sent_us < std::max(peer.scored_us, stalled_until_us_)) return;
    peer.scored_us = now_us;
    const uint64_t round_trip_us = now_us - sent_us;
    peer.baseline_us = std::min(round_trip_us, peer.baseline_us.value_or(round_trip_us) + kBaselineDriftUs);
    const uint64_t late_us = round_trip_us - *peer.baseline_us;
    if (late_us < settings_.late_us() + *peer.baseline_us / 2) return peer.score.add_sample(0);
    const auto worst_us = static_cast<double>(kWorstLatenessFactor * settings_.late_us());
    peer.score.add_sample(std::min(1.0, static_cast<double>(late_us) / worst_us));
    const auto is_better = [&peer](const auto& entry) {
        return entry.second.responds() && entry.second.score.value() * kPoorPeerFactor <= peer.score.value();
    };
    // Without a majority to compare with, a probation that has begun lasts for as long as its cause does.
    const auto responds = [](const auto& entry) { return entry.second.is_probed(); };
    const bool is_unchanged =
        peer.score.probation() != pb::PROBATION_NONE && !is_majority(std::ranges::count_if(peers_, responds));
    if (peer.score.is_poor() && (is_unchanged || is_majority(1 + std::ranges::count_if(peers_, is_better))))
        peer.score.convict(pb::PROBATION_DELAYS);
}

void PeerMonitor::score_outage(Peer& peer, HealthScore::Outage outage) {
    const auto responds = [](const auto& entry) { return entry.second.responds(); };
    if (is_majority(1 + std::ranges::count_if(peers_, responds))) peer.score.note_outage(outage);
}

void PeerMonitor::judge_peers(Context& context) {
    const auto is_trusted = [](const auto& entry) {
        const Peer& peer = entry.second;
        return peer.is_probed() && peer.score.probation() == pb::PROBATION_NONE && !peer.condition.stopping() &&
               !peer.condition.slow();
    };
    const bool is_well = !condition_.stopping() && !condition_.slow();
    const bool has_substitutes =
        is_majority(int64_t{is_well} + std::ranges::count_if(peers_, is_trusted)) && !planted("peers-have-no-record");
    for (auto& [node, peer] : peers_) {
        if (peer.responds()) peer.score.pass_round();
        const pb::Probation verdict = has_substitutes ? peer.score.probation() : pb::PROBATION_NONE;
        if (verdict != peer.verdict && verdict == pb::PROBATION_NONE) {
            context.info(
                has_substitutes ? "A peer is no longer on probation" : "A peer is needed despite its probation",
                {{"peer", node}});
        } else if (verdict != peer.verdict) {
            context.warn("A peer is on probation; requests avoid it",
                         {{"peer", node},
                          {"reason", symptom_of(verdict)},
                          {"seconds", peer.score.rounds_left() * settings_.interval_us() / 1'000'000}});
        }
        peer.verdict = verdict;
        const bool is_distrusted = verdict != pb::PROBATION_NONE || peer.verdict_on_us != pb::PROBATION_NONE;
        const bool is_explained =
            condition_.probation() != pb::PROBATION_NONE || peer.condition.probation() != pb::PROBATION_NONE;
        if (is_distrusted && peer.disputed_rounds && peer.is_probed()) ++*peer.disputed_rounds;
        if (is_explained) peer.disputed_rounds.reset();
        if (!is_distrusted && peer.score.probation() == pb::PROBATION_NONE) peer.disputed_rounds = 0;
    }
    const auto distrusted =
        std::ranges::count_if(peers_, [](const auto& entry) { return entry.second.verdict != pb::PROBATION_NONE; });
    SANDSTORE_CHECK(!is_majority(distrusted), "distrusted=", distrusted, " peers=", peers_.size());
}

bool PeerMonitor::Peer::has_poor_link() const {
    return is_probed() && std::max(verdict, verdict_on_us) != pb::PROBATION_NONE && disputed_rounds > kPoorLinkRounds;
}

// A peer's verdict stands while that peer is unreachable, which may well be this node's fault. If the peer has really
// failed, the others withdraw their verdicts as soon as they need this node.
bool PeerMonitor::adopt_verdicts() {
    pb::Probation reason = pb::PROBATION_NONE;
    int64_t verdicts = 0;
    for (const auto& [node, peer] : peers_) {
        reason = std::max(reason, peer.verdict_on_us);
        verdicts += int64_t{peer.verdict_on_us != pb::PROBATION_NONE};
    }
    const pb::Probation before = condition_.probation();
    condition_.set_probation(is_majority(verdicts) ? reason : pb::PROBATION_NONE);
    return condition_.probation() != before;
}

// --- Disks

void PeerMonitor::judge_disks(Context& context) {
    const uint64_t own_us = disks_.latency_us();
    // When all disks slow down together, the peers' peaks rise long before anybody's sustained latency does.
    const auto is_faster = [own_us](const auto& entry) {
        const pb::PeerProbe& reply = entry.second.reply;
        return entry.second.responds() && reply.is_reply() && reply.disk_latency_us() * kSlowDiskFactor <= own_us &&
               reply.disk_peak_us() * 2 <= own_us;
    };
    const bool is_slower = own_us >= kSlowDiskMinUs && is_majority(std::ranges::count_if(peers_, is_faster)) &&
                           !planted("slow-disk-not-noticed");
    if (stalls_clients(condition_)) disk_score_ = {};  // The probes of a starved process measure its own pauses.
    disk_score_.add_sample(is_slower ? 1 : 0);
    disk_score_.pass_round();
    if (is_slower && disk_score_.is_poor()) disk_score_.convict(pb::PROBATION_DELAYS);
    const auto is_fast = [](const auto& entry) { return entry.second.is_probed() && !entry.second.condition.slow(); };
    const bool is_slow = disk_score_.probation() != pb::PROBATION_NONE &&
                         (is_slower || is_majority(std::ranges::count_if(peers_, is_fast)));
    if (is_slow && !condition_.slow())
        context.warn("A disk is slow; leaders and reads move to other nodes", {{"latency_ms", own_us / 1000}});
    if (!is_slow && condition_.slow()) context.info("The slow disk has recovered");
    condition_.set_slow(is_slow);
}

// A write must wait for a slow disk if two nodes have one, because a group may have both. So must it if one of them is
// down instead, or if there are no more than two nodes.
uint64_t PeerMonitor::slow_sync_us() const {
    constexpr uint64_t kSlowSyncMinUs = 250'000, kSlowSyncMaxUs = 3'000'000;
    // Waiting does not help if a disk hangs. But several rarely do, and a probe may wait behind a dozen syncs.
    constexpr uint64_t kOneHangsUs = 10'000'000, kSeveralHangUs = 30'000'000;
    std::vector<uint64_t> peaks_us{disks_.peak_us()};
    for (const auto& [node, peer] : peers_) {
        if (peer.is_reachable()) peaks_us.push_back(peer.reply.disk_peak_us());
    }
    const bool has_spare_node = peers_.size() >= 2 && peaks_us.size() > peers_.size();
    std::erase_if(peaks_us, [](uint64_t peak_us) { return peak_us < kSlowSyncMinUs; });
    if (peaks_us.size() < (has_spare_node ? 2U : 1U)) return 0;
    if (std::ranges::min(peaks_us) >= (peaks_us.size() == 1 ? kOneHangsUs : kSeveralHangUs)) return 0;
    return std::min(kSlowSyncMaxUs, kSlowSyncMinUs * std::bit_ceil(std::ranges::max(peaks_us) / kSlowSyncMinUs + 1));
}

}  // namespace sandstore
