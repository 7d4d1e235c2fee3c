#include "search/store/interned_keys.h"

#include <algorithm>
#include <cstring>

#include "search/store/hash.h"

namespace sandstore::search {

uint32_t InternedKeys::new_set() {
    sets_.emplace_back();
    return static_cast<uint32_t>(sets_.size() - 1);
}

inline uint32_t InternedKeys::hash_of(uint32_t set, std::string_view key) const {
    return static_cast<uint32_t>(store_hash(key, seed_ + set));
}

// Returns the key's slot, or the free slot where it belongs.
inline size_t InternedKeys::probe(uint32_t set, std::string_view key, uint32_t hash) const {
    const size_t mask = slots_.size() - 1;
    for (size_t index = hash & mask;; index = (index + 1) & mask) {
        const Slot slot = slots_[index];
        if (slot.record == UINT32_MAX) return index;
        if (slot.hash == hash && arena_[slot.record + kSet] == set && key_at(slot.record) == key) return index;
    }
}

uint32_t InternedKeys::add(uint32_t set, std::string_view key) {
    const uint32_t hash = hash_of(set, key);
    Slot& slot = slots_[probe(set, key, hash)];
    return slot.record == UINT32_MAX ? insert(set, key, hash, slot) : arena_[slot.record + kNumber];
}

void InternedKeys::add_batch(uint32_t set, std::span<const std::string_view> keys, uint32_t* numbers) {
    uint32_t hashes[kBatchKeys] = {};
    const size_t mask = slots_.size() - 1;
    for (size_t i = 0; i < keys.size(); ++i) {
        hashes[i] = hash_of(set, keys[i]);
        __builtin_prefetch(&slots_[hashes[i] & mask]);
    }
    for (size_t i = 0; i < keys.size(); ++i) {
        const uint32_t record = slots_[hashes[i] & mask].record;
        if (record != UINT32_MAX) __builtin_prefetch(&arena_[record]);
    }
    for (size_t i = 0; i < keys.size(); ++i) {
        Slot& slot = slots_[probe(set, keys[i], hashes[i])];
        numbers[i] = slot.record == UINT32_MAX ? insert(set, keys[i], hashes[i], slot) : arena_[slot.record + kNumber];
    }
}

uint32_t InternedKeys::insert(uint32_t set, std::string_view key, uint32_t hash, Slot& slot) {
    const auto record = static_cast<uint32_t>(arena_.size());
    const auto number = static_cast<uint32_t>(sets_[set].size());
    arena_.resize(arena_.size() + kHeaderWords + (key.size() + 3) / 4);
    arena_[record + kSet] = set;
    arena_[record + kLength] = static_cast<uint32_t>(key.size());
    arena_[record + kNumber] = number;
    key.copy(reinterpret_cast<char*>(arena_.data() + record + kHeaderWords), key.size());
    sets_[set].push_back(record);
    slot = {hash, record};
    if (++size_ * 2 > slots_.size()) grow();
    return number;
}

std::optional<uint32_t> InternedKeys::find(uint32_t set, std::string_view key) const {
    const Slot slot = slots_[probe(set, key, hash_of(set, key))];
    if (slot.record == UINT32_MAX) return std::nullopt;
    return arena_[slot.record + kNumber];
}

void InternedKeys::grow() {
    LargeVector<Slot> slots(slots_.size() * 2);
    const size_t mask = slots.size() - 1;
    for (const Slot slot : slots_) {
        if (slot.record == UINT32_MAX) continue;
        size_t index = slot.hash & mask;
        while (slots[index].record != UINT32_MAX) index = (index + 1) & mask;
        slots[index] = slot;
    }
    slots_ = std::move(slots);
}

std::vector<uint32_t> InternedKeys::sorted(uint32_t set) const {
    struct Item {
        uint64_t prefix;  // The first eight bytes decide most comparisons without a visit to the arena.
        uint32_t record;
        uint32_t number;
    };
    LargeVector<Item> items;
    items.reserve(sets_[set].size());
    for (const uint32_t record : sets_[set]) {
        uint64_t prefix = 0;
        key_at(record).copy(reinterpret_cast<char*>(&prefix), sizeof(prefix));
        items.push_back({__builtin_bswap64(prefix), record, static_cast<uint32_t>(items.size())});
    }
    std::sort(items.begin(), items.end(), [this](const Item& left, const Item& right) {
        return left.prefix != right.prefix ? left.prefix < right.prefix : key_at(left.record) < key_at(right.record);
    });
    std::vector<uint32_t> numbers;
    numbers.reserve(items.size());
    for (const Item& item : items) numbers.push_back(item.number);
    return numbers;
}

uint64_t InternedKeys::memory_bytes() const {
    return slots_.size() * sizeof(Slot) + (arena_.capacity() + size_) * sizeof(uint32_t);
}

}  // namespace sandstore::search
