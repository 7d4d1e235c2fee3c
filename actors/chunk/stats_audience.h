// Which nodes get a ChunkService's statistics. Every node gets each change. In a large cluster, statistics that have
// not changed are repeated to only a few nodes at a time, so that an idle node's cost does not grow with the cluster.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>

#include "messages/chunk.pb.h"

namespace sandstore {

class StatsAudience {
 public:
    // The node may have restarted, or missed a change, so it gets the next statistics.
    void forget(const std::string& node) { informed_.erase(node); }

    // Returns those of `listeners` that are to get `stats` now.
    std::set<std::string> choose(pb::ChunkStats stats, std::set<std::string> listeners);

 private:
    std::set<std::string> informed_;
    std::string told_;  // Without the figures that drift on an idle node.
    uint64_t told_free_bytes_ = 0;
    size_t rounds_ = 0;
};

}  // namespace sandstore
