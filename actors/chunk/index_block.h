// IndexBlock: some consecutive entries of a ChunkIndex, bit-packed without loss (frame-of-reference encoding). Each
// field is stored as its distance from the block's lowest value, in as many bits as the largest distance needs. Chunks
// with neighbouring ids were allocated and written at about the same time, so an entry takes 8 to 15 bytes.
// Rows have one size within a block, which allows a binary search. A plain object; it is never stored or sent.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "actors/chunk/chunk_key.h"

namespace sandstore {

// What a node knows of one chunk on one of its disks.
struct IndexEntry {
    ChunkKey key;
    uint64_t allocated_at_us = 0;
    uint32_t length = 0;
    uint32_t volume : 24 = 0;  // ChunkIndex::kOwnFile: a file of its own, as there were before there were volumes.
    uint32_t disk : 8 = 0;     // Of the node's disks (disk_set.h): each has an index of its own.
    uint32_t offset_8 = 0;     // Where its record begins in the volume, in units of 8 bytes.
    bool damaged = false;      // Some of its blocks are, at least.
    bool time_known = true;    // Of a file of its own, only when its header has been read.

    uint64_t offset() const { return uint64_t{offset_8} * 8; }
    // The same as long as the chunk's bytes are to be found at the same place.
    uint64_t place() const { return uint64_t{disk} << 56 | uint64_t{volume} << 32 | offset_8; }
    bool operator==(const IndexEntry&) const = default;
};

// What the node's allocator (jemalloc) takes for a request: it has four sizes for each power of two.
constexpr size_t allocation_bytes(size_t requested) {
    const size_t step = std::max<size_t>(16, std::bit_floor(requested) / 4);
    return (requested + step - 1) / step * step;
}

class IndexBlock {
 public:
    explicit IndexBlock(std::span<const IndexEntry> entries);  // Sorted by key, and at least one.

    size_t size() const { return size_; }
    ChunkKey key_at(size_t position) const;
    IndexEntry at(size_t position) const;
    void append_to(std::vector<IndexEntry>* entries, size_t from = 0) const;
    size_t lower_bound(ChunkKey key) const;  // The position of the first key that is not lower; size() if none.
    bool may_have_volume(uint32_t volume) const { return fits(kVolume, volume); }

    // The caller keeps the keys sorted. An entry that needs more bits makes all rows wider.
    void insert(size_t position, const IndexEntry& entry);
    void replace(size_t position, const IndexEntry& entry);
    void erase(size_t position);

    size_t heap_bytes() const { return heap_bytes_for(size_, row_bytes_); }
    static size_t heap_bytes_max(size_t entries) { return heap_bytes_for(entries, kRowBytesMax); }

 private:
    enum Field : uint8_t { kTerm, kNumber, kTime, kLength, kVolume, kOffset, kFlags, kFields };
    using Row = std::array<uint64_t, kFields>;

    static constexpr size_t kRowBytesMax = (3 * 64 + 32 + 24 + 32 + 10 + 7) / 8;
    static constexpr size_t kPaddingBytes = 9;  // A field is accessed as a word and one more byte.

    static size_t heap_bytes_for(size_t entries, size_t row_bytes) {
        return allocation_bytes(entries * row_bytes + kPaddingBytes);
    }
    static Row row_of(const IndexEntry& entry);
    bool fits(size_t field, uint64_t value) const;
    bool fits(const Row& row) const;
    uint64_t read(size_t position, Field field) const;
    void write(size_t position, const Row& row);
    void resize(size_t entries);

    Row lowest_{};
    std::unique_ptr<uint8_t[]> rows_;  // heap_bytes() long.
    std::array<uint8_t, kFields> bits_{};
    uint8_t row_bytes_ = 0;
    std::array<uint16_t, kFields> first_bit_{};  // Within a row.
    uint16_t size_ = 0;
};

}  // namespace sandstore
