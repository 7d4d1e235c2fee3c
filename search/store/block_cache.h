// A bounded cache of immutable blocks, shared by all shards of a node. It evicts the least recently used block.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>

namespace sandstore::search {

// Thread-safe. A block that is evicted stays valid for those who hold it.
class BlockCache {
 public:
    using Block = std::shared_ptr<const std::string>;
    struct Stats {
        uint64_t bytes = 0;  // Including the bookkeeping.
        uint64_t hits = 0;
        uint64_t misses = 0;
        uint64_t evictions = 0;
    };

    explicit BlockCache(uint64_t bytes_max);
    ~BlockCache();

    // Returns a number that no other owner of blocks has had, so a file never sees the blocks of an earlier one.
    uint64_t new_owner() { return next_owner_++; }

    Block find(uint64_t owner, uint64_t key);  // Null if the block is not cached.
    // Does nothing if the key is present or the block is too large for the cache.
    void insert(uint64_t owner, uint64_t key, const Block& block);

    Stats stats() const;

 private:
    struct Partition;
    Partition& partition_of(uint64_t owner, uint64_t key) const;

    uint32_t partition_count_;
    uint64_t partition_bytes_max_;
    std::unique_ptr<Partition[]> partitions_;
    std::atomic<uint64_t> next_owner_ = 1;
};

}  // namespace sandstore::search
