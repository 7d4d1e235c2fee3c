// Runs one search, or one page of a scroll, over several shards. It does no I/O:
//
//     Coordinator coordinator(...);
//     for (std::vector<size_t> round; !(round = coordinator.next_round()).empty();) {
//         for (size_t shard : round)  // In any order, also concurrently.
//             send coordinator.request(shard) to coordinator.address(shard), then call on_reply() or on_failure()
//     }
//     std::string response = coordinator.finish(took_ms);
//
// The rounds are: term statistics (only for dfs_query_then_fetch), the query, fetches until every selected hit has
// arrived, and the inner hits of `collapse`. A single shard fetches in its query round. For one thread at a time.
#pragma once

#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include "search/base/budget.h"
#include "search/phases/hit_merger.h"
#include "search/phases/search_request.h"
#include "search/phases/shard_failures.h"
#include "search/query/query.h"

namespace sandstore::search {

struct SearchTarget {
    ShardAddress address;
    std::string alias_filter = {};  // A query. Empty: none.
    float boost = 1;
};

struct SearchOptions {
    std::string token;  // kSearchTokenBytes random bytes.
    std::string owner;  // The user.
    int64_t now_ms = 0;
    int64_t scroll_ms = 0;  // How long the scroll stays open after this page. 0: there is none, or it ends.
    bool uses_global_statistics = false;
    bool uses_fixed_statistics = false;  // See search/query/fixed_statistics.h.
    bool allows_partial_results = true;
    bool has_plain_total = false;  // rest_total_hits_as_int
    bool has_typed_keys = false;
    bool is_count = false;  // The response is that of _count.
    size_t buckets_max = kBucketsMaxDefault;
    uint64_t memory_bytes_max = uint64_t{256} << 20;  // For the shards' replies and for merging them.
};

// A search that has passed every check that needs no mapping.
struct CheckedSearch {
    // `body` is an object or null. Throws 400.
    CheckedSearch(Json body, const SearchOptions& options);

    std::string text;       // For the shards.
    SearchRequest request;  // Without its queries, which may be large and which only the shards need.
    std::optional<SearchId> point_in_time;
    std::vector<TermsLookup> lookups;  // The caller must substitute them, and check the search again.
};

class Coordinator {
 public:
    // `targets` are ordered by shard_precedes(). With a point in time, they have the addresses in its id.
    Coordinator(CheckedSearch search, std::vector<SearchTarget> targets, SearchOptions options);
    // The next page of a scroll.
    Coordinator(const SearchId& scroll, SearchOptions options);
    Coordinator(const Coordinator&) = delete;

    // Digests the replies so far, and returns the shards to call next, as positions in the targets. Empty: call
    // finish(). It throws nothing, and does all the work that grows with the replies.
    std::vector<size_t> next_round();
    bool is_next_round_light() const;  // It takes only microseconds.

    const ShardAddress& address(size_t shard) const { return shards_[shard].target.address; }
    std::string request(size_t shard) const;  // For ShardSearcher::handle().
    void on_reply(size_t shard, const std::string& node, std::string reply);
    void on_failure(size_t shard, const std::string& node, Error error);
    void abort(const Error& error);  // The search fails with `error`, after rounds that release its contexts.

    // Returns the response's body. Throws the Error that the search has failed with. Call it once.
    std::string finish(uint64_t took_ms);

 private:
    enum class Phase : uint8_t { kStart, kStatistics, kQuery, kFetch, kExpand, kClose, kDone };

    struct Shard {
        SearchTarget target;
        std::optional<ScrollPosition> position = {};
        std::optional<Error> error = {};
        bool has_scroll = false;
        bool has_hits = false;   // It keeps them for a fetch.
        bool continues = false;  // `incoming` is incomplete.
        std::string incoming = {};
        QueryReply reply = {};
        size_t first = 0;  // The ranks of its selected hits.
        size_t end = 0;
        std::vector<std::string_view> fetched = {};  // From `first` on.
    };

    std::vector<size_t> advance();
    std::vector<size_t> start();
    std::vector<size_t> after_statistics();
    std::vector<size_t> after_query();
    std::vector<size_t> after_fetch();
    std::vector<size_t> after_expand();
    std::vector<size_t> restart();
    std::vector<size_t> close();
    std::vector<size_t> shards_where(bool (*is_wanted)(const Shard&)) const;
    bool is_hybrid() const { return search_ && search_->request.hybrid; }
    std::string_view keep_reply(Shard* shard);
    std::vector<const QueryReply*> replies() const;
    std::vector<ShardFailure> failures() const;
    void check_failures(std::string_view phase) const;

    // In coordinator_response.cc.
    void render();
    void render_hits();
    std::string next_scroll_id() const;

    SearchOptions options_;
    std::optional<CheckedSearch> search_;  // Empty for the later pages of a scroll.
    PhaseRequest::Scope scope_ = PhaseRequest::Scope::kNone;
    std::string context_;
    bool uses_stored_positions_ = false;
    std::vector<Shard> shards_;
    std::vector<std::string> required_nodes_;  // Of the targets as they were given, while a restart is possible.

    Phase phase_ = Phase::kStart;
    Budget budget_;
    uint64_t received_bytes_ = 0;
    std::list<std::string> buffers_;  // What the shards' views point into.
    std::string statistics_;
    std::vector<MergedHit> page_;
    std::string groups_;                   // Of the page, for a kExpand.
    std::vector<std::string> inner_hits_;  // The JSON for each hit of the page, or none.
    std::optional<Error> failure_;
    std::string head_;  // The response up to `took`,
    std::string tail_;  // and after it.
};

}  // namespace sandstore::search
