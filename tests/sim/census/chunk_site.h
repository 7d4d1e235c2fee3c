// A simulated cluster whose nodes have disks for chunks alone, with what a test needs to compare the leader's count
// with those disks.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "actors/chunk/chunk_digests.h"
#include "tests/sim/sim_cluster.h"

namespace sandstore {

class ChunkSite {
 public:
    static constexpr uint64_t kSecondUs = 1'000'000;

    // What a walk over all chunks and all running nodes finds.
    struct Walk {
        struct Chunk {
            pb::ChunkPlace place;
            std::set<std::string> holders;  // Among its places.
        };
        std::map<ChunkKey, Chunk> chunks;

        uint64_t short_of_replicas() const;  // Chunks with a place that has no intact replica.
        uint64_t unreadable(const std::string& without = "") const;
        uint64_t places_on(const std::string& node) const;
    };

    // Starts the nodes, and waits until they are healthy. `buckets` applies until the site is destroyed.
    ChunkSite(int nodes, uint64_t seed, const SimOptions& options, DigestBucketSizes buckets = {});
    ~ChunkSite();
    ChunkSite(const ChunkSite&) = delete;
    ChunkSite& operator=(const ChunkSite&) = delete;

    SimCluster& cluster() { return cluster_; }
    uint64_t now_us() { return cluster_.runtime().now_us(); }
    void run_for(uint64_t duration_us) { cluster_.runtime().run_for(duration_us); }

    void make_directory(const std::string& path, uint32_t copies, uint32_t data = 0, uint32_t parity = 0);
    void write(const std::string& directory, uint64_t chunks);
    void change_members(pb::ChangeMembership::Change::Kind kind, const std::string& node);
    void replace_chunk_disks(const std::string& node);  // Restarts the node with empty ones.

    pb::ClusterStatus status();  // From the leader. Empty without one.
    pb::CopiesReport report();
    Walk walk();
    bool await(const std::function<bool()>& holds, uint64_t limit_us = 600 * kSecondUs);
    bool await_health();
    Message ask(const std::string& node, pb::ActorKind actor, Message request);

    uint64_t listed() const { return listed_; }  // Chunks in the pages that Movers have read.
    const std::map<std::string, uint64_t>& fetches() const { return fetches_; }  // Asked of each node by Movers.

 private:
    const uint64_t chunk_bytes_;
    SimCluster cluster_;
    uint64_t files_ = 0;
    uint64_t listed_ = 0;
    std::map<std::string, uint64_t> fetches_;
};

}  // namespace sandstore
