#include "search/aggregations/tables.h"

#include <cstring>

namespace sandstore::search::aggs {

uint64_t hash_text(std::string_view text) {
    uint64_t hash = hash_number(text.size() + 1);
    for (size_t at = 0; at < text.size(); at += sizeof(uint64_t)) {
        uint64_t word = 0;
        std::memcpy(&word, text.data() + at, std::min(sizeof(word), text.size() - at));
        hash = hash_number(hash ^ word);
    }
    return hash;
}

uint32_t KeyTable::add(size_t slot, const Entry& entry) {
    const auto number = static_cast<uint32_t>(entries_.size());
    reserve_charged(&entries_, entries_.size() + 1, budget_);
    entries_.push_back(entry);
    slots_[slot] = number;
    if (2 * entries_.size() > slots_.size()) {
        budget_->reserve(slots_.size() * sizeof(uint32_t), kMemoryPurpose);
        slots_.assign(2 * slots_.size(), kNoBucket);
        --shift_;
        for (uint32_t at = 0; at <= number; ++at) slots_[slot_of(entries_[at].owner, entries_[at].key)] = at;
    }
    return number;
}

std::vector<uint32_t> KeyTable::numbers_of(uint32_t owner) {
    if (next_of_owner_.empty()) {
        grow_charged(&next_of_owner_, entries_.size(), budget_);
        for (size_t at = entries_.size(); at-- > 0;) {
            grow_charged(&first_of_owner_, size_t{entries_[at].owner} + 1, budget_);
            next_of_owner_[at] = std::exchange(first_of_owner_[entries_[at].owner], at + 1);
        }
    }
    std::vector<uint32_t> numbers;
    if (owner >= first_of_owner_.size()) return numbers;
    for (uint32_t at = first_of_owner_[owner]; at != 0; at = next_of_owner_[at - 1]) numbers.push_back(at - 1);
    budget_->work(numbers.size());
    return numbers;
}

uint32_t StringTable::find_or_add(std::string_view text) {
    const auto hash = static_cast<int64_t>(hash_text(text));
    for (uint32_t collisions = 0;; ++collisions) {
        budget_->work(1);
        const uint32_t number = hashes_.find_or_add(collisions, hash);
        if (number + 1 == starts_.size()) {
            reserve_charged(&bytes_, bytes_.size() + text.size(), budget_);
            reserve_charged(&starts_, starts_.size() + 1, budget_);
            starts_.push_back(bytes_.append(text).size());
        }
        if ((*this)[number] == text) return number;
    }
}

}  // namespace sandstore::search::aggs
