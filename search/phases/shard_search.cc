#include "search/phases/shard_search.h"

#include "search/base/error.h"
#include "search/mapping/mapping.h"
#include "search/phases/inner_hits.h"

namespace sandstore::search {
namespace {

void check_search_limits(const SearchRequest& request, bool is_scroll, const IndexSettings& settings) {
    const int64_t window = request.hits.from + request.hits.size;
    if (window > settings.max_result_window && is_scroll) {
        illegal_argument("Batch size is too large, size must be less than or equal to: [", settings.max_result_window,
                         "] but was [", window,
                         "]. Scroll batch sizes cost as much memory as result windows so they are controlled by the "
                         "[index.max_result_window] index level setting.");
    }
    if (window > settings.max_result_window) {
        illegal_argument("Result window is too large, from + size must be less than or equal to: [",
                         settings.max_result_window, "] but was [", window,
                         "]. See the scroll api for a more efficient way to request large data sets. This limit can be "
                         "set by changing the [index.max_result_window] index level setting.");
    }
    if (request.slice && request.slice->max > settings.max_slices_per_scroll) {
        illegal_argument("The number of slices [", request.slice->max, "] is too large. It must be less than [",
                         settings.max_slices_per_scroll,
                         "]. This limit can be set by changing the [index.max_slices_per_scroll] index level setting.");
    }
    check_fetch_limits(request.hits, settings);
}

Json boosted_query(const Json& query, float boost) {
    Json boosted;
    boosted["bool"]["must"] = query.is_null() ? Json::object({{"match_all", Json::object()}}) : query;
    boosted["bool"]["boost"] = boost;
    return boosted;
}

}  // namespace

void check_fetch_limits(const HitOptions& options, const IndexSettings& settings) {
    if (static_cast<int64_t>(options.docvalue_fields.size()) <= settings.max_docvalue_fields_search) return;
    illegal_argument(
        "Trying to retrieve too many docvalue_fields. Must be less than or equal to: [",
        settings.max_docvalue_fields_search, "] but was [", options.docvalue_fields.size(),
        "]. This limit can be set by changing the [index.max_docvalue_fields_search] index level setting.");
}

ShardSearch::ShardSearch(const PhaseRequest& message, IndexPointer index, Budget* budget)
    : definition(std::move(index)),
      request(SearchRequest::parse(Json::parse(message.body))),
      now_ms(message.now_ms),
      shard(message.shard),
      is_scroll(message.scope == PhaseRequest::Scope::kScroll) {
    check_search_limits(request, is_scroll, definition->settings());
    const QueryContext context = query_context(budget);
    user_query = request.query.is_null() ? match_all_query() : parse_query(request.query, context);
    query = message.boost == 1 ? user_query : parse_query(boosted_query(request.query, message.boost), context);
    if (!message.alias_filter.empty()) {
        alias_filter = Json::parse(message.alias_filter);
        query = filtered_query(query, parse_query(alias_filter, context));
    }
    if (request.hybrid) {
        const QueryPtr filter = alias_filter.is_null() ? nullptr : parse_query(alias_filter, context);
        for (const Json& json : std::exchange(request.hybrid->queries, {})) {
            const QueryPtr part = parse_query(json, context);
            hybrid_parts.push_back(filter ? filtered_query(part, filter) : part);
        }
    }
    if (!request.post_filter.is_null()) post_filter = parse_query(request.post_filter, context);
    check_inner_hits(*user_query, definition->settings());
    if (post_filter) check_inner_hits(*post_filter, definition->settings());
    if (!message.statistics.empty()) {
        ByteReader in(message.statistics);
        global_statistics = Statistics::decode(&in);
    }
    const bool has_equal_scores = request.query.is_null() || request.query.find("match_all") != nullptr;
    sort = SortPlan(request.hits.sort, context, has_equal_scores);
    if (!request.search_after.is_null()) search_after = sort.position_after(request.search_after, now_ms);
    // The parsed queries replace these trees, which may be large and would live as long as a scroll.
    request.query = Json();
    request.post_filter = Json();
}

QueryContext ShardSearch::query_context(Budget* budget) const {
    const IndexSettings& settings = definition->settings();
    QueryContext context;
    context.mapping = definition->mapping().get();
    context.budget = budget;
    context.index_name = definition->name;
    context.index_uuid = definition->uuid;
    for (const Alias& alias : definition->aliases) context.aliases.push_back(alias.name);
    context.now_ms = now_ms;
    context.shard = shard;
    context.default_fields = settings.default_fields;
    context.is_lenient = settings.query_string_lenient;
    context.terms_max = settings.max_terms_count;
    context.regexp_length_max = settings.max_regex_length;
    return context;
}

}  // namespace sandstore::search
