// The rule by which a replica of any Raft group counts: it votes, is on its known storage and has caught up.
// Readiness, health, status, alerts and the end of drain, remove and replace all derive from it.
#pragma once

#include <cstdint>
#include <string_view>

#include "messages/raft.pb.h"

namespace sandstore {

// A replica that is at most this many entries behind catches up in a moment.
inline constexpr uint64_t kEntriesBehindMax = 1000;

// What a replica knows about itself.
struct ReplicaFacts {
    bool votes = false;
    bool lost_promises = false;  // It is on other storage than its vote, is rejoining, or lost acknowledged entries.
    bool is_damaged = false;     // A part of its state cannot be read.
    bool has_leader = false;
    uint64_t entries_behind = 0;  // Committed entries that it has not acknowledged.
};

constexpr pb::ReplicaCondition condition_of(const ReplicaFacts& facts) {
    if (facts.lost_promises) return pb::REPLICA_LOST;
    if (facts.is_damaged) return pb::REPLICA_DAMAGED;
    if (!facts.votes) return pb::REPLICA_NO_VOTE;
    if (!facts.has_leader) return pb::REPLICA_LEADERLESS;
    return facts.entries_behind > kEntriesBehindMax ? pb::REPLICA_BEHIND : pb::REPLICA_SOUND;
}

// Completes a sentence that starts with "the replica".
constexpr std::string_view condition_text(pb::ReplicaCondition condition) {
    switch (condition) {
        case pb::REPLICA_SOUND:
            return "is in sync";
        case pb::REPLICA_STARTING:
            return "is starting";
        case pb::REPLICA_NO_VOTE:
            return "has no vote yet";
        case pb::REPLICA_LOST:
            return "lost its data and has not been rebuilt";
        case pb::REPLICA_DAMAGED:
            return "is damaged on disk and has not been rebuilt";
        case pb::REPLICA_LEADERLESS:
            return "has no leader";
        default:
            return "is catching up";
    }
}

// A new leader's match index is 0 until the follower accepts an entry. The follower's own commit index counts then.
inline uint64_t entries_held(uint64_t match_index, const pb::RaftStatus& follower) {
    return match_index != 0 ? match_index : follower.commit_index();
}

inline bool is_lag_known(const pb::RaftPeerStatus& peer) {
    return peer.match_index() != 0 || peer.state() != pb::RaftPeerStatus::PROBE;
}

}  // namespace sandstore
