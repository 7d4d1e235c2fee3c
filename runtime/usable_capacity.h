// What users can store in a cluster, as opposed to the size of its disks.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "messages/chunk.pb.h"
#include "runtime/redundancy.h"

namespace sandstore {

// The caller adds the data nodes that are up and not draining. The disk reserve is left out.
class UsableCapacity {
 public:
    void add(uint64_t total_bytes, uint64_t free_bytes, uint64_t reserve_bytes) {
        if (total_bytes == 0) return;  // The node has not measured its disks.
        total_.push_back(total_bytes - std::min(total_bytes, reserve_bytes));
        free_.push_back(free_bytes - std::min(free_bytes, reserve_bytes));
    }
    void add(const pb::ChunkStats& stats) {
        add(stats.disk_total_bytes(), stats.disk_free_bytes(), stats.disk_reserve_bytes());
    }

    // Of data with `copies` replicas: what would fit on empty disks, and what still fits.
    uint64_t total_bytes(uint32_t copies) const { return usable_bytes(total_, copies); }
    uint64_t free_bytes(uint32_t copies) const { return usable_bytes(free_, copies); }

 private:
    std::vector<uint64_t> total_;
    std::vector<uint64_t> free_;
};

}  // namespace sandstore
