// The timers of a node's Raft groups, as --election-timeout and --heartbeat-interval set them.
#pragma once

#include <algorithm>
#include <cstdint>

namespace sandstore {

// With these, a stall of half a second causes no election, and a failed leader is replaced within two seconds.
inline constexpr uint64_t kElectionTimeoutDefaultMs = 1'000;
inline constexpr uint64_t kHeartbeatIntervalDefaultMs = 50;

// Returns the upper end of the range from which a follower draws its election timeout, given the lower end. The range
// only has to be wide compared with a round trip; every millisecond more delays failover.
constexpr uint64_t longest_election_timeout_ms(uint64_t shortest_ms) {
    constexpr uint64_t kSpreadMinMs = 250;
    return shortest_ms + std::max(shortest_ms / 4, std::min(shortest_ms, kSpreadMinMs));
}

}  // namespace sandstore
