// Builds the nodes of one query: applies the mapping to names and values, and enforces the limits.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "search/base/error.h"
#include "search/query/node.h"
#include "search/query/term_set.h"

namespace sandstore::search::queries {

// The `fuzziness` parameter: the number of edits, by the length of a term.
struct Fuzziness {
    static Fuzziness parse(std::string_view text);  // "AUTO", "AUTO:3,6" or a number.
    static Fuzziness fixed(uint32_t edits);
    uint32_t edits_for(std::string_view term) const;

    size_t one_edit_from = 3;
    size_t two_edits_from = 6;
};

struct FuzzyOptions {
    Fuzziness fuzziness;
    uint32_t prefix_length = 0;
    uint32_t expansions_max = 50;
    bool has_transpositions = true;
    std::optional<Rewrite> rewrite;
};

struct PatternOptions {
    bool ignores_case = false;
    Rewrite rewrite;
    uint32_t regexp_flags = kRegexpAll;
    bool is_analyzed = false;  // A keyword's normalizer does not apply to a pattern that an analyzer has produced.
};

struct BoostedField {
    const Field* field = nullptr;
    float boost = 1;
};
using FieldList = std::vector<BoostedField>;

Rewrite parse_rewrite(std::string_view text);

// Applies `normalize` to the literal parts of a wildcard pattern.
std::string normalize_wildcard(std::string_view pattern, const Analyzer& analyzer);

class QueryBuilder {
 public:
    explicit QueryBuilder(const QueryContext& context);

    const QueryContext& context() const { return context_; }
    Budget* budget() const { return context_.budget; }
    // Without a mapping only the syntax is checked: no field is mapped, and every query becomes none().
    bool has_mapping() const { return context_.mapping != nullptr; }
    Error shard_error(std::string reason) const;  // A query_shard_exception.

    // Fields (field_queries.cc).

    const Field* find(std::string_view name) const;  // Null if unmapped. Knows _id, _index and _seq_no too.
    // Each of `patterns` is a name or a pattern, with an optional "^boost". A field's name with `suffix` is preferred.
    FieldList expand(const std::vector<std::string>& patterns, std::string_view suffix = {}) const;
    const Analyzer* analyzer(std::string_view name, std::string_view query_name) const;  // Null for an empty name.

    // Queries on one field (field_queries.cc). They throw 400 if its type does not support them.

    QueryPtr term(const Field& field, const Json& value, const DateOptions& dates = {});
    QueryPtr term_ignoring_case(const Field& field, const Json& value);
    QueryPtr analyzed_terms(const Field& field, std::vector<std::string> synonyms);  // For text and keyword.
    QueryPtr phrase(const Field& field, HighlightTerms::Phrase phrase, uint32_t expansions_max);
    QueryPtr terms(const Field& field, const std::vector<Json>& values);
    QueryPtr range(const Field& field, const RangeBounds& bounds, DateOptions dates = {});
    QueryPtr prefix(const Field& field, const std::string& text, const PatternOptions& options);
    QueryPtr wildcard(const Field& field, const std::string& pattern, const PatternOptions& options);
    QueryPtr regexp(const Field& field, const std::string& pattern, const PatternOptions& options);
    QueryPtr fuzzy(const Field& field, const std::string& text, const FuzzyOptions& options);
    QueryPtr exists(std::string_view pattern);
    QueryPtr ids(std::vector<std::string> values);

    // Returns what `build` returns. If `is_lenient`, a value that does not fit the field gives none() instead.
    QueryPtr leniently(bool is_lenient, const Field& field, const std::function<QueryPtr()>& build);

    // Other queries (builder.cc).

    QueryPtr none(std::string reason);
    QueryPtr unmapped(std::string_view name) { return none(str_cat("unmapped fields [", name, "]")); }
    QueryPtr all();
    QueryPtr boosted(const QueryPtr& query, float boost);  // Null stays null.
    QueryPtr compound(Query::Kind kind, std::vector<Clause> clauses, float factor = 0);
    QueryPtr extended(std::shared_ptr<const Extension> extension, std::vector<Clause> clauses = {},
                      const Field* field = nullptr);
    QueryPtr boolean(std::vector<Clause> clauses) { return compound(Query::Kind::kBool, std::move(clauses)); }
    // A bool query that, with nothing but must_not clauses, matches all other documents.
    QueryPtr boolean_or_complement(std::vector<Clause> clauses);
    QueryPtr best_of(std::vector<Clause> clauses, float tie_breaker);  // A dis_max; null without clauses.
    // Changes only a bool query without a boost, and only if `specification` is not empty.
    QueryPtr with_minimum_should_match(const QueryPtr& query, std::string_view specification);

 private:
    std::shared_ptr<Query> node(Query::Kind kind);
    std::shared_ptr<Query> leaf(Query::Kind kind, const Field* field);
    void reserve_strings(const std::vector<std::string>& strings);
    QueryPtr term_set(const Field& field, TermSetPtr set, Rewrite rewrite = {});
    QueryPtr numbers(const Field& field, std::vector<NumberRange> ranges);
    QueryPtr addresses(const Field& field, std::vector<AddressRange> ranges);
    QueryPtr related_ranges(const Field& field, const RangeBounds& bounds, DateOptions dates);  // range_terms.cc
    QueryPtr on_index_name(const TermPredicate& names);
    QueryPtr on_pattern(const Field& field, const std::string& pattern, const PatternOptions& options);
    void require_strings(const Field& field, std::string_view query_name) const;

    const QueryContext& context_;
    size_t leaf_count_ = 0;
    QueryPtr unchecked_;                          // What every query becomes without a mapping.
    std::map<std::string, TermSetPtr> patterns_;  // A pattern is compiled once for all fields.
};

}  // namespace sandstore::search::queries
