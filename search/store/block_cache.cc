#include "search/store/block_cache.h"

#include <algorithm>
#include <mutex>
#include <unordered_map>

#include "search/store/hash.h"

namespace sandstore::search {

namespace {

constexpr uint64_t kCachePartitionsMax = 16;
constexpr uint64_t kCachePartitionBytesMin = uint64_t{1} << 20;
constexpr uint64_t kCacheEntryBytes = 160;  // The map's node and bucket, and the block's control block.

}  // namespace

struct BlockCache::Partition {
    using Key = std::pair<uint64_t, uint64_t>;
    struct KeyHash {
        size_t operator()(const Key& key) const noexcept { return store_hash_mix(key.first, key.second); }
    };
    // A node of a circular list, in the order of use.
    struct Entry {
        void unlink() const {
            older->newer = newer;
            newer->older = older;
        }

        Key key;
        Block block;
        Entry* older = this;
        Entry* newer = this;
    };

    void link_as_newest(Entry* entry) {
        entry->older = ends.older;
        entry->newer = &ends;
        ends.older->newer = entry;
        ends.older = entry;
    }

    std::mutex mutex;
    std::unordered_map<Key, Entry, KeyHash> entries;
    Entry ends;  // `ends.newer` is the oldest entry.
    Stats stats;
};

BlockCache::BlockCache(uint64_t bytes_max)
    : partition_count_(std::clamp<uint64_t>(bytes_max / kCachePartitionBytesMin, 1, kCachePartitionsMax)),
      partition_bytes_max_(bytes_max / partition_count_),
      partitions_(std::make_unique<Partition[]>(partition_count_)) {}

BlockCache::~BlockCache() = default;

BlockCache::Partition& BlockCache::partition_of(uint64_t owner, uint64_t key) const {
    return partitions_[(store_hash_mix(key, owner) & UINT32_MAX) * partition_count_ >> 32];
}

BlockCache::Block BlockCache::find(uint64_t owner, uint64_t key) {
    Partition& partition = partition_of(owner, key);
    const std::lock_guard lock(partition.mutex);
    const auto found = partition.entries.find({owner, key});
    if (found == partition.entries.end()) {
        ++partition.stats.misses;
        return nullptr;
    }
    ++partition.stats.hits;
    found->second.unlink();
    partition.link_as_newest(&found->second);
    return found->second.block;
}

void BlockCache::insert(uint64_t owner, uint64_t key, const Block& block) {
    const uint64_t bytes = block->capacity() + kCacheEntryBytes;
    if (bytes > partition_bytes_max_) return;
    Partition& partition = partition_of(owner, key);
    const std::lock_guard lock(partition.mutex);
    const auto [added, is_new] = partition.entries.try_emplace({owner, key});
    if (!is_new) return;
    added->second.key = added->first;
    added->second.block = block;
    partition.link_as_newest(&added->second);
    partition.stats.bytes += bytes;
    while (partition.stats.bytes > partition_bytes_max_) {
        const Partition::Entry* oldest = partition.ends.newer;
        const Partition::Key oldest_key = oldest->key;
        oldest->unlink();
        partition.stats.bytes -= oldest->block->capacity() + kCacheEntryBytes;
        ++partition.stats.evictions;
        partition.entries.erase(oldest_key);
    }
}

BlockCache::Stats BlockCache::stats() const {
    Stats total;
    for (uint32_t i = 0; i < partition_count_; ++i) {
        const std::lock_guard lock(partitions_[i].mutex);
        const Stats& stats = partitions_[i].stats;
        total.bytes += stats.bytes;
        total.hits += stats.hits;
        total.misses += stats.misses;
        total.evictions += stats.evictions;
    }
    return total;
}

}  // namespace sandstore::search
