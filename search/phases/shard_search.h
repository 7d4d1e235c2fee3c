// One search, prepared against one index's definition. It is immutable, so later fetches and scroll pages share it.
#pragma once

#include <optional>

#include "search/index/index_definition.h"
#include "search/phases/phase_messages.h"
#include "search/phases/search_request.h"
#include "search/phases/sort_plan.h"
#include "search/query/query.h"

namespace sandstore::search {

struct ShardSearch {
    // Throws 400 if the search does not fit the mapping or exceeds a limit of the index.
    ShardSearch(const PhaseRequest& message, IndexPointer index, Budget* budget);

    QueryContext query_context(Budget* budget) const;
    const Statistics* statistics() const { return global_statistics ? &*global_statistics : nullptr; }

    IndexPointer definition;
    SearchRequest request;
    int64_t now_ms = 0;
    uint64_t shard = 0;
    bool is_scroll = false;
    Json alias_filter;
    QueryPtr user_query;                 // As the request has it.
    QueryPtr query;                      // With the index's boost and the alias filter.
    QueryPtr post_filter;                // Null: none.
    std::vector<QueryPtr> hybrid_parts;  // Each with the alias filter.
    std::optional<Statistics> global_statistics;
    SortPlan sort;
    std::optional<Hit> search_after;
};

// Throws 400 if the options exceed a limit of the index that applies to a search and to top_hits alike.
void check_fetch_limits(const HitOptions& options, const IndexSettings& settings);

}  // namespace sandstore::search
