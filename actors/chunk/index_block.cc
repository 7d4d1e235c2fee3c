#include "actors/chunk/index_block.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "runtime/check.h"

namespace sandstore {

static_assert(std::endian::native == std::endian::little, "fields overlap in the words that hold them");

namespace {

constexpr uint64_t kDamagedFlag = 1;
constexpr uint64_t kTimeUnknownFlag = 2;
constexpr uint64_t kDiskFlagShift = 2;

constexpr uint64_t lowest_bits(unsigned count) {
    return count == 64 ? UINT64_MAX : (uint64_t{1} << count) - 1;
}

}  // namespace

IndexBlock::IndexBlock(std::span<const IndexEntry> entries) {
    SANDSTORE_CHECK(!entries.empty() && entries.size() < UINT16_MAX, "entries=", entries.size());
    Row highest = lowest_ = row_of(entries.front());
    for (const IndexEntry& entry : entries) {
        const Row row = row_of(entry);
        for (size_t field = 0; field < kFields; field++) {
            lowest_[field] = std::min(lowest_[field], row[field]);
            highest[field] = std::max(highest[field], row[field]);
        }
    }
    size_t row_bits = 0;
    for (size_t field = 0; field < kFields; field++) {
        first_bit_[field] = static_cast<uint16_t>(row_bits);
        bits_[field] = static_cast<uint8_t>(std::bit_width(highest[field] - lowest_[field]));
        row_bits += bits_[field];
    }
    row_bytes_ = static_cast<uint8_t>((row_bits + 7) / 8);
    SANDSTORE_CHECK(row_bytes_ <= kRowBytesMax, "bits=", row_bits);
    size_ = static_cast<uint16_t>(entries.size());
    rows_ = std::make_unique<uint8_t[]>(heap_bytes());
    for (size_t position = 0; position < entries.size(); position++) write(position, row_of(entries[position]));
}

// --- Rows

IndexBlock::Row IndexBlock::row_of(const IndexEntry& entry) {
    const uint64_t flags = uint64_t{entry.disk} << kDiskFlagShift | (entry.damaged ? kDamagedFlag : 0) |
                           (entry.time_known ? 0 : kTimeUnknownFlag);
    return {entry.key.term, entry.key.number, entry.allocated_at_us, entry.length, entry.volume, entry.offset_8, flags};
}

bool IndexBlock::fits(size_t field, uint64_t value) const {
    return value >= lowest_[field] && value - lowest_[field] <= lowest_bits(bits_[field]);
}

bool IndexBlock::fits(const Row& row) const {
    for (size_t field = 0; field < kFields; field++) {
        if (!fits(field, row[field])) return false;
    }
    return true;
}

uint64_t IndexBlock::read(size_t position, Field field) const {
    const uint8_t* bytes = rows_.get() + position * row_bytes_ + first_bit_[field] / 8;
    const unsigned shift = first_bit_[field] % 8;
    uint64_t word = 0;
    std::memcpy(&word, bytes, sizeof(word));
    word >>= shift;
    if (shift + bits_[field] > 64) word |= uint64_t{bytes[sizeof(word)]} << (64 - shift);
    return lowest_[field] + (word & lowest_bits(bits_[field]));
}

void IndexBlock::write(size_t position, const Row& row) {
    std::array<uint64_t, kRowBytesMax / 8 + 1> words{};
    for (size_t field = 0; field < kFields; field++) {
        const uint64_t distance = row[field] - lowest_[field];
        const unsigned word = first_bit_[field] / 64;
        const unsigned shift = first_bit_[field] % 64;
        words[word] |= distance << shift;
        if (shift + bits_[field] > 64) words[word + 1] |= distance >> (64 - shift);
    }
    std::memcpy(rows_.get() + position * row_bytes_, words.data(), row_bytes_);
}

// The allocation always has the smallest size that holds the rows, so a block keeps no spare capacity.
void IndexBlock::resize(size_t entries) {
    if (const size_t bytes = heap_bytes_for(entries, row_bytes_); bytes != heap_bytes()) {
        auto rows = std::make_unique<uint8_t[]>(bytes);
        std::memcpy(rows.get(), rows_.get(), std::min<size_t>(entries, size_) * row_bytes_);
        rows_ = std::move(rows);
    }
    size_ = static_cast<uint16_t>(entries);
}

// --- Entries

ChunkKey IndexBlock::key_at(size_t position) const {
    return {read(position, kTerm), read(position, kNumber)};
}

IndexEntry IndexBlock::at(size_t position) const {
    const uint64_t flags = read(position, kFlags);
    IndexEntry entry;
    entry.key = key_at(position);
    entry.allocated_at_us = read(position, kTime);
    entry.length = static_cast<uint32_t>(read(position, kLength));
    entry.volume = static_cast<uint32_t>(read(position, kVolume));
    entry.disk = static_cast<uint8_t>(flags >> kDiskFlagShift);
    entry.offset_8 = static_cast<uint32_t>(read(position, kOffset));
    entry.damaged = (flags & kDamagedFlag) != 0;
    entry.time_known = (flags & kTimeUnknownFlag) == 0;
    return entry;
}

void IndexBlock::append_to(std::vector<IndexEntry>* entries, size_t from) const {
    entries->reserve(entries->size() + size_ - from + 1);  // The caller may insert one.
    for (size_t position = from; position < size_; position++) entries->push_back(at(position));
}

size_t IndexBlock::lower_bound(ChunkKey key) const {
    size_t low = 0;
    size_t high = size_;
    if (high > 0 && key_at(high - 1) < key) return high;  // New ids are mostly the highest.
    while (low < high) {
        const size_t middle = (low + high) / 2;
        if (key_at(middle) < key) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

void IndexBlock::insert(size_t position, const IndexEntry& entry) {
    const Row row = row_of(entry);
    if (!fits(row)) {
        std::vector<IndexEntry> entries;
        append_to(&entries);
        entries.insert(entries.begin() + static_cast<ptrdiff_t>(position), entry);
        *this = IndexBlock(entries);
        return;
    }
    const size_t behind = size_ - position;
    resize(size_ + 1U);
    uint8_t* gap = rows_.get() + position * row_bytes_;
    std::memmove(gap + row_bytes_, gap, behind * row_bytes_);
    write(position, row);
}

void IndexBlock::replace(size_t position, const IndexEntry& entry) {
    if (const Row row = row_of(entry); fits(row)) return write(position, row);
    std::vector<IndexEntry> entries;
    append_to(&entries);
    entries[position] = entry;
    *this = IndexBlock(entries);
}

void IndexBlock::erase(size_t position) {
    uint8_t* gap = rows_.get() + position * row_bytes_;
    std::memmove(gap, gap + row_bytes_, (size_ - position - 1) * row_bytes_);
    resize(size_ - 1U);
}

}  // namespace sandstore
