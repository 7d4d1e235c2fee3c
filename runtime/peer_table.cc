#include "runtime/peer_table.h"

#include <algorithm>
#include <cstdlib>

#include "runtime/node_condition.h"

namespace sandstore {

void PeerTable::set(pb::PeerView view) {
    view_ = std::move(view);
    ++version_;
    has_detours_ = std::ranges::any_of(view_.peers(), [](const pb::PeerView::Peer& peer) {
        return peer.route() == pb::PeerView::RELAYED || peer.route() == pb::PeerView::SILENT;
    });
    reaches_metadata_drive_ = std::ranges::any_of(view_.peers(), [this](const pb::PeerView::Peer& peer) {
        return peer.metadata_drive() && rank_for_replicas(peer.id()) <= Rank::kHealthy;
    });
}

const pb::PeerView::Peer& PeerTable::peer(std::string_view node) const {
    const auto found = std::ranges::lower_bound(view_.peers(), node, std::less<>(), &pb::PeerView::Peer::id);
    return found != view_.peers().end() && found->id() == node ? *found : pb::PeerView::Peer::default_instance();
}

const pb::NodeCondition& PeerTable::condition_of(std::string_view node) const {
    return node == view_.node_id() ? view_.condition() : peer(node).condition();
}

PeerTable::Rank PeerTable::rank_for_chunks(std::string_view node) const {
    const pb::PeerView::Peer& known = peer(node);
    if (known.route() == pb::PeerView::DOWN || known.route() == pb::PeerView::SILENT) return Rank::kUnreachable;
    if (is_impaired(condition_of(node)) || known.probation() != pb::PROBATION_NONE) return Rank::kImpaired;
    if (node == view_.node_id()) return Rank::kSelf;
    if (known.route() == pb::PeerView::RELAYED) return Rank::kRelayed;
    return known.same_zone() ? Rank::kSameZone : Rank::kHealthy;
}

PeerTable::Rank PeerTable::rank_for_replicas(std::string_view node) const {
    return std::max(rank_for_chunks(node), condition_of(node).full() ? Rank::kImpaired : Rank::kSelf);
}

uint64_t PeerTable::distance_us() const {
    constexpr uint64_t kDistantUs = 30'000;
    const uint64_t round_trip_us = view_.measures().round_trip_us();
    return round_trip_us < kDistantUs ? 0 : round_trip_us;
}

uint64_t PeerTable::write_allowance_us() const {
    constexpr uint64_t kSyncsPerWrite = 4;  // A file and its directory, each behind a sync that is in progress.
    return kSyncsPerWrite * view_.slow_sync_us();
}

uint64_t PeerTable::confirmed_wall_us(uint64_t own_wall_us, uint64_t monotonic_us) const {
    if (!view_.measures().has_clock_base_us()) return own_wall_us;
    const uint64_t confirmed_us = monotonic_us + static_cast<uint64_t>(view_.measures().clock_base_us());
    return std::abs(static_cast<int64_t>(own_wall_us - confirmed_us)) <= kClockToleranceUs ? own_wall_us : confirmed_us;
}

}  // namespace sandstore
