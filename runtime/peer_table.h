// Queries over a node's view of its peers, which the PeerMonitor publishes. Actors keep a copy, and front ends use the
// dispatcher's. A node that the view does not list counts as healthy, so an empty table changes no decision.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "messages/peers.pb.h"

namespace sandstore {

// A wall clock within this distance of the cluster's time is correct.
inline constexpr int64_t kClockToleranceUs = 1'000'000;

class PeerTable {
 public:
    // From best to worst.
    enum class Rank : uint8_t { kSelf, kSameZone, kHealthy, kRelayed, kImpaired, kUnreachable };

    void set(pb::PeerView view);
    const pb::PeerView& view() const { return view_; }
    uint64_t version() const { return version_; }  // Rises with every set().

    const pb::PeerView::Peer& peer(std::string_view node) const;  // The default instance for an unknown node.
    bool has_detours() const { return has_detours_; }             // Some peer is silent or relayed.

    Rank rank_for_chunks(std::string_view node) const;
    // For the replica of a Raft group, which also falls behind on a full disk.
    Rank rank_for_replicas(std::string_view node) const;
    bool trusts_own_replicas() const {
        return rank_for_replicas(view_.node_id()) == Rank::kSelf && !trails_metadata_drives(view_.node_id());
    }
    bool is_metadata_drive(std::string_view node) const {
        return node == view_.node_id() ? view_.metadata_drive() : peer(node).metadata_drive();
    }
    // The node's replicas follow those on faster drives, so a read there would wait for its own disk.
    bool trails_metadata_drives(std::string_view node) const {
        return reaches_metadata_drive_ && !is_metadata_drive(node);
    }
    bool should_not_lead() const { return rank_for_chunks(view_.node_id()) != Rank::kSelf; }

    // The round trip to the farthest peer, or 0 if all are in one data center.
    uint64_t distance_us() const;
    // What to add to the timeout of a write while most disks are slow. Usually 0.
    uint64_t write_allowance_us() const;
    // Returns `own_wall_us`, unless that differs from the time that a majority of the nodes has confirmed.
    uint64_t confirmed_wall_us(uint64_t own_wall_us, uint64_t monotonic_us) const;

 private:
    const pb::NodeCondition& condition_of(std::string_view node) const;

    pb::PeerView view_;
    uint64_t version_ = 0;
    bool has_detours_ = false;
    bool reaches_metadata_drive_ = false;
};

}  // namespace sandstore
