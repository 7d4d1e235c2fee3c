// Highlighting: finds the query's matches in a hit by analyzing its source again, and cuts out the best passages.
#pragma once

#include <cstddef>
#include <memory>

#include "search/base/budget.h"
#include "search/base/json.h"

namespace sandstore::search {

struct Query;
struct QueryContext;

// For one thread. The query, and the mapping of the context, must outlive it.
class Highlighter {
 public:
    static constexpr size_t kAnalyzedSizeDefault = 1'000'000;  // index.highlight.max_analyzed_offset

    // Checks the syntax of a request's `highlight` without a mapping. Throws 400.
    static void validate(const Json& request);

    // `request` is the request's `highlight`; `context` is the one that `query` was parsed with. Throws 400.
    Highlighter(const Json& request, const Query& query, const QueryContext& context,
                size_t analyzed_size_max = kAnalyzedSizeDefault);
    ~Highlighter();

    // The hit's `highlight`, or null if it has no fragments. `source` is the whole, unfiltered source. The
    // fragments' memory stays reserved in `budget`. Throws 400 if a field is longer than `analyzed_size_max`.
    Json highlight(const Json& source, Budget* budget) const;

 private:
    struct Plan;
    std::unique_ptr<const Plan> plan_;
};

}  // namespace sandstore::search
