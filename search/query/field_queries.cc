// The queries on one field, for each type of field.
#include <algorithm>

#include "search/mapping/mapping.h"
#include "search/query/builder.h"

namespace sandstore::search::queries {
namespace {

constexpr std::string_view kIdField = "_id";
constexpr std::string_view kIndexField = "_index";

Field metadata_field(std::string_view name, FieldType type) {
    Field field;
    field.path = name;
    field.type = type;
    field.type_name = name;
    field.is_metadata = true;
    return field;
}

void add_field(const Field* field, float boost, FieldList* fields) {
    for (BoostedField& known : *fields) {
        if (known.field != field) continue;
        known.boost *= boost;
        return;
    }
    fields->push_back({field, boost});
}

std::optional<std::string> bound_of(const Field& field, const Json& bound) {
    if (bound.is_null()) return std::nullopt;
    return field.term_of(bound);
}

}  // namespace

std::string normalize_wildcard(std::string_view pattern, const Analyzer& analyzer) {
    std::string normalized;
    while (!pattern.empty()) {
        size_t length = std::min(pattern.find_first_of("*?\\"), pattern.size());
        if (length > 0) {
            normalized += analyzer.normalize(pattern.substr(0, length));
        } else {
            length = 1;
            if (pattern[0] == '\\' && pattern.size() > 1) read_code_point(pattern, &length);
            normalized += pattern.substr(0, length);
        }
        pattern.remove_prefix(length);
    }
    return normalized;
}

const Field* QueryBuilder::find(std::string_view name) const {
    if (!has_mapping()) return nullptr;
    if (name.starts_with('_')) {
        // These have no analyzers, and the store has no terms for them.
        static const Field kMetadata[] = {metadata_field(kIdField, FieldType::kKeyword),
                                          metadata_field(kIndexField, FieldType::kKeyword),
                                          metadata_field(kSequenceNumberField, FieldType::kLong)};
        for (const Field& field : kMetadata) {
            if (field.path == name) return &field;
        }
        if (name == "_source" || name == "_version")
            throw shard_error(str_cat("The ", name, " field is not searchable"));
        if (name == kFieldNamesField) unsupported("queries on [_field_names]; use the [exists] query");
    }
    return context_.mapping->find(name);
}

FieldList QueryBuilder::expand(const std::vector<std::string>& patterns, std::string_view suffix) const {
    FieldList fields;
    for (const std::string_view entry : patterns) {
        const size_t caret = entry.find('^');
        const std::string_view pattern = entry.substr(0, caret);
        const std::optional<double> boost = caret == std::string_view::npos ? 1 : parse_double(entry.substr(caret + 1));
        if (!boost) fail(400, "number_format_exception", "For input string: \"", entry.substr(caret + 1), "\"");
        if (!has_mapping()) continue;
        budget()->work(1 + fields.size() / 16);
        const bool is_pattern = pattern.find('*') != std::string_view::npos;
        std::vector<Mapping::Match> matches;
        if (is_pattern) {
            budget()->work(context_.mapping->fields().size());
            matches = context_.mapping->fields_matching(pattern);
        } else {
            matches.push_back({pattern, find(pattern)});
        }
        for (const Mapping::Match& match : matches) {
            const Field* field = suffix.empty() ? nullptr : find(str_cat(match.name, suffix));
            if (field == nullptr) field = match.field;
            if (field == nullptr) continue;
            // A pattern skips fields that cannot be searched, and an alias whose target it also matches.
            const bool is_duplicate = match.name != match.field->path && matches_pattern(pattern, match.field->path);
            if (is_pattern && (!field->is_searchable() || is_duplicate)) continue;
            add_field(field, static_cast<float>(*boost), &fields);
        }
        if (fields.size() > kClausesMax) {
            illegal_argument("field expansion matches too many fields, limit: ", kClausesMax, ", got: ", fields.size());
        }
    }
    return fields;
}

const Analyzer* QueryBuilder::analyzer(std::string_view name, std::string_view query_name) const {
    if (name.empty() || !has_mapping()) return nullptr;
    const Analyzer* found = context_.mapping->analyzers().find(name);
    if (found == nullptr) throw shard_error(str_cat("[", query_name, "] analyzer [", name, "] not found"));
    return found;
}

QueryPtr QueryBuilder::term_set(const Field& field, TermSetPtr set, Rewrite rewrite) {
    std::shared_ptr<Query> query = leaf(Query::Kind::kTermSet, &field);
    query->term_set = std::move(set);
    query->rewrite = rewrite;
    return query;
}

QueryPtr QueryBuilder::numbers(const Field& field, std::vector<NumberRange> ranges) {
    if (field.type == FieldType::kBoolean) {
        for (NumberRange& range : ranges) range = {std::max<int64_t>(range.min, 0), std::min<int64_t>(range.max, 1)};
    }
    normalize_ranges(&ranges);
    if (ranges.empty()) return none(str_cat("no value of [", field.path, "] can match"));
    budget()->reserve(ranges.size() * sizeof(NumberRange), "the query");
    std::shared_ptr<Query> query = leaf(Query::Kind::kNumbers, &field);
    if (field.type == FieldType::kBoolean && field.is_indexed && ranges[0].min == ranges[0].max) {
        query->terms.emplace_back(ranges[0].min == 0 ? "F" : "T");
    }
    query->numbers = std::move(ranges);
    return query;
}

QueryPtr QueryBuilder::addresses(const Field& field, std::vector<AddressRange> ranges) {
    budget()->reserve(ranges.size() * 2 * sizeof(AddressRange), "the query");
    std::shared_ptr<Query> query = leaf(Query::Kind::kAddresses, &field);
    query->addresses = std::move(ranges);
    return query;
}

QueryPtr QueryBuilder::on_index_name(const TermPredicate& names) {
    bool is_match = names.matches(context_.index_name);
    for (const std::string& alias : context_.aliases) is_match = is_match || names.matches(alias);
    return is_match ? all() : none(str_cat("The index [", context_.index_name, "] doesn't match the provided value"));
}

void QueryBuilder::require_strings(const Field& field, std::string_view query_name) const {
    const bool is_scored = query_name == "fuzzy";
    const bool is_on_names = query_name == "prefix" || query_name == "wildcard";
    if (field.is_string() && field.path != kIdField && (field.path != kIndexField || is_on_names)) {
        return field.require_searchable();
    }
    std::string reason = str_cat("Can only use ", query_name, " queries on keyword and text fields - not on [",
                                 field.path, "] which is of type [", field.type_name, "]");
    if (is_scored) illegal_argument(reason);
    throw shard_error(std::move(reason));
}

QueryPtr QueryBuilder::term(const Field& field, const Json& value, const DateOptions& dates) {
    if (field.path == kIdField) return ids({value.text()});
    if (field.path == kIndexField) return on_index_name(*wildcard_terms(value.text(), false, budget()));
    field.require_searchable();
    if (field.is_string()) return analyzed_terms(field, {field.term_of(value)});
    if (field.type == FieldType::kRange) return boosted(related_ranges(field, {value, value}, dates), field.boost);
    if (field.type == FieldType::kIp) return addresses(field, {field.addresses_equal_to(value)});
    DateOptions options = dates;
    options.now_ms = context_.now_ms;
    return boosted(numbers(field, {field.numbers_equal_to(value, options)}), field.boost);
}

QueryPtr QueryBuilder::term_ignoring_case(const Field& field, const Json& value) {
    if (!field.is_string() || field.path == kIdField) {
        throw shard_error(str_cat("[", field.path, "] field which is of type [", field.type_name,
                                  "], does not support case insensitive term queries"));
    }
    field.require_searchable();
    PatternOptions options;
    options.ignores_case = true;
    return boosted(on_pattern(field, escape_wildcard(field.term_of(value)), options), field.boost);
}

QueryPtr QueryBuilder::analyzed_terms(const Field& field, std::vector<std::string> synonyms) {
    field.require_searchable();
    reserve_strings(synonyms);
    if (!field.is_indexed) return term_set(field, term_list(std::move(synonyms)));
    if (synonyms.size() > kClausesMax) fail_too_many_clauses();
    std::sort(synonyms.begin(), synonyms.end());
    std::shared_ptr<Query> query = leaf(Query::Kind::kTerm, &field);
    query->terms = std::move(synonyms);
    query->boost = query->is_term() ? field.boost : 1;
    return query;
}

QueryPtr QueryBuilder::phrase(const Field& field, HighlightTerms::Phrase phrase, uint32_t expansions_max) {
    if (field.type != FieldType::kText) {
        illegal_argument("Can only use phrase ", phrase.ends_with_prefix ? "prefix " : "",
                         "queries on text fields - not on [", field.path, "] which is of type [", field.type_name, "]");
    }
    field.require_searchable();
    if (phrase.slots.size() > 1 && field.postings != IndexedField::Postings::kPositions) {
        fail(400, "illegal_state_exception", "field:[", field.path,
             "] was indexed without position data; cannot run PhraseQuery");
    }
    for (const HighlightTerms::Phrase::Slot& slot : phrase.slots) reserve_strings(slot.terms);
    std::shared_ptr<Query> query = leaf(Query::Kind::kPhrase, &field);
    query->phrase = std::move(phrase);
    query->rewrite.size = expansions_max;
    return query;
}

QueryPtr QueryBuilder::terms(const Field& field, const std::vector<Json>& values) {
    field.require_searchable();
    budget()->work(values.size());
    if (field.is_string()) {
        std::vector<std::string> texts;
        texts.reserve(values.size());
        for (const Json& value : values) texts.push_back(field.analyzer ? field.term_of(value) : value.text());
        if (field.path == kIdField) return ids(std::move(texts));
        reserve_strings(texts);
        if (field.path != kIndexField) return term_set(field, term_list(std::move(texts)));
        for (const std::string& pattern : texts) {
            if (matches_pattern(pattern, context_.index_name)) return all();
        }
        return on_index_name(*term_list(std::move(texts)));
    }
    if (field.type == FieldType::kRange) {
        std::vector<Clause> clauses;
        clauses.reserve(values.size());
        for (const Json& value : values) clauses.push_back({term(field, value)});
        return compound(Query::Kind::kConstant, {{boolean(std::move(clauses)), Occur::kFilter}});
    }
    if (field.type == FieldType::kIp) {
        std::vector<AddressRange> ranges;
        ranges.reserve(values.size());
        for (const Json& value : values) ranges.push_back(field.addresses_equal_to(value));
        return addresses(field, std::move(ranges));
    }
    DateOptions dates;
    dates.now_ms = context_.now_ms;
    std::vector<NumberRange> ranges;
    ranges.reserve(values.size());
    for (const Json& value : values) ranges.push_back(field.numbers_equal_to(value, dates));
    return numbers(field, std::move(ranges));
}

QueryPtr QueryBuilder::range(const Field& field, const RangeBounds& bounds, DateOptions dates) {
    if (bounds.from.is_null() && bounds.to.is_null()) return exists(field.path);
    if (field.path == kIdField || field.path == kIndexField) {
        illegal_argument("Field [", field.path, "] of type [", field.type_name, "] does not support range queries");
    }
    field.require_searchable();
    if (field.is_string()) {
        budget()->reserve(2 * (bounds.from.text().size() + bounds.to.text().size()), "the query");
        return term_set(field, term_range(bound_of(field, bounds.from), bounds.includes_from,
                                          bound_of(field, bounds.to), bounds.includes_to));
    }
    if (field.type == FieldType::kRange) return related_ranges(field, bounds, std::move(dates));
    if (field.type == FieldType::kIp) return addresses(field, {field.addresses_in(bounds)});
    dates.now_ms = context_.now_ms;
    return boosted(numbers(field, {field.numbers_in(bounds, dates)}), field.is_number() ? field.boost : 1);
}

QueryPtr QueryBuilder::on_pattern(const Field& field, const std::string& pattern, const PatternOptions& options) {
    TermSetPtr& set = patterns_[str_cat(options.ignores_case ? 'W' : 'w', pattern)];
    if (set == nullptr) set = wildcard_terms(pattern, options.ignores_case, budget());
    return field.path == kIndexField ? on_index_name(*set) : term_set(field, set, options.rewrite);
}

QueryPtr QueryBuilder::prefix(const Field& field, const std::string& text, const PatternOptions& options) {
    require_strings(field, "prefix");
    std::string start = field.has_normalizer && !options.is_analyzed ? field.term_of(text) : text;
    if (options.ignores_case || field.path == kIndexField) {
        return on_pattern(field, escape_wildcard(start) + '*', options);
    }
    budget()->reserve(start.size(), "the query");
    return term_set(field, term_prefix(std::move(start)), options.rewrite);
}

QueryPtr QueryBuilder::wildcard(const Field& field, const std::string& pattern, const PatternOptions& options) {
    require_strings(field, "wildcard");
    const bool needs_normalizer = field.has_normalizer && !options.is_analyzed;
    return on_pattern(field, needs_normalizer ? normalize_wildcard(pattern, *field.analyzer) : pattern, options);
}

QueryPtr QueryBuilder::regexp(const Field& field, const std::string& pattern, const PatternOptions& options) {
    require_strings(field, "regexp");
    const std::string normalized = field.has_normalizer && !options.is_analyzed ? field.term_of(pattern) : pattern;
    TermSetPtr& set = patterns_[str_cat(options.ignores_case ? 'R' : 'r', options.regexp_flags, ' ', normalized)];
    if (set == nullptr) set = regexp_terms(normalized, options.regexp_flags, options.ignores_case, budget());
    return term_set(field, set, options.rewrite);
}

QueryPtr QueryBuilder::fuzzy(const Field& field, const std::string& text, const FuzzyOptions& options) {
    require_strings(field, "fuzzy");
    if (options.expansions_max == 0) illegal_argument("maxExpansions must be positive.");
    budget()->reserve(text.size() * (1 + sizeof(char32_t)), "the query");
    const FuzzyTerm term{field.has_normalizer ? field.term_of(text) : text, options.fuzziness.edits_for(text),
                         options.prefix_length, options.has_transpositions};
    const Rewrite blended{Rewrite::Method::kTopTermsBlended, std::min<uint32_t>(options.expansions_max, kClausesMax)};
    return term_set(field, fuzzy_terms(term), field.is_indexed ? options.rewrite.value_or(blended) : Rewrite{});
}

QueryPtr QueryBuilder::exists(std::string_view pattern) {
    if (!has_mapping()) return unchecked_;
    if (pattern == kIdField || pattern == kIndexField || pattern == kSequenceNumberField || pattern == "_version") {
        return all();
    }
    std::vector<std::string> paths;
    if (const Field* field = find(pattern)) {
        paths.push_back(field->path);
    } else {
        budget()->work(context_.mapping->fields().size());
        std::vector<Mapping::Match> matches = context_.mapping->fields_matching(pattern);
        if (matches.empty()) matches = context_.mapping->fields_matching(str_cat(pattern, ".*"));
        for (const Mapping::Match& match : matches) paths.push_back(match.field->path);
    }
    if (paths.empty()) return unmapped(pattern);
    reserve_strings(paths);
    std::shared_ptr<Query> query = leaf(Query::Kind::kExists, nullptr);
    query->terms = std::move(paths);
    return query;
}

QueryPtr QueryBuilder::ids(std::vector<std::string> values) {
    if (!has_mapping()) return unchecked_;
    reserve_strings(values);
    std::shared_ptr<Query> query = leaf(Query::Kind::kIds, nullptr);
    query->terms = std::move(values);
    return query;
}

}  // namespace sandstore::search::queries
