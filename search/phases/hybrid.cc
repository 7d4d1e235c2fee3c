#include "search/phases/hybrid.h"

#include <algorithm>
#include <map>

#include "search/base/error.h"
#include "search/base/values.h"

namespace sandstore::search {
namespace {

constexpr size_t kHybridPartsMax = 5;

}  // namespace

void extract_hybrid_query(SearchRequest* request) {
    const Json* body = request->query.members().size() == 1 ? request->query.find("hybrid") : nullptr;
    if (body == nullptr) return;
    request->hybrid = SearchRequest::Hybrid{};
    SearchRequest::Hybrid& hybrid = *request->hybrid;
    for (const auto& [key, value] : body->as_object("hybrid")) {
        if (key == "queries") {
            hybrid.queries = value.as_array(key);
        } else if (key == "pagination_depth") {
            hybrid.depth = value.as_int32(key);
            if (*hybrid.depth < 1) illegal_argument("pagination_depth should be greater than 0");
        } else {
            parsing_error("Field is not supported by [hybrid] query: [", key, "]");
        }
    }
    hybrid.width = hybrid.queries.size();
    if (hybrid.width == 0) parsing_error("[hybrid] requires 'queries' field with at least one clause");
    if (hybrid.width > kHybridPartsMax)
        parsing_error("Number of sub-queries exceeds maximum supported by [hybrid] query");
    Json any;
    any["bool"]["should"] = body->get("queries");
    request->query = std::move(any);
}

void validate_hybrid_search(const SearchRequest& request, bool is_scroll) {
    const std::pair<bool, std::string_view> options[] = {{is_scroll, "scroll"},
                                                         {!request.hits.sort.empty(), "sort"},
                                                         {!request.search_after.is_null(), "search_after"},
                                                         {request.collapse.has_value(), "collapse"},
                                                         {request.hits.shows_explanation, "explain"},
                                                         {request.min_score.has_value(), "min_score"},
                                                         {request.terminate_after > 0, "terminate_after"},
                                                         {!request.index_boosts.empty(), "indices_boost"}};
    for (const auto& [is_set, name] : options) {
        if (is_set) unsupported("[", name, "] with a [hybrid] query");
    }
    if (request.hits.size == 0) return;
    if (!request.fusion) {
        illegal_argument(
            "a [hybrid] query needs a search pipeline with a [normalization-processor]; name one in "
            "[search_pipeline] or in the setting [index.search.default_pipeline]");
    }
    if (request.hits.from > 0 && !request.hybrid->depth) {
        illegal_argument("pagination_depth param is missing in the search request");
    }
    const size_t weights = request.fusion->weights.size();
    if (weights > 0 && weights != request.hybrid->width) {
        illegal_argument("number of weights [", weights, "] must match number of sub-queries [", request.hybrid->width,
                         "] in hybrid query");
    }
}

QueryResult run_hybrid_phase(const ShardSearch& search, const ShardReader& reader, const QueryOptions& options,
                             const ShardContext& context) {
    const int64_t depth = search.request.hybrid->depth.value_or(search.request.hits.size);
    if (depth > search.definition->settings().max_result_window) {
        illegal_argument("pagination_depth should be less than or equal to index.max_result_window setting");
    }
    ShardSearch part = search;
    part.request.hits.from = part.request.hits.size = 0;
    QueryResult result = run_query_phase(part, reader, options, context);
    if (search.request.hits.size == 0) return result;
    part.request.hits.size = depth;
    part.request.aggregations.reset();
    part.request.track_total_hits = SearchRequest::kCountNone;
    const size_t width = search.hybrid_parts.size();
    std::map<uint32_t, std::vector<SortValue>> scores;
    for (size_t at = 0; at < width && !result.timed_out; ++at) {
        part.query = search.hybrid_parts[at];
        const QueryResult best = run_query_phase(part, reader, options, context);
        result.timed_out = best.timed_out;
        context.budget->reserve(best.hits.size() * (sizeof(Hit) + width * sizeof(SortValue)),
                                "the hits of a hybrid query");
        for (const Hit& hit : best.hits) {
            std::vector<SortValue>& values = scores[hit.document];
            values.resize(width, {SortValue::Type::kLast});
            values[at] = {SortValue::Type::kFloating, sortable_of(hit.score)};
        }
    }
    for (auto& [document, values] : scores) result.hits.push_back({document, 0, std::move(values)});
    return result;
}

std::vector<MergedHit> merge_hybrid_hits(const SearchRequest& request, std::span<const QueryReply* const> replies,
                                         float* max_score) {
    *max_score = kNoScore;
    const size_t width = request.hybrid->width;
    std::vector<MergedHit> hits;
    std::vector<float> scores;
    Hit hit;
    for (size_t shard = 0; shard < replies.size(); ++shard) {
        if (replies[shard] == nullptr) continue;
        ByteReader in(replies[shard]->hits);
        for (size_t rank = 0; !in.at_end(); ++rank) {
            hit.decode(&in);
            if (hit.values.size() != width) corrupt("a hit of a hybrid query has ", hit.values.size(), " scores");
            hits.push_back({shard, rank, {hit.document, 0}, {}});
            for (const SortValue& value : hit.values) {
                const bool is_match = value.type == SortValue::Type::kFloating;
                scores.push_back(is_match ? static_cast<float>(double_of_sortable(value.number)) : kNoScore);
            }
        }
    }
    if (hits.empty()) return hits;
    scores = request.fusion->fuse(std::move(scores), width);
    for (size_t at = 0; at < hits.size(); ++at) hits[at].position.score = scores[at];
    std::ranges::stable_sort(hits, std::greater<>(), [](const MergedHit& next) { return next.position.score; });
    *max_score = hits.front().position.score;
    if (request.hits.from > std::ssize(hits)) {
        illegal_argument("Reached end of search result, increase pagination_depth value to see more results");
    }
    hits.erase(hits.begin(), hits.begin() + request.hits.from);
    hits.resize(std::min<int64_t>(std::ssize(hits), request.hits.size));
    return hits;
}

void set_rendered_score(float score, size_t start, std::string* out) {
    // Only the index, the id and numbers come before it, and a quote inside a string is escaped.
    constexpr std::string_view kName = ",\"_score\":";
    const size_t name = out->find(kName, start);
    if (name == std::string::npos) corrupt("a fetched hit has no score");
    const size_t value = name + kName.size();
    out->replace(value, out->find_first_of(",}", value) - value, Json(score).dump());
}

}  // namespace sandstore::search
