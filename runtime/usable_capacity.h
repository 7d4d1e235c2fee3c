// What users can store in a cluster, as opposed to the size of its disks.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "messages/chunk.pb.h"
#include "messages/raft.pb.h"

namespace sandstore {

// The caller adds the data nodes that are not draining. One that is down has no space, but its domains count. The disk
// reserve is left out.
class UsableCapacity {
 public:
    struct Domains {
        std::string zone;
        std::string rack;
        std::string host;
    };
    struct Estimate {
        uint64_t total_bytes = 0;  // Of file data: what would fit on empty disks,
        uint64_t free_bytes = 0;   // and what still fits.
        // Disk space that stays empty when `total_bytes` are stored, because the other nodes or domains are too small.
        uint64_t stranded_bytes = 0;
    };

    void add(uint64_t total_bytes, uint64_t free_bytes, uint64_t reserve_bytes, Domains domains = {});
    // `stats` is empty for a node that is down.
    void add(std::string_view node, const pb::ChunkStats& stats, const pb::RaftConfiguration& members);

    // Of data with `copies` replicas.
    uint64_t total_bytes(uint32_t copies) const;
    uint64_t free_bytes(uint32_t copies) const;
    // Of large files with `coding`, if that is set. A write that does not fit gets a narrower stripe or `copies`
    // replicas, so the form that holds most counts.
    Estimate estimate(const pb::Coding& coding, uint32_t copies) const;

 private:
    struct Node {
        uint64_t total = 0;  // 0: it is down, or has not measured its disks.
        uint64_t free = 0;
        bool is_measured = false;
        Domains domains;
    };
    using Space = uint64_t Node::*;

    uint64_t replicated_bytes(Space space, uint32_t copies) const;
    uint64_t fragment_bytes(Space space, uint32_t data, uint32_t parity) const;

    std::vector<Node> nodes_;
};

}  // namespace sandstore
