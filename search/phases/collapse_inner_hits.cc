// Parses `collapse`, and searches the groups of a page for its `inner_hits`.
#include "search/base/error.h"
#include "search/highlight/highlighter.h"
#include "search/phases/collapse.h"
#include "search/phases/hit_fetcher.h"
#include "search/phases/hit_merger.h"
#include "search/phases/query_phase.h"

namespace sandstore::search {
namespace {

constexpr size_t kCollapseInnerHitsMax = 100;
constexpr uint64_t kGroupSearchWork = 1024;  // In the units of Budget::work().

SearchRequest::Collapse::InnerHits parse_group_search(const Json& json) {
    Json body = json;
    body.erase("collapse");
    const InnerHitsOptions options = InnerHitsOptions::parse(body);
    if (!options.name) illegal_argument("[inner_hits] of [collapse] needs a [name]");
    if (!options.hits.highlight.is_null()) Highlighter::validate(options.hits.highlight);
    if (const Json* second = json.find("collapse")) {
        if (second->members().size() != 1 || !second->get("field").is_string()) {
            fail(400, "x_content_parse_exception", "Invalid token in the inner collapse: it takes only [field]");
        }
        body.add("collapse", *second);
    }
    body.erase("name");
    body.erase("ignore_unmapped");
    body["size"] = options.hits.size;
    return {*options.name, options.hits.from, options.hits.size, std::move(body)};
}

Json query_of_group(const std::string& field, const Json& value) {
    Json query;
    if (value.is_null()) {
        query["bool"]["must_not"]["exists"]["field"] = field;
    } else {
        query["term"][field] = value;
    }
    return query;
}

std::string search_one_group(const ShardSearch& search, const ShardReader& reader, const ShardContext& context) {
    context.budget->work(kGroupSearchWork);
    const QueryResult result = run_query_phase(search, reader, {}, context);
    const std::vector<std::string> fetched =
        HitFetcher(search, search.request.hits, search.sort, reader, context.budget).fetch(result.hits, SIZE_MAX);
    const std::string hits = encode_hits(result.hits);
    const std::string groups = search.request.collapse ? encode_groups(search, reader, result.hits) : "";
    QueryReply reply;
    reply.total = result.total;
    reply.max_score = result.max_score;
    reply.directions = search.sort.directions();
    reply.hits = hits;
    reply.groups = groups;
    reply.fetched.assign(fetched.begin(), fetched.end());
    return reply.encode();
}

}  // namespace

SearchRequest::Collapse parse_collapse(const Json& json) {
    SearchRequest::Collapse collapse;
    for (const auto& [key, value] : json.members()) {
        if (key == "field") {
            collapse.field = value.as_string(key);
        } else if (key == "max_concurrent_group_searches") {
            if (value.as_int32(key) <= 0) fail(400, "x_content_parse_exception", "[", key, "] must be positive");
        } else if (key != "inner_hits") {
            fail(400, "x_content_parse_exception", "[collapse] unknown field [", key, "]");
        } else if (value.items().size() > kCollapseInnerHitsMax) {
            illegal_argument("[collapse] has [", value.items().size(), "] inner_hits; the limit is [",
                             kCollapseInnerHitsMax, "]");
        } else {
            if (!value.is_array()) collapse.inner_hits.push_back(parse_group_search(value));
            for (const Json& item : value.items()) collapse.inner_hits.push_back(parse_group_search(item));
        }
    }
    if (collapse.field.empty()) illegal_argument("[collapse] needs a [field]");
    for (const auto& inner : collapse.inner_hits) {
        for (const auto* other = collapse.inner_hits.data(); other != &inner; ++other) {
            if (other->name != inner.name) continue;
            illegal_argument("[inner_hits] already contains an entry for key [", inner.name, "]");
        }
    }
    return collapse;
}

std::string search_groups(const PhaseRequest& request, const ShardReader& reader, const ShardContext& context) {
    const Json outer = Json::parse(request.body);
    const SearchRequest::Collapse collapse = parse_collapse(outer.get("collapse"));
    std::string answer;
    for (const SearchRequest::Collapse::InnerHits& inner : collapse.inner_hits) {
        Json body = inner.body;
        body["query"]["bool"]["filter"]["match_all"] = Json::object();  // Without a query, inner hits score 0.
        if (const Json* query = outer.find("query")) body["query"] = *query;
        if (const Json* filter = outer.find("post_filter")) body["post_filter"] = *filter;
        const std::string text = body.dump();
        PhaseRequest message = request;
        message.body = text;
        ShardSearch search(message, context.definition, context.budget);
        const QueryContext query_context = search.query_context(context.budget);
        const QueryPtr query = search.query;
        for (ByteReader groups(request.text); !groups.at_end();) {
            const Json filter = query_of_group(collapse.field, Json::parse(groups.string()));
            search.query = filtered_query(query, parse_query(filter, query_context));
            ByteWriter(&answer).string(search_one_group(search, reader, context));
        }
    }
    return answer;
}

std::vector<std::string> merge_inner_hits(const SearchRequest::Collapse& collapse, size_t group_count,
                                          std::span<const std::string_view> answers, bool has_plain_total) {
    std::vector<ByteReader> readers(answers.begin(), answers.end());
    std::vector<QueryReply> replies(answers.size());
    std::vector<const QueryReply*> pointers;
    pointers.reserve(replies.size());
    for (const QueryReply& reply : replies) pointers.push_back(&reply);
    std::vector<std::string> merged(group_count);
    for (const SearchRequest::Collapse::InnerHits& inner : collapse.inner_hits) {
        for (std::string& text : merged) {
            for (size_t i = 0; i < replies.size(); ++i) replies[i] = QueryReply::decode(readers[i].string());
            Json hits = summarize_hits(pointers, SearchRequest::kCountDefault, has_plain_total);
            for (const MergedHit& hit : merge_hits(pointers, inner.from, inner.size)) {
                if (hit.rank >= replies[hit.shard].fetched.size()) corrupt("an inner hit was not fetched");
                hits["hits"].push(Json::raw(std::string(replies[hit.shard].fetched[hit.rank])));
            }
            text += text.empty() ? '{' : ',';
            append_json_string(&text, inner.name);
            text += ":{\"hits\":";
            hits.append_to(&text);
            text += '}';
        }
    }
    for (std::string& text : merged) text += '}';
    return merged;
}

}  // namespace sandstore::search
