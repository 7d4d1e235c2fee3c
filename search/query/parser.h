// Parses the query DSL. With a builder that has no mapping, it only checks the syntax.
#pragma once

#include <span>
#include <vector>

#include "search/query/builder.h"
#include "search/query/parameters.h"

namespace sandstore::search::queries {

class QueryParser {
 public:
    explicit QueryParser(const QueryContext& context) : builder(context) {}

    QueryPtr parse_root(const Json& json);
    QueryPtr parse(const Json& json);
    // Applies the parameters `boost` and `_name`.
    QueryPtr finish(QueryPtr query, const Parameters& parameters);

    QueryBuilder builder;

 private:
    uint32_t depth_ = 0;
    std::vector<NamedQuery> named_;
};

// Each of these gets the object that follows the query's name.

// term_level_parsers.cc
QueryPtr parse_term(QueryParser* parser, const Json& body);
QueryPtr parse_terms(QueryParser* parser, const Json& body);
QueryPtr parse_range(QueryParser* parser, const Json& body);
QueryPtr parse_exists(QueryParser* parser, const Json& body);
QueryPtr parse_ids(QueryParser* parser, const Json& body);
QueryPtr parse_prefix(QueryParser* parser, const Json& body);
QueryPtr parse_wildcard(QueryParser* parser, const Json& body);
QueryPtr parse_regexp(QueryParser* parser, const Json& body);
QueryPtr parse_fuzzy(QueryParser* parser, const Json& body);

uint32_t parse_regexp_flags(const Parameters& parameters);  // `flags` or `flags_value`.

QueryPtr parse_function_score(QueryParser* parser, const Json& body);  // function_score.cc

QueryPtr parse_more_like_this(QueryParser* parser, const Json& body);  // more_like_this.cc

// full_text_parsers.cc
QueryPtr parse_match(QueryParser* parser, const Json& body);
QueryPtr parse_match_phrase(QueryParser* parser, const Json& body);
QueryPtr parse_match_phrase_prefix(QueryParser* parser, const Json& body);
QueryPtr parse_match_bool_prefix(QueryParser* parser, const Json& body);
QueryPtr parse_multi_match(QueryParser* parser, const Json& body);
QueryPtr parse_query_string(QueryParser* parser, const Json& body);
QueryPtr parse_simple_query_string(QueryParser* parser, const Json& body);

// nested.cc, geo_queries.cc, knn.cc and knn_script.cc
QueryPtr parse_nested(QueryParser* parser, const Json& body);
QueryPtr parse_geo_bounding_box(QueryParser* parser, const Json& body);
QueryPtr parse_geo_distance(QueryParser* parser, const Json& body);
QueryPtr parse_geo_polygon(QueryParser* parser, const Json& body);
QueryPtr parse_knn(QueryParser* parser, const Json& body);
QueryPtr parse_script_score(QueryParser* parser, const Json& body);

// script_queries.cc
QueryPtr parse_script(QueryParser* parser, const Json& body);
QueryPtr parse_terms_set(QueryParser* parser, const Json& body);
QueryPtr parse_painless_score(QueryParser* parser, const Parameters& parameters);  // Those of a script_score query.

struct FlagName {
    std::string_view name;  // In lower case.
    uint32_t bits;
};
// Reads the parameter `flags`, such as "OR|AND". Its default is "ALL".
uint32_t parse_flags(const Parameters& parameters, std::span<const FlagName> names);

}  // namespace sandstore::search::queries
