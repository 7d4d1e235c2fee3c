// The two query languages: Lucene's classic syntax, and the simple one that has no syntax errors.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "search/query/text_queries.h"

namespace sandstore::search::queries {

struct QueryStringOptions {
    std::vector<std::string> fields;  // Names and patterns, with boosts.
    std::string quote_field_suffix;
    TextOptions text;  // Its slop is the default of phrases.
    bool analyzes_wildcards = false;

    // Only for the classic syntax.
    std::string default_field;  // If not empty, it replaces `fields`.
    const Analyzer* quote_analyzer = nullptr;
    bool allows_leading_wildcard = true;
    Rewrite rewrite;
    std::string time_zone;
};

// Returns null if the text has no terms. Throws query_shard_exception for bad syntax.
QueryPtr classic_query(QueryBuilder* builder, const std::string& text, const QueryStringOptions& options);

// The operators of the simple syntax, with the values that the `flags` parameter takes as a number.
enum SimpleOperator : uint32_t {
    kSimpleAnd = 1,
    kSimpleNot = 2,
    kSimpleOr = 4,
    kSimplePrefix = 8,
    kSimplePhrase = 16,
    kSimplePrecedence = 32,
    kSimpleEscape = 64,
    kSimpleWhitespace = 128,
    kSimpleFuzzy = 256,
    kSimpleNear = 512,
};

// Returns null if the text has no terms.
QueryPtr simple_query(QueryBuilder* builder, std::string_view text, const QueryStringOptions& options,
                      uint32_t operators);

// Applies the analyzer's character-level filters, as both languages do with "text*" and "text~".
std::string normalized(const Field& field, const std::string& text, const QueryStringOptions& options);
// "text*" with `analyze_wildcard`, on a field that has an analyzer: the terms at the last position are prefixes,
// whatever follows them. Null if analysis leaves no term.
QueryPtr analyzed_prefix(QueryBuilder* builder, const Field& field, const std::string& text,
                         const QueryStringOptions& options, bool normalizes_terms);

// The best of the queries that `build` returns for the fields, leaving out null ones.
QueryPtr on_each_field(QueryBuilder* builder, const FieldList& fields, const TextOptions& options,
                       const std::function<QueryPtr(const Field&)>& build);

void check_regexp_length(std::string_view pattern, std::string_view where, const QueryContext& context);

}  // namespace sandstore::search::queries
