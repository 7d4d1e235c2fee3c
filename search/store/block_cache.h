// A bounded cache of immutable blocks, shared by all shards of a node. It evicts by CLOCK, so blocks that are
// read once, such as those of stored documents, leave before those that queries share.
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
    using Object = std::shared_ptr<const void>;  // Anything derived from blocks. Its owner and key imply its type.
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

    Object find_object(uint64_t owner, uint64_t key);  // Null if it is not cached.
    // Does nothing if the key is present or the object, which holds `bytes` of memory, is too large for the cache.
    void insert_object(uint64_t owner, uint64_t key, Object object, uint64_t bytes);

    Block find(uint64_t owner, uint64_t key) {
        return std::static_pointer_cast<const std::string>(find_object(owner, key));
    }
    void insert(uint64_t owner, uint64_t key, const Block& block) {
        insert_object(owner, key, block, block->capacity());
    }

    Stats stats() const;
    // Evicts down to `bytes` and stays within that, or within the size given at construction if that is less.
    void set_limit(uint64_t bytes);

 private:
    struct Partition;
    Partition& partition_of(uint64_t owner, uint64_t key) const;

    uint32_t partition_count_;
    uint64_t bytes_max_;
    std::atomic<uint64_t> partition_bytes_max_;
    std::unique_ptr<Partition[]> partitions_;
    std::atomic<uint64_t> next_owner_ = 1;
};

}  // namespace sandstore::search
