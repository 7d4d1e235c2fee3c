// The write buffer's one hash table. It holds several sets of byte strings, such as each field's terms, in one arena,
// and numbers the keys of each set in the order of their arrival.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "search/store/large_vector.h"

namespace sandstore::search {

class InternedKeys {
 public:
    explicit InternedKeys(uint64_t seed) : seed_(seed) {}

    uint32_t new_set();  // Sets are numbered from 0.

    // Returns the key's number in the set. That of a new key is the set's earlier size.
    uint32_t add(uint32_t set, std::string_view key);
    // As add() for up to kBatchKeys keys. It is faster, because their cache misses overlap.
    static constexpr size_t kBatchKeys = 32;
    void add_batch(uint32_t set, std::span<const std::string_view> keys, uint32_t* numbers);
    std::optional<uint32_t> find(uint32_t set, std::string_view key) const;

    std::string_view key(uint32_t set, uint32_t number) const { return key_at(sets_[set][number]); }  // Until add().
    std::vector<uint32_t> sorted(uint32_t set) const;  // The set's numbers, in the order of their keys.

    uint64_t memory_bytes() const;

 private:
    // A record in the arena has these words, and then the key.
    enum Word : uint32_t { kSet, kLength, kNumber, kHeaderWords };
    struct Slot {
        uint32_t hash = 0;
        uint32_t record = UINT32_MAX;  // An index into the arena. UINT32_MAX: the slot is free.
    };

    std::string_view key_at(uint32_t record) const {
        return {reinterpret_cast<const char*>(arena_.data() + record + kHeaderWords), arena_[record + kLength]};
    }
    uint32_t hash_of(uint32_t set, std::string_view key) const;
    size_t probe(uint32_t set, std::string_view key, uint32_t hash) const;
    uint32_t insert(uint32_t set, std::string_view key, uint32_t hash, Slot& slot);
    void grow();

    uint64_t seed_;
    LargeVector<Slot> slots_ = LargeVector<Slot>(256);  // A power of two, at most half full.
    size_t size_ = 0;
    LargeVector<uint32_t> arena_;
    std::vector<std::vector<uint32_t>> sets_;  // Each key's record.
};

}  // namespace sandstore::search
