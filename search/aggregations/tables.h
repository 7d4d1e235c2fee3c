// Hash functions and tables that number the buckets of an aggregation. All of them charge a Budget for their memory.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "search/base/budget.h"

namespace sandstore::search::aggs {

inline constexpr std::string_view kMemoryPurpose = "aggregations";
inline constexpr uint32_t kNoBucket = UINT32_MAX;

// Makes room for `size` elements, in steps that double.
template <typename Container>
void reserve_charged(Container* container, size_t size, Budget* budget) {
    if (size <= container->capacity()) return;
    const size_t capacity = std::max(size, 2 * container->capacity());
    budget->reserve((capacity - container->capacity()) * sizeof((*container)[0]), kMemoryPurpose);
    container->reserve(capacity);
}

// Adds default elements until there are at least `size`.
template <typename Element>
void grow_charged(std::vector<Element>* elements, size_t size, Budget* budget) {
    if (size <= elements->size()) return;
    reserve_charged(elements, size, budget);
    elements->resize(size);
}

// Different numbers have different hashes. Shards must agree on these functions, and the first decides the partitions
// of numeric terms as in OpenSearch (David Stafford's variant 9 of the MurmurHash3 finalizer).
constexpr uint64_t hash_number(uint64_t value) {
    value = (value ^ value >> 32) * 0x4CD6'944C'5CC2'0B6D;
    value = (value ^ value >> 29) * 0xFC12'C5B1'9D32'59E9;
    return value ^ value >> 32;
}
uint64_t hash_text(std::string_view text);

// Numbers the pairs of an owner (a bucket of the parent aggregation) and a key from 0, in order of appearance.
class KeyTable {
 public:
    struct Entry {
        int64_t key;
        uint32_t owner;
    };

    explicit KeyTable(Budget* budget) : budget_(budget), slots_(size_t{1} << (64 - shift_), kNoBucket) {}

    size_t size() const { return entries_.size(); }
    const Entry& operator[](uint32_t number) const { return entries_[number]; }

    uint32_t find(uint32_t owner, int64_t key) const { return slots_[slot_of(owner, key)]; }  // Or kNoBucket.
    uint32_t find_or_add(uint32_t owner, int64_t key) {
        const size_t slot = slot_of(owner, key);
        return slots_[slot] != kNoBucket ? slots_[slot] : add(slot, {key, owner});
    }

    // The numbers with this owner, rising. Nothing may be added after the first call.
    std::vector<uint32_t> numbers_of(uint32_t owner);

 private:
    size_t slot_of(uint32_t owner, int64_t key) const {
        size_t slot = hash_number(static_cast<uint64_t>(key) + owner * 0x9E37'79B9'7F4A'7C15) >> shift_;
        while (slots_[slot] != kNoBucket &&
               (entries_[slots_[slot]].key != key || entries_[slots_[slot]].owner != owner)) {
            slot = (slot + 1) & (slots_.size() - 1);
        }
        return slot;
    }
    uint32_t add(size_t slot, const Entry& entry);

    Budget* budget_;
    int shift_ = 58;
    std::vector<uint32_t> slots_;  // Open addressing, at most half full.
    std::vector<Entry> entries_;
    std::vector<uint32_t> first_of_owner_;  // With next_of_owner_, a linked list for each owner. Numbers plus one.
    std::vector<uint32_t> next_of_owner_;
};

// Numbers distinct strings from 0, in order of appearance.
class StringTable {
 public:
    explicit StringTable(Budget* budget) : budget_(budget), hashes_(budget) {}

    size_t size() const { return starts_.size() - 1; }
    uint32_t find_or_add(std::string_view text);
    std::string_view operator[](size_t number) const {
        return std::string_view(bytes_).substr(starts_[number], starts_[number + 1] - starts_[number]);
    }

 private:
    Budget* budget_;
    KeyTable hashes_;  // The owner tells strings with the same hash apart.
    std::string bytes_;
    std::vector<size_t> starts_ = {0};
};

}  // namespace sandstore::search::aggs
