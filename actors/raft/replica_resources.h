// How much memory and disk space a replica's node has left, and the thresholds at which its group reacts. The figures
// come from that node's ResourceMonitor (actors/frontend/resource_monitor.h).
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "messages/raft.pb.h"

namespace sandstore {

struct ReplicaResources {
    uint64_t memory_used_bytes = 0;
    uint64_t memory_limit_bytes = 0;    // 0: none, or not reported.
    uint64_t memory_ceiling_bytes = 0;  // 0: unknown.
    bool memory_full = false;
    bool disk_low = false;
    std::optional<uint64_t> inline_room_bytes;
    bool evicts = false;  // Its state moves to disk when memory is short.

    static ReplicaResources of(const pb::NodeResources& node) {
        return {node.memory().used_bytes(),
                node.memory().limit_bytes(),
                node.memory_ceiling_bytes(),
                node.memory().full(),
                node.disk_low(),
                node.has_inline_room_bytes() ? std::optional<uint64_t>(node.inline_room_bytes()) : std::nullopt,
                node.memory().has_cache_bytes()};
    }

    // What is left below the limit; UINT64_MAX without one.
    uint64_t memory_room_bytes() const {
        if (memory_limit_bytes == 0) return UINT64_MAX;
        return memory_limit_bytes - std::min(memory_limit_bytes, memory_used_bytes);
    }
    // Three quarters of the limit are in use.
    bool is_memory_low() const { return memory_room_bytes() < memory_limit_bytes / 4; }
    // The process would run out of memory with a state of this size.
    bool exceeds_ceiling(uint64_t bytes) const { return memory_ceiling_bytes != 0 && bytes > memory_ceiling_bytes; }

    bool operator==(const ReplicaResources&) const = default;
};

}  // namespace sandstore
