// How long a StatusService waits for the parts of a cluster status.
#pragma once

#include <algorithm>
#include <cstdint>

namespace sandstore {

// For a request from another process that names no timeout. Clients of earlier releases allow little more than this.
inline constexpr uint32_t kStatusNodeTimeoutShortMs = 500;
// The default and the limit of --status-timeout.
inline constexpr uint32_t kStatusNodeTimeoutDefaultMs = 2'000;
inline constexpr uint32_t kStatusNodeTimeoutMaxMs = 10'000;

struct StatusTimeouts {
    // `node_timeout_ms` and `state_hash` are those of the ClusterStatusRequest.
    static constexpr StatusTimeouts of(uint32_t node_timeout_ms, bool state_hash) {
        const uint32_t wanted_ms = node_timeout_ms == 0 ? kStatusNodeTimeoutShortMs : node_timeout_ms;
        const uint64_t node_us = uint64_t{std::min(wanted_ms, kStatusNodeTimeoutMaxMs)} * 1000;
        const uint64_t state_hash_us = state_hash ? std::max<uint64_t>(node_us, 2'000'000) : 0;
        return {node_us * 3 / 5, state_hash_us, node_us + state_hash_us, std::max<uint64_t>(node_us, 1'000'000)};
    }

    // How long the caller should wait for the whole status.
    constexpr uint64_t response_us() const { return node_us + groups_us + 500'000; }

    uint64_t raft_us;        // For the node's own Raft; shorter than node_us, so that the node responds in any case.
    uint64_t state_hash_us;  // For the hash, which walks the whole state.
    uint64_t node_us;        // For each other node.
    uint64_t groups_us;      // Afterwards, for the leader's report on tables and buckets.
};

}  // namespace sandstore
