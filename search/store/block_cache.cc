#include "search/store/block_cache.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "runtime/thread_mutex.h"
#include "search/store/hash.h"

namespace sandstore::search {

namespace {

constexpr uint64_t kCachePartitionsMax = 16;
constexpr uint64_t kCachePartitionBytesMin = uint64_t{4} << 20;
constexpr uint64_t kCacheEntryBytes = 192;  // Slots of the table, and the object's control block.
constexpr uint8_t kCacheUsesMax = 3;
// The hand jumps through the table. Walking it in order would leave the part ahead of the hand crowded.
constexpr size_t kCacheHandStride = 0x9E37'79B1;

}  // namespace

// A hash table with linear probing, at most half full.
struct BlockCache::Partition {
    struct Slot {
        uint64_t owner = 0;
        uint64_t key = 0;
        Object object;  // Null: the slot is free.
        uint32_t bytes = 0;
        uint8_t uses = 0;  // A hit raises it, and the hand lowers it. The hand evicts an entry at 0.
    };

    size_t home_of(uint64_t owner, uint64_t key) const REQUIRES(mutex) {
        return store_hash_mix(owner, key) & (slots.size() - 1);
    }

    // The entry's slot, or the free one where it belongs.
    Slot& slot_of(uint64_t owner, uint64_t key) REQUIRES(mutex) {
        for (size_t at = home_of(owner, key);; at = (at + 1) & (slots.size() - 1)) {
            Slot& slot = slots[at];
            if (slot.object == nullptr || (slot.key == key && slot.owner == owner)) return slot;
        }
    }

    void grow() REQUIRES(mutex) {
        for (Slot& slot : std::exchange(slots, std::vector<Slot>(2 * slots.size()))) {
            if (slot.object != nullptr) slot_of(slot.owner, slot.key) = std::move(slot);
        }
    }

    // There must be an entry.
    void evict() REQUIRES(mutex) {
        const size_t mask = slots.size() - 1;
        do {
            hand = (hand + kCacheHandStride) & mask;
        } while (slots[hand].object == nullptr || slots[hand].uses-- > 0);
        stats.bytes -= slots[hand].bytes;
        ++stats.evictions;
        --size;
        // Later entries of the run move into the gap, unless that would put them before their home.
        size_t gap = hand;
        for (size_t at = (gap + 1) & mask; slots[at].object != nullptr; at = (at + 1) & mask) {
            if (((at - home_of(slots[at].owner, slots[at].key)) & mask) < ((at - gap) & mask)) continue;
            slots[gap] = std::move(slots[at]);
            gap = at;
        }
        slots[gap] = {};
    }

    ThreadMutex mutex;
    std::vector<Slot> slots GUARDED_BY(mutex) = std::vector<Slot>(16);  // A power of two.
    size_t size GUARDED_BY(mutex) = 0;
    size_t hand GUARDED_BY(mutex) = 0;
    Stats stats GUARDED_BY(mutex);
};

BlockCache::BlockCache(uint64_t bytes_max)
    : partition_count_(std::clamp<uint64_t>(bytes_max / kCachePartitionBytesMin, 1, kCachePartitionsMax)),
      bytes_max_(bytes_max),
      partition_bytes_max_(bytes_max / partition_count_),
      partitions_(std::make_unique<Partition[]>(partition_count_)) {}

BlockCache::~BlockCache() = default;

BlockCache::Partition& BlockCache::partition_of(uint64_t owner, uint64_t key) const {
    return partitions_[(store_hash_mix(key, owner) & UINT32_MAX) * partition_count_ >> 32];
}

BlockCache::Object BlockCache::find_object(uint64_t owner, uint64_t key) {
    Partition& partition = partition_of(owner, key);
    const MutexLock lock(partition.mutex);
    Partition::Slot& slot = partition.slot_of(owner, key);
    if (slot.object == nullptr) {
        ++partition.stats.misses;
        return nullptr;
    }
    ++partition.stats.hits;
    if (slot.uses < kCacheUsesMax) ++slot.uses;
    return slot.object;
}

void BlockCache::insert_object(uint64_t owner, uint64_t key, Object object, uint64_t bytes) {
    bytes += kCacheEntryBytes;
    const uint64_t limit = partition_bytes_max_;
    if (bytes > std::min<uint64_t>(limit, UINT32_MAX)) return;
    Partition& partition = partition_of(owner, key);
    const MutexLock lock(partition.mutex);
    if (partition.slot_of(owner, key).object != nullptr) return;
    while (partition.stats.bytes + bytes > limit) partition.evict();
    if (2 * ++partition.size > partition.slots.size()) partition.grow();
    partition.slot_of(owner, key) = {owner, key, std::move(object), static_cast<uint32_t>(bytes), 0};
    partition.stats.bytes += bytes;
}

void BlockCache::set_limit(uint64_t bytes) {
    const uint64_t limit = std::min(bytes, bytes_max_) / partition_count_;
    if (partition_bytes_max_.exchange(limit) <= limit) return;
    for (uint32_t i = 0; i < partition_count_; ++i) {
        const MutexLock lock(partitions_[i].mutex);
        while (partitions_[i].stats.bytes > limit) partitions_[i].evict();
    }
}

BlockCache::Stats BlockCache::stats() const {
    Stats total;
    for (uint32_t i = 0; i < partition_count_; ++i) {
        const MutexLock lock(partitions_[i].mutex);
        const Stats stats = partitions_[i].stats;
        total.bytes += stats.bytes;
        total.hits += stats.hits;
        total.misses += stats.misses;
        total.evictions += stats.evictions;
    }
    return total;
}

}  // namespace sandstore::search
