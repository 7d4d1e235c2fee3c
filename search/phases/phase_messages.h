// What a coordinating node and a ShardSearcher send each other. Views point into the bytes that were decoded, and
// decode() throws 500 for bytes that encode() did not produce.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "search/phases/sort.h"

namespace sandstore::search {

inline constexpr std::string_view kContextMissing = "search_context_missing_exception";
inline constexpr size_t kSearchTokenBytes = 16;
inline constexpr float kNoScore = std::numeric_limits<float>::quiet_NaN();

// The last hit that a scroll has returned from one shard. The shard reads its sort values again.
struct ScrollPosition {
    uint32_t document = 0;
    float score = 0;
};

struct PhaseRequest {
    enum class Kind : uint8_t {
        kStatistics,  // -> Statistics.
        kQuery,       // -> QueryReply.
        kScroll,      // -> QueryReply, with the hits after `position`.
        kFetch,       // -> The hits [first, end) of the query `token`, each as a string; at least one of them.
        kContinue,    // -> The reply to `token` from byte `first` on.
        kAdvance,     // Stores `position` in the scroll.
        kOpen,        // Opens a point in time or, if it is open, stores its id (`text`).
        kList,        // -> The owner's points in time, as a JSON array.
        kRelease,     // Of the context or, if that is empty, all in the scope. -> The number released, as JSON.
        kExplain,     // Of the document with the id `text`. -> The response of _explain, as JSON.
        kValidate,    // -> The description of the query.
        kExpand,      // The groups of a collapsed page are strings in `text`. -> search_groups() (collapse.h).
    };
    enum class Scope : uint8_t { kNone, kScroll, kPointInTime };

    std::string encode() const;
    static PhaseRequest decode(std::string_view bytes);

    Kind kind = Kind::kQuery;
    Scope scope = Scope::kNone;  // A kQuery opens the scroll `context`, or searches the point in time `context`.
    std::string_view token;      // Random, and the same in all rounds of one search.
    std::string_view context;    // Random, and the same for all shards.
    std::string_view owner;      // Only this user can reach the contexts that the request creates.
    int64_t keep_alive_ms = 0;   // 0: unchanged.
    int64_t now_ms = 0;
    uint64_t shard = 0;  // Its number in the index.

    std::string_view body;          // Of the search.
    std::string_view alias_filter;  // A query. Empty: none.
    float boost = 1;
    std::string_view statistics;  // Of all shards. Empty: use the shard's own.
    uint64_t buckets_max = 0;
    bool is_only_shard = false;  // The shard skips `from` hits itself, and fetches the others at once.

    std::optional<ScrollPosition> position;
    bool prefers_stored_position = false;  // That of the last kAdvance, if there was one, replaces `position`.
    uint64_t first = 0;
    uint64_t end = 0;
    std::string_view text;
};

// Every reply ends with a byte that says whether a kContinue must follow. This removes the byte and returns it.
bool take_continuation_flag(std::string* reply);

// The result of the query phase on one shard, and also that of one bucket of a top_hits aggregation.
struct QueryReply {
    std::string encode() const;
    static QueryReply decode(std::string_view bytes);

    uint64_t total = 0;  // Exact unless it is above track_total_hits.
    float max_score = kNoScore;
    bool timed_out = false;
    std::optional<bool> terminated_early;
    bool has_context = false;  // The shard keeps the hits until a kFetch reaches its `end`.
    bool has_explanations = false;
    uint64_t page_size = 0;
    std::optional<ScrollPosition> position;  // Of a kScroll: the one that the hits follow.
    std::string_view directions;             // For compare_hits().
    std::string_view hits;                   // Hit::encode() of each, in order.
    std::vector<std::string_view> fetched;   // The JSON of the first so many hits.
    std::string_view aggregations;
    std::string_view groups;  // With `collapse`: the group of each hit, as a string.
    std::string_view suggestions;
};

std::string encode_hits(std::span<const Hit> hits);

}  // namespace sandstore::search
