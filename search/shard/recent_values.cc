#include "search/shard/recent_values.h"

#include <algorithm>

#include "runtime/text.h"
#include "search/base/values.h"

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

void RecentValues::summarize_before(int64_t wall_ms, WatermarkOf watermark_of) {
    const uint64_t end_order = next_order_;
    while (!by_age_.empty() && by_age_.begin()->first < end_order) {
        const Entries::iterator oldest = by_age_.begin()->second;
        int64_t newest_ms = oldest->second.wall_ms;
        if (newest_ms >= wall_ms) break;
        std::optional<Watermark> mark = watermark_of(oldest->first, oldest->second.value);
        const std::string key(mark ? mark->key : "");
        erase(oldest);
        if (!mark) continue;
        if (const auto earlier = entries_.find(key); earlier != entries_.end()) {
            mark->number = std::max(mark->number, parse_int64(earlier->second.value).value_or(0));
            newest_ms = std::max(newest_ms, earlier->second.wall_ms);
        }
        put(key, str_cat(mark->number), newest_ms);
    }
}

bool RecentValues::is_at_or_below(const Watermark& mark, int64_t since_ms) const {
    const std::string* highest = find(mark.key, since_ms);
    return highest != nullptr && mark.number <= parse_int64(*highest).value_or(0);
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
