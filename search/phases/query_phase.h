// The query phase on one shard: counts the matches, selects the first hits and runs the aggregations.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "search/phases/shard_search.h"
#include "search/phases/shard_searcher.h"

namespace sandstore::search {

struct QueryOptions {
    bool is_later_page = false;              // Of a scroll: it neither counts nor aggregates.
    std::optional<ScrollPosition> position;  // Of a later page.
    bool is_only_shard = false;
    size_t buckets_max = kBucketsMaxDefault;
};

struct QueryResult {
    uint64_t total = 0;  // Exact unless it is above track_total_hits.
    float max_score = kNoScore;
    bool timed_out = false;
    bool terminated_early = false;
    std::vector<Hit> hits;  // The first `from` + `size`, in order.
    std::string aggregations;
};

// Uses the budget and the clock of `context`, but not its reader. Throws Error.
QueryResult run_query_phase(const ShardSearch& search, const ShardReader& reader, const QueryOptions& options,
                            const ShardContext& context);

}  // namespace sandstore::search
