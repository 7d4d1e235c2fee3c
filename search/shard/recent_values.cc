#include "search/shard/recent_values.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kRecentEntryOverheadBytes = 200;

}  // namespace

void RecentValues::put(std::string_view key, std::string_view value, int64_t wall_ms) {
    erase(key);
    const auto entry = entries_.emplace(key, Entry{std::string(value), wall_ms, next_order_}).first;
    by_age_.emplace(next_order_++, entry);
    bytes_ += key.size() + value.size() + kRecentEntryOverheadBytes;
    while (bytes_ > kBytesUsual && entries_.size() > 1) {
        const Entries::iterator oldest = by_age_.begin()->second;
        if (bytes_ <= kBytesMax && wall_ms - oldest->second.wall_ms <= kAgeMinMs) break;
        erase(oldest);
    }
}

void RecentValues::erase(std::string_view key) {
    if (const auto entry = entries_.find(key); entry != entries_.end()) erase(entry);
}

void RecentValues::erase(Entries::iterator entry) {
    bytes_ -= entry->first.size() + entry->second.value.size() + kRecentEntryOverheadBytes;
    by_age_.erase(entry->second.order);
    entries_.erase(entry);
}

const std::string* RecentValues::find(std::string_view key, int64_t since_ms) const {
    const auto entry = entries_.find(key);
    return entry == entries_.end() || entry->second.wall_ms < since_ms ? nullptr : &entry->second.value;
}

void RecentValues::forget_before(int64_t wall_ms) {
    while (!by_age_.empty() && by_age_.begin()->second->second.wall_ms < wall_ms) erase(by_age_.begin()->second);
}

void RecentValues::write(ByteWriter* out) const {
    out->varint(by_age_.size());
    for (const auto& [order, entry] : by_age_) {
        out->string(entry->first);
        out->string(entry->second.value);
        out->signed_varint(entry->second.wall_ms);
    }
}

void RecentValues::read(ByteReader* in) {
    for (size_t left = in->count(); left > 0; --left) {
        const std::string_view key = in->string();
        const std::string_view value = in->string();
        put(key, value, in->signed_varint());
    }
}

}  // namespace sandstore::search
