// What a node knows of each chunk on one of its disks, in the order of the chunks' ids. A drive may hold hundreds of
// millions, so the entries are packed in sorted blocks (index_block.h), and are returned by value. A plain object.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "actors/chunk/chunk_digests.h"
#include "actors/chunk/chunk_key.h"
#include "actors/chunk/index_block.h"

namespace sandstore {

class ChunkIndex {
 public:
    static constexpr size_t kBlockEntries = 256;
    static constexpr uint64_t kPlannedBytesPerChunk = 20;  // For sizing. Usual contents take less.

    using Entry = IndexEntry;
    static constexpr uint32_t kOwnFile = 0;

    std::optional<Entry> find(ChunkKey key) const;
    std::optional<Entry> first_after(ChunkKey key) const;  // Nothing at the end; {0, 0} is before all.
    // Some of those behind the key, in order, at most kBlockEntries; nothing at the end. For who looks at all of them.
    std::vector<Entry> some_after(ChunkKey key) const;
    std::vector<ChunkKey> keys_in_volume(uint32_t volume) const;
    void put(const Entry& entry);  // In place of another one with this key.
    void erase(ChunkKey key);
    void set_damaged(ChunkKey key, bool damaged);  // The key must be there: checked; so for this one:
    void set_time(ChunkKey key, uint64_t allocated_at_us);
    void clear();

    size_t size() const { return size_; }
    uint64_t intact() const { return intact_; }              // Entries that are not damaged,
    uint64_t intact_bytes() const { return intact_bytes_; }  // and the bytes of their chunks.
    uint64_t damaged() const { return size_ - intact_; }
    size_t memory_bytes() const;   // All that it has allocated, as the allocator counts it. Takes constant time.
    size_t put_bytes_max() const;  // The next put() adds no more than this to memory_bytes().
    // The digest of each bucket that is not empty (chunk_digests.h).
    const std::map<ChunkKey, uint64_t>& digests(DigestLevel level = DigestLevel::kFine) const {
        return level == DigestLevel::kFine ? digests_ : coarse_digests_;
    }
    uint64_t version() const { return version_; }  // Rises whenever an entry is put, erased or marked.

 private:
    // No block is empty. Each is filed under a key that is not above its first entry's, and above all earlier entries.
    using Blocks = std::map<ChunkKey, IndexBlock>;

    struct Cursor {
        Blocks::const_iterator block;
        size_t position = 0;
    };

    Cursor cursor_after(ChunkKey key) const;  // The block is end() if no entry follows.
    std::optional<Entry> store(const Entry& entry);
    void insert_into_full(Blocks::iterator block, size_t position, const Entry& entry);
    void add_block(ChunkKey key, IndexBlock block);
    void remove_block(Blocks::iterator block);
    bool join_with_next(Blocks::iterator block);
    void count(const Entry& entry, int sign);

    Blocks blocks_;
    size_t heap_bytes_ = 0;  // Of all blocks.
    size_t size_ = 0;
    uint64_t intact_ = 0;
    uint64_t intact_bytes_ = 0;
    std::map<ChunkKey, uint64_t> digests_;
    std::map<ChunkKey, uint64_t> coarse_digests_;
    uint64_t version_ = 0;
};

}  // namespace sandstore
