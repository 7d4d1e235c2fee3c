// Prints a query in Lucene's notation.
#include "runtime/text.h"
#include "search/query/extension.h"
#include "search/query/node.h"
#include "search/query/term_set.h"

namespace sandstore::search {

namespace queries {
namespace {

constexpr size_t kValuesDescribedMax = 1024;

void describe_node(const Query& query, std::string* out);

void describe_terms(const std::vector<std::string>& terms, std::string_view before, std::string_view after,
                    std::string* out) {
    for (size_t i = 0; i < terms.size(); ++i) {
        if (i == kValuesDescribedMax) return str_append(out, " ...");
        str_append(out, i == 0 ? "" : " ", before, terms[i], after);
    }
}

void describe_phrase(const Query& query, std::string* out) {
    str_append(out, query.field, ":\"");
    uint32_t position = 0;
    for (const HighlightTerms::Phrase::Slot& slot : query.phrase.slots) {
        for (; position < slot.position; ++position) *out += position == 0 ? "?" : " ?";
        if (position++ > 0) *out += ' ';
        const bool is_prefix = query.phrase.ends_with_prefix && &slot == &query.phrase.slots.back();
        if (slot.terms.size() > 1) *out += '(';
        describe_terms(slot.terms, "", is_prefix ? "*" : "", out);
        if (slot.terms.size() > 1) *out += ')';
    }
    *out += '"';
    if (query.phrase.slop > 0) str_append(out, '~', query.phrase.slop);
}

std::string describe_number(const Query& query, int64_t number) {
    if (number == INT64_MIN || number == INT64_MAX) return "*";
    return query.is_floating ? java_text(double_of_sortable(number)) : str_cat(number);
}

void describe_ranges(const Query& query, std::string* out) {
    std::vector<std::string> ranges;
    ranges.reserve(query.numbers.size() + query.addresses.size());
    for (const NumberRange& range : query.numbers) {
        ranges.push_back(str_cat(describe_number(query, range.min), " TO ", describe_number(query, range.max)));
    }
    for (const AddressRange& range : query.addresses) {
        ranges.push_back(str_cat(format_ip_address(range.min), " TO ", format_ip_address(range.max)));
    }
    str_append(out, query.field, ranges.size() == 1 ? ":" : ":(");
    describe_terms(ranges, "[", "]", out);
    if (ranges.size() != 1) *out += ')';
}

void describe_clauses(const Query& query, std::string_view separator, std::string* out) {
    constexpr std::string_view kSigns[] = {"+", "#", "", "-"};
    for (const Clause& clause : query.clauses) {
        if (&clause != query.clauses.data()) *out += separator;
        *out += kSigns[static_cast<size_t>(clause.occur)];
        const bool needs_parentheses = clause.query->is_plain_bool() && query.kind != Query::Kind::kBlended;
        if (needs_parentheses) *out += '(';
        describe_node(*clause.query, out);
        if (needs_parentheses) *out += ')';
    }
}

void describe_without_boost(const Query& query, std::string* out) {
    using Kind = Query::Kind;
    switch (query.kind) {
        case Kind::kNone:
            return str_append(out, "MatchNoDocsQuery(\"", query.terms.empty() ? "" : query.terms[0], "\")");
        case Kind::kAll:
            return str_append(out, "*:*");
        case Kind::kTerm:
            if (query.is_term()) return str_append(out, query.field, ':', query.terms[0]);
            *out += "Synonym(";
            describe_terms(query.terms, query.field + ":", "", out);
            break;
        case Kind::kPhrase:
            return describe_phrase(query, out);
        case Kind::kTermSet:
            return str_append(out, query.field, ':', query.term_set->describe());
        case Kind::kNumbers:
        case Kind::kAddresses:
            if (!query.terms.empty()) return str_append(out, query.field, ':', query.terms[0]);
            return describe_ranges(query, out);
        case Kind::kExists:
            *out += "ConstantScore(";
            describe_terms(query.terms, "FieldExistsQuery [field=", "]", out);
            break;
        case Kind::kIds:
            *out += "_id:(";
            describe_terms(query.terms, "", "", out);
            break;
        case Kind::kBool:
            if (query.minimum_should_match == 0) return describe_clauses(query, " ", out);
            *out += '(';
            describe_clauses(query, " ", out);
            return str_append(out, ")~", query.minimum_should_match);
        case Kind::kDisMax:
            *out += '(';
            describe_clauses(query, " | ", out);
            return str_append(out, ')', query.factor == 0 ? "" : "~" + java_text(query.factor));
        case Kind::kBlended:
            *out += "blended(terms:[";
            describe_clauses(query, ", ", out);
            *out += ']';
            break;
        case Kind::kConstant:
            *out += "ConstantScore(";
            describe_node(*query.clauses[0].query, out);
            break;
        case Kind::kBoosting:
            *out += "FunctionScoreQuery(";
            describe_node(*query.clauses[0].query, out);
            *out += ", scored by boost(queryboost(score(";
            describe_node(*query.clauses[1].query, out);
            str_append(out, "))^", java_text(query.factor), ')');
            break;
        case Kind::kExtension:
            return str_append(out, query.extension->describe(query));
    }
    *out += ')';
}

void describe_node(const Query& query, std::string* out) {
    if (query.boost == 1) return describe_without_boost(query, out);
    *out += '(';
    describe_without_boost(query, out);
    str_append(out, ")^", java_text(query.boost));
}

}  // namespace
}  // namespace queries

std::string describe_query(const Query& query) {
    std::string text;
    queries::describe_node(query, &text);
    return text;
}

}  // namespace sandstore::search
