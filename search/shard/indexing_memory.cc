#include "search/shard/indexing_memory.h"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

namespace sandstore::search {

IndexingMemory::Account::Account(IndexingMemory& memory, ShardStore& store) : memory_(memory), store_(store) {
    const MutexLock lock(memory_.accounts_mutex_);
    memory_.accounts_.push_back(this);
}

IndexingMemory::Account::~Account() {
    const MutexLock lock(memory_.accounts_mutex_);
    std::erase(memory_.accounts_, this);
    memory_.used_bytes_ -= bytes_;
    set_recent_bytes(0);
}

void IndexingMemory::Account::update() {
    const MutexLock lock(update_mutex_);
    const uint64_t bytes = store_.spillable_bytes();
    memory_.used_bytes_ += bytes - bytes_.exchange(bytes);
}

IndexingMemory& IndexingMemory::unlimited() {
    static IndexingMemory memory(UINT64_MAX / 4);
    return memory;
}

uint64_t IndexingMemory::recent_bytes_max() const {
    constexpr uint64_t kRecentBytesMin = uint64_t{4} << 20;
    return std::max(bytes_max_ / 2, kRecentBytesMin);
}

void IndexingMemory::make_room() {
    const uint64_t room_bytes = bytes_max_ - std::min(recent_bytes(), bytes_max_ / 2);
    if (used_bytes_ <= room_bytes) return;
    const MutexLock lock(accounts_mutex_);
    std::vector<std::pair<uint64_t, Account*>> by_size;
    by_size.reserve(accounts_.size());
    for (Account* account : accounts_) by_size.emplace_back(account->bytes_.load(), account);
    std::ranges::stable_sort(by_size, std::greater(), [](const auto& entry) { return entry.first; });
    std::string failure;
    for (const auto& [bytes, account] : by_size) {
        if (bytes == 0 || used_bytes_ <= room_bytes - room_bytes / 4) break;
        try {
            account->store_.spill();
        } catch (const Error& error) {
            failure = error.reason;  // It may be another shard's, so its type must not reach the caller.
        }
        account->update();
    }
    if (failure.empty() || used_bytes_ <= bytes_max_) return;
    fail(429, kIoFailure, "the memory for indexing is full, and segments cannot be written: ", failure);
}

}  // namespace sandstore::search
