// The entry points, the table of query types, and the compound queries.
#include "search/query/parser.h"
#include "runtime/text/base64.h"
#include "search/base/json_size.h"

#include <algorithm>

namespace sandstore::search {

namespace queries {
namespace {

constexpr std::string_view kUnsupportedQueries =
    "common distance_feature field_masking_span geo_shape "
    "has_child has_parent intervals neural neural_sparse parent_id percolate "
    "rank_feature span_containing span_field_masking span_first span_multi span_near span_not "
    "span_or span_term span_within template xy_shape";

void add_clauses(QueryParser* parser, const Parameters& parameters, std::string_view name, Occur occur,
                 std::vector<Clause>* clauses) {
    const Json* value = parameters.find(name);
    if (value == nullptr) return;
    if (value->is_scalar()) {
        fail(400, "x_content_parse_exception", "[", parameters.query(), "] ", name,
             " doesn't support values of type: ", value->token_name());
    }
    if (value->is_object()) clauses->push_back({parser->parse(*value), occur});
    for (const Json& item : value->items()) {
        if (clauses->size() == kClausesMax && parser->builder.has_mapping()) fail_too_many_clauses();
        clauses->push_back({parser->parse(item), occur});
    }
}

QueryPtr parse_bool(QueryParser* parser, const Json& body) {
    const Parameters parameters("bool", body,
                                "must must_not mustNot should filter minimum_should_match adjust_pure_negative");
    QueryBuilder& builder = parser->builder;
    std::vector<Clause> clauses;
    add_clauses(parser, parameters, "must", Occur::kMust, &clauses);
    add_clauses(parser, parameters, "must_not", Occur::kMustNot, &clauses);
    add_clauses(parser, parameters, "mustNot", Occur::kMustNot, &clauses);
    add_clauses(parser, parameters, "should", Occur::kShould, &clauses);
    add_clauses(parser, parameters, "filter", Occur::kFilter, &clauses);
    const std::string minimum = parameters.text("minimum_should_match");
    const bool adjusts = parameters.flag("adjust_pure_negative", true);
    if (clauses.empty()) return parser->finish(builder.all(), parameters);
    const QueryPtr query =
        adjusts ? builder.boolean_or_complement(std::move(clauses)) : builder.boolean(std::move(clauses));
    return parser->finish(builder.with_minimum_should_match(query, minimum), parameters);
}

QueryPtr parse_constant_score(QueryParser* parser, const Json& body) {
    const Parameters parameters("constant_score", body, "filter");
    const Json* filter = parameters.find("filter");
    if (filter == nullptr) parsing_error("[constant_score] requires a 'filter' element");
    if (!filter->is_object()) parsing_error("unexpected token [", filter->token_name(), "]");
    return parser->finish(parser->builder.compound(Query::Kind::kConstant, {{parser->parse(*filter), Occur::kFilter}}),
                          parameters);
}

QueryPtr parse_boosting(QueryParser* parser, const Json& body) {
    const Parameters parameters("boosting", body, "positive negative negative_boost");
    std::vector<Clause> clauses;
    for (const std::string_view name : {"positive", "negative"}) {
        const Json* part = parameters.find(name);
        if (part == nullptr) parsing_error("[boosting] query requires '", name, "' query to be set'");
        clauses.push_back({parser->parse(*part), clauses.empty() ? Occur::kMust : Occur::kMustNot});
    }
    const float factor = parameters.number("negative_boost", -1);
    if (factor < 0) parsing_error("[boosting] query requires 'negative_boost' to be set to be a positive value'");
    return parser->finish(parser->builder.compound(Query::Kind::kBoosting, std::move(clauses), factor), parameters);
}

QueryPtr parse_dis_max(QueryParser* parser, const Json& body) {
    const Parameters parameters("dis_max", body, "queries tie_breaker");
    std::vector<Clause> clauses;
    add_clauses(parser, parameters, "queries", Occur::kShould, &clauses);
    if (clauses.empty()) parsing_error("[dis_max] requires 'queries' field with at least one clause");
    const float tie_breaker = parameters.number("tie_breaker", 0);
    return parser->finish(parser->builder.compound(Query::Kind::kDisMax, std::move(clauses), tie_breaker), parameters);
}

QueryPtr parse_match_all(QueryParser* parser, const Json& body) {
    return parser->finish(parser->builder.all(), Parameters("match_all", body, ""));
}

QueryPtr parse_match_none(QueryParser* parser, const Json& body) {
    return parser->finish(parser->builder.none("User requested \"match_none\" query."),
                          Parameters("match_none", body, ""));
}

std::string decode_wrapped_query(std::string_view text) {
    std::optional<std::string> bytes = base64_decode_lenient(text);
    if (!bytes) parsing_error("[wrapper] query is not valid Base64");
    return std::move(*bytes);
}

QueryPtr parse_wrapper(QueryParser* parser, const Json& body) {
    const Parameters parameters("wrapper", body, "query");
    const Json* encoded = parameters.scalar("query");
    if (encoded == nullptr) parsing_error("wrapper query has no [query] specified");
    const Json wrapped = Json::parse(decode_wrapped_query(encoded->text()));
    parser->builder.budget()->reserve(json_size(wrapped).memory_bytes(), "the query");
    return parser->finish(parser->parse(wrapped), parameters);
}

struct QueryType {
    std::string_view name;
    QueryPtr (*parse)(QueryParser* parser, const Json& body);
};

constexpr QueryType kQueryTypes[] = {
    {"bool", parse_bool},
    {"boosting", parse_boosting},
    {"constant_score", parse_constant_score},
    {"dis_max", parse_dis_max},
    {"exists", parse_exists},
    {"function_score", parse_function_score},
    {"fuzzy", parse_fuzzy},
    {"geo_bounding_box", parse_geo_bounding_box},
    {"geo_distance", parse_geo_distance},
    {"geo_polygon", parse_geo_polygon},
    {"ids", parse_ids},
    {"knn", parse_knn},
    {"match", parse_match},
    {"match_all", parse_match_all},
    {"match_bool_prefix", parse_match_bool_prefix},
    {"match_none", parse_match_none},
    {"match_phrase", parse_match_phrase},
    {"match_phrase_prefix", parse_match_phrase_prefix},
    {"more_like_this", parse_more_like_this},
    {"multi_match", parse_multi_match},
    {"nested", parse_nested},
    {"prefix", parse_prefix},
    {"query_string", parse_query_string},
    {"range", parse_range},
    {"regexp", parse_regexp},
    {"script", parse_script},
    {"script_score", parse_script_score},
    {"simple_query_string", parse_simple_query_string},
    {"term", parse_term},
    {"terms", parse_terms},
    {"terms_set", parse_terms_set},
    {"wildcard", parse_wildcard},
    {"wrapper", parse_wrapper},
};

}  // namespace

QueryPtr QueryParser::parse(const Json& json) {
    if (!json.is_object()) parsing_error("[_na] query malformed, must start with start_object");
    if (json.members().empty()) illegal_argument("query malformed, empty clause found");
    const auto& [name, body] = json.members()[0];
    if (!body.is_object()) parsing_error("[", name, "] query malformed, no start_object after query name");
    for (const QueryType& type : kQueryTypes) {
        if (type.name != name) continue;
        if (++depth_ > kQueryDepthMax) fail_too_deep();
        QueryPtr query = type.parse(this, body);
        --depth_;
        if (json.members().size() > 1) {
            parsing_error("[", name, "] malformed query, expected [END_OBJECT] but found [FIELD_NAME]");
        }
        return query;
    }
    if (name == "hybrid")
        illegal_argument("hybrid query must be a top level query and cannot be wrapped into other queries");
    if (has_word(kUnsupportedQueries, name)) unsupported("the [", name, "] query");
    parsing_error("unknown query [", name, "]");
}

QueryPtr QueryParser::parse_root(const Json& json) {
    QueryPtr query = parse(json);
    if (named_.empty()) return query;
    auto root = std::make_shared<Query>(*query);
    root->named = std::move(named_);
    return root;
}

QueryPtr QueryParser::finish(QueryPtr query, const Parameters& parameters) {
    const float boost = parameters.number("boost", 1);
    if (boost < 0) {
        illegal_argument("negative [boost] are not allowed in [", parameters.query(),
                         "], use a value between 0 and 1 to deboost");
    }
    query = builder.boosted(query, boost);
    const Json* name = parameters.scalar("_name");
    if (name != nullptr && builder.has_mapping()) {
        if (named_.size() == 2 * kClausesMax) fail_too_many_clauses();
        named_.push_back({name->text(), query});
    }
    return query;
}

uint32_t parse_flags(const Parameters& parameters, std::span<const FlagName> names) {
    const std::string text = parameters.lowercase("flags", "");
    if (const std::optional<int64_t> number = parse_int64(text)) return static_cast<uint32_t>(*number);
    uint32_t flags = text.empty() ? UINT32_MAX : 0;
    for (const std::string& word : split_list(text, '|')) {
        if (word == "none") continue;
        auto flag = names.begin();
        while (flag != names.end() && flag->name != word) ++flag;
        if (flag == names.end() && word != "all")
            illegal_argument("Unknown ", parameters.query(), " flag [", word, "]");
        flags |= word == "all" ? UINT32_MAX : flag->bits;
    }
    return flags;
}

}  // namespace queries

void check_query_syntax(const Json& json) {
    Budget budget;
    QueryContext context;
    context.budget = &budget;
    queries::QueryParser(context).parse(json);
}

QueryPtr parse_query(const Json& json, const QueryContext& context) {
    queries::QueryParser parser(context);
    try {
        return parser.parse_root(json);
    } catch (const Error& error) {
        if (error.status != 400) throw;
        check_query_syntax(json);
        // OpenSearch reports a date that it cannot parse as the root cause.
        if (error.type == "query_shard_exception" || error.type == "parse_exception") throw;
        Error wrapped = parser.builder.shard_error("failed to create query: " + error.reason);
        wrapped.caused_by(error);
        throw Error(std::move(wrapped));
    }
}

}  // namespace sandstore::search
