#include "search/phases/search_contexts.h"

#include "search/base/error.h"

namespace sandstore::search {
namespace {

constexpr size_t kContextOverheadBytes = 4096;  // Also bounds the number of contexts.

std::string context_key(SearchContext::Kind kind, std::string_view owner, std::string_view token) {
    std::string key(1, static_cast<char>(kind));
    ByteWriter out(&key);
    out.string(owner);
    out.raw(token);
    return key;
}

}  // namespace

void SearchContexts::check_limits(Kind kind, size_t bytes) const {
    if (kind == Kind::kScroll && scrolls_ >= limits_.scrolls_max) {
        fail(429, "rejected_execution_exception",
             "Trying to create too many scroll contexts. Must be less than or equal to: [", limits_.scrolls_max,
             "]. Clear the scrolls that are no longer needed.");
    }
    if (kind == Kind::kPointInTime && points_in_time_ >= limits_.points_in_time_max) {
        fail(429, "rejected_execution_exception",
             "Trying to create too many Point In Time contexts. Must be less than or equal to: [",
             limits_.points_in_time_max, "]. Delete the points in time that are no longer needed.");
    }
    if (bytes_ + bytes > limits_.context_bytes_max) {
        fail(429, "circuit_breaking_exception", "Data too large, the search contexts of this shard would use [",
             bytes_ + bytes, "] bytes, which is larger than the limit of [", limits_.context_bytes_max, "]");
    }
}

void SearchContexts::put(Kind kind, std::string_view token, SearchContext context, int64_t keep_alive_ms,
                         int64_t wall_ms) {
    std::string key = context_key(kind, context.owner, token);
    Entry entry{std::make_shared<const SearchContext>(std::move(context)), keep_alive_ms, 0, nullptr};
    const size_t bytes = entry.context->bytes + kContextOverheadBytes;
    std::vector<Pointer> removed;
    const MutexLock lock(mutex_);
    const auto old = entries_.find(key);
    // Hits and replies belong to a search in progress, which open scrolls must not stop.
    const bool lasts = kind == Kind::kScroll || kind == Kind::kPointInTime;
    entry.memory =
        std::make_unique<ContextMemory>(lasts ? MemoryUse::kSearchContexts : MemoryUse::kSearchWork, bytes,
                                        lasts ? entry.context->reader.get() : nullptr, old != entries_.end());
    if (old != entries_.end()) {
        if (keep_alive_ms == 0) entry.keep_alive_ms = old->second.keep_alive_ms;
        erase(old, &removed);
    }
    check_limits(kind, bytes);
    entry.expires_ms = wall_ms + entry.keep_alive_ms;
    entries_.emplace(std::move(key), std::move(entry));
    bytes_ += bytes;
    scrolls_ += kind == Kind::kScroll ? 1 : 0;
    points_in_time_ += kind == Kind::kPointInTime ? 1 : 0;
}

SearchContexts::Pointer SearchContexts::find(Kind kind, std::string_view token, std::string_view owner,
                                             int64_t keep_alive_ms, int64_t wall_ms) {
    const std::string key = context_key(kind, owner, token);
    const MutexLock lock(mutex_);
    const auto found = entries_.find(key);
    if (found == entries_.end() || found->second.expires_ms < wall_ms) return nullptr;
    Entry& entry = found->second;
    if (keep_alive_ms > 0) entry.keep_alive_ms = keep_alive_ms;
    entry.expires_ms = wall_ms + entry.keep_alive_ms;
    return entry.context;
}

SearchContexts::Entries::iterator SearchContexts::erase(Entries::iterator entry, std::vector<Pointer>* removed) {
    const auto kind = static_cast<Kind>(entry->first[0]);
    bytes_ -= entry->second.context->bytes + kContextOverheadBytes;
    scrolls_ -= kind == Kind::kScroll ? 1 : 0;
    points_in_time_ -= kind == Kind::kPointInTime ? 1 : 0;
    removed->push_back(std::move(entry->second.context));
    return entries_.erase(entry);
}

size_t SearchContexts::remove(Kind kind, std::string_view token, std::string_view owner) {
    const std::string key = context_key(kind, owner, token);
    std::vector<Pointer> removed;
    const MutexLock lock(mutex_);
    auto entry = entries_.lower_bound(key);
    while (entry != entries_.end() && (token.empty() ? entry->first.starts_with(key) : entry->first == key)) {
        entry = erase(entry, &removed);
    }
    return removed.size();
}

Json SearchContexts::list_points_in_time(std::string_view owner, int64_t wall_ms) const {
    const std::string prefix = context_key(Kind::kPointInTime, owner, "");
    Json list = Json::array();
    const MutexLock lock(mutex_);
    for (auto at = entries_.lower_bound(prefix); at != entries_.end() && at->first.starts_with(prefix); ++at) {
        const Entry& entry = at->second;
        if (entry.expires_ms < wall_ms || entry.context->text.empty()) continue;
        Json& item = list.push(Json::object());
        item.add("pit_id", entry.context->text);
        item.add("creation_time", entry.context->created_ms);
        item.add("keep_alive", entry.keep_alive_ms);
    }
    return list;
}

void SearchContexts::expire(int64_t wall_ms) {
    std::vector<Pointer> removed;
    const MutexLock lock(mutex_);
    for (auto entry = entries_.begin(); entry != entries_.end();) {
        entry = entry->second.expires_ms < wall_ms ? erase(entry, &removed) : std::next(entry);
    }
}

bool SearchContexts::empty() const {
    const MutexLock lock(mutex_);
    return entries_.empty();
}

}  // namespace sandstore::search
