// What one replica keeps between requests: scrolls, points in time, hits that await their fetch, and long replies.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/thread_mutex.h"
#include "search/phases/context_memory.h"
#include "search/phases/phase_messages.h"
#include "search/phases/shard_searcher.h"

namespace sandstore::search {

struct ShardSearch;

// Immutable once it is stored.
struct SearchContext {
    enum class Kind : char { kScroll = 's', kPointInTime = 'p', kHits = 'h', kReply = 'r' };

    std::string owner;
    int64_t created_ms = 0;
    size_t bytes = 0;                           // An estimate of its memory, without the reader.
    std::shared_ptr<const ShardReader> reader;  // Of all but kReply.
    std::shared_ptr<const ShardSearch> search;  // Of kScroll and kHits.
    std::vector<Hit> hits;                      // Of kHits.
    uint64_t total = 0;                         // Of kScroll, as is the next: from the first page.
    float max_score = kNoScore;
    std::optional<ScrollPosition> position;  // Of kScroll: from the last kAdvance.
    std::string alias_filter;                // Of kPointInTime.
    std::string text;                        // The id of a kPointInTime, or a kReply.
};

// Thread-safe. A context that has expired, or that belongs to another owner, is treated as missing.
class SearchContexts {
 public:
    using Kind = SearchContext::Kind;
    using Pointer = std::shared_ptr<const SearchContext>;

    explicit SearchContexts(const SearcherLimits& limits) : limits_(limits) {}

    // Replaces the owner's context with this token; a `keep_alive_ms` of 0 keeps that one's lifetime. Throws 429 at a
    // limit.
    void put(Kind kind, std::string_view token, SearchContext context, int64_t keep_alive_ms, int64_t wall_ms);
    // Restarts the context's lifetime, which a non-zero `keep_alive_ms` replaces. Returns null if it is missing.
    Pointer find(Kind kind, std::string_view token, std::string_view owner, int64_t keep_alive_ms, int64_t wall_ms);
    // An empty token stands for all the owner's contexts of this kind. Returns their number.
    size_t remove(Kind kind, std::string_view token, std::string_view owner);
    Json list_points_in_time(std::string_view owner, int64_t wall_ms) const;

    void expire(int64_t wall_ms);
    bool empty() const;

 private:
    struct Entry {
        Pointer context;
        int64_t keep_alive_ms = 0;
        int64_t expires_ms = 0;
        std::unique_ptr<ContextMemory> memory;
    };
    using Entries = std::map<std::string, Entry>;  // By kind, owner and token.

    // Moves the context to `removed`, so that its reader is destroyed outside the lock.
    Entries::iterator erase(Entries::iterator entry, std::vector<Pointer>* removed) REQUIRES(mutex_);
    void check_limits(Kind kind, size_t bytes) const REQUIRES(mutex_);

    const SearcherLimits limits_;
    mutable ThreadMutex mutex_;
    Entries entries_ GUARDED_BY(mutex_);
    size_t bytes_ GUARDED_BY(mutex_) = 0;
    size_t scrolls_ GUARDED_BY(mutex_) = 0;
    size_t points_in_time_ GUARDED_BY(mutex_) = 0;
};

}  // namespace sandstore::search
