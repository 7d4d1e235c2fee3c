#include "search/query/builder.h"

#include <algorithm>
#include <cmath>

namespace sandstore::search::queries {
namespace {

constexpr std::string_view kQueryMemory = "the query";
constexpr uint64_t kQueryNodeWork = 32;
constexpr size_t kLenientReasonBytesMax = 200;

int64_t parse_java_integer(std::string_view text) {
    const std::optional<int64_t> value = parse_int64(text);
    if (!value || *value < INT32_MIN || *value > INT32_MAX) {
        fail(400, "number_format_exception", "For input string: \"", text, "\"");
    }
    return *value;
}

// "2", "-1", "75%" or "-25%" of `count` clauses.
int64_t required_of(std::string_view amount, int64_t count) {
    if (!amount.ends_with('%')) {
        const int64_t number = parse_java_integer(amount);
        return number < 0 ? count + number : number;
    }
    const int64_t percent = parse_java_integer(amount.substr(0, amount.size() - 1));
    const float share = static_cast<float>(count * percent) * (1 / 100.0F);
    return static_cast<int64_t>(share) + (share < 0 ? count : 0);
}

// An amount, or conditions such as "2<-1 5<75%", each of which applies to more clauses than its bound.
int64_t minimum_should_match_of(std::string_view specification, int64_t count) {
    constexpr size_t kBytesMax = 1024;
    if (specification.size() > kBytesMax)
        illegal_argument("[minimum_should_match] is longer than ", kBytesMax, " bytes");
    std::string text;
    for (const std::string& word : split_list(specification, ' ')) {
        str_append(&text, text.empty() || text.back() == '<' || word[0] == '<' ? "" : " ", word);
    }
    if (text.find('<') == std::string::npos) return required_of(text, count);
    int64_t required = count;
    for (const std::string_view condition : split_list(text, ' ')) {
        const size_t sign = condition.find('<');
        if (sign == std::string_view::npos) illegal_argument("invalid minimum_should_match [", specification, "]");
        if (count <= parse_java_integer(condition.substr(0, sign))) break;
        required = required_of(condition.substr(sign + 1), count);
    }
    return required;
}

}  // namespace

Fuzziness Fuzziness::parse(std::string_view text) {
    std::string upper(text);
    for (char& letter : upper) letter = letter >= 'a' && letter <= 'z' ? static_cast<char>(letter - 32) : letter;
    if (upper == "AUTO") return {};
    if (upper.starts_with("AUTO:")) {
        const std::vector<std::string> bounds = split_list(text.substr(5));
        const int64_t low = bounds.size() == 2 ? parse_int64(bounds[0]).value_or(-1) : -1;
        const int64_t high = bounds.size() == 2 ? parse_int64(bounds[1]).value_or(-1) : -1;
        if (low < 0 || high < low) fail(400, "parse_exception", "failed to parse [", text, "] as a \"auto:int,int\"");
        return {static_cast<size_t>(low), static_cast<size_t>(high)};
    }
    const std::optional<double> edits = parse_double(text);
    if (!edits || *edits < 0) illegal_argument("Invalid fuzziness value: ", text);
    return fixed(static_cast<uint32_t>(std::min(*edits, 2.0)));
}

Fuzziness Fuzziness::fixed(uint32_t edits) {
    return {edits >= 1 ? 0 : SIZE_MAX, edits >= 2 ? 0 : SIZE_MAX};
}

uint32_t Fuzziness::edits_for(std::string_view term) const {
    const size_t length = code_points(term).size();
    return (length >= one_edit_from ? 1 : 0) + (length >= two_edits_from ? 1 : 0);
}

Rewrite parse_rewrite(std::string_view text) {
    using Method = Rewrite::Method;
    if (text == "constant_score" || text == "constant_score_boolean") return {};
    if (text == "scoring_boolean") return {Method::kScoring, kClausesMax};
    constexpr std::pair<std::string_view, Method> kSized[] = {{"top_terms_blended_freqs_", Method::kTopTermsBlended},
                                                              {"top_terms_boost_", Method::kTopTermsBoost},
                                                              {"top_terms_", Method::kTopTerms}};
    for (const auto& [name, method] : kSized) {
        const int64_t size = text.starts_with(name) ? parse_int64(text.substr(name.size())).value_or(0) : 0;
        if (size > 0) return {method, static_cast<uint32_t>(std::min<int64_t>(size, kClausesMax))};
    }
    illegal_argument("Failed to parse rewrite_method [", text, "]");
}

QueryBuilder::QueryBuilder(const QueryContext& context) : context_(context) {
    if (!has_mapping()) unchecked_ = std::make_shared<Query>();
}

Error QueryBuilder::shard_error(std::string reason) const {
    Error error(400, "query_shard_exception", std::move(reason));
    error.with("index", context_.index_name).with("index_uuid", context_.index_uuid);
    return error;
}

std::shared_ptr<Query> QueryBuilder::node(Query::Kind kind) {
    budget()->reserve(sizeof(Query), kQueryMemory);
    budget()->work(kQueryNodeWork);
    auto query = std::make_shared<Query>();
    query->kind = kind;
    return query;
}

std::shared_ptr<Query> QueryBuilder::leaf(Query::Kind kind, const Field* field) {
    if (++leaf_count_ > kClausesMax) fail_too_many_clauses();
    std::shared_ptr<Query> query = node(kind);
    if (field != nullptr) {
        query->field = field->path;
        query->is_floating = field->is_floating();
        query->has_boolean_similarity = field->has_boolean_similarity;
    }
    return query;
}

void QueryBuilder::reserve_strings(const std::vector<std::string>& strings) {
    uint64_t bytes = 0;
    for (const std::string& text : strings) bytes += sizeof(std::string) + text.size();
    budget()->reserve(bytes, kQueryMemory);
    budget()->work(strings.size());
}

QueryPtr QueryBuilder::none(std::string reason) {
    if (!has_mapping()) return unchecked_;
    std::shared_ptr<Query> query = node(Query::Kind::kNone);
    query->terms.push_back(std::move(reason));
    reserve_strings(query->terms);
    return query;
}

QueryPtr QueryBuilder::all() {
    return has_mapping() ? node(Query::Kind::kAll) : unchecked_;
}

QueryPtr QueryBuilder::boosted(const QueryPtr& query, float boost) {
    if (query == nullptr || boost == 1 || query->kind == Query::Kind::kNone) return query;
    reserve_strings(query->terms);
    std::shared_ptr<Query> copy = node(query->kind);
    *copy = *query;
    copy->boost *= boost;
    if (!std::isfinite(copy->boost) || copy->boost < 0) {
        illegal_argument("boost must be a positive float, got ", java_text(copy->boost));
    }
    return copy;
}

QueryPtr QueryBuilder::compound(Query::Kind kind, std::vector<Clause> clauses, float factor) {
    if (!has_mapping()) return unchecked_;
    if (clauses.size() > kClausesMax) fail_too_many_clauses();
    if (kind != Query::Kind::kBoosting && (factor < 0 || factor > 1)) {
        illegal_argument("tieBreakerMultiplier must be in [0, 1]");
    }
    std::shared_ptr<Query> query = node(kind);
    for (const Clause& clause : clauses) query->depth = std::max(query->depth, clause.query->depth + 1);
    if (query->depth > kQueryDepthMax) fail_too_deep();
    query->clauses = std::move(clauses);
    query->factor = factor;
    return query;
}

QueryPtr QueryBuilder::extended(std::shared_ptr<const Extension> extension, std::vector<Clause> clauses,
                                const Field* field) {
    if (!has_mapping()) return unchecked_;
    std::shared_ptr<Query> query = leaf(Query::Kind::kExtension, nullptr);
    *query = *compound(Query::Kind::kExtension, std::move(clauses));
    query->extension = std::move(extension);
    if (field != nullptr) query->field = field->path;
    return query;
}

QueryPtr QueryBuilder::boolean_or_complement(std::vector<Clause> clauses) {
    bool is_negative = true;
    for (const Clause& clause : clauses) is_negative = is_negative && clause.occur == Occur::kMustNot;
    if (is_negative) clauses.push_back({all(), Occur::kFilter});
    return boolean(std::move(clauses));
}

QueryPtr QueryBuilder::best_of(std::vector<Clause> clauses, float tie_breaker) {
    if (clauses.size() <= 1) return clauses.empty() ? nullptr : clauses[0].query;
    return compound(Query::Kind::kDisMax, std::move(clauses), tie_breaker);
}

QueryPtr QueryBuilder::with_minimum_should_match(const QueryPtr& query, std::string_view specification) {
    if (query == nullptr || specification.empty() || !query->is_plain_bool()) return query;
    int64_t optional = 0;
    for (const Clause& clause : query->clauses) optional += clause.occur == Occur::kShould ? 1 : 0;
    const int64_t required = minimum_should_match_of(specification, optional);
    if (required <= 0) return query;
    std::shared_ptr<Query> copy = node(query->kind);
    *copy = *query;
    copy->minimum_should_match = static_cast<uint32_t>(std::min<int64_t>(required, INT32_MAX));
    return copy;
}

QueryPtr QueryBuilder::leniently(bool is_lenient, const Field& field, const std::function<QueryPtr()>& build) {
    try {
        return build();
    } catch (const Error& error) {
        // Limits and missing features are not the fault of one field, and must not turn into an empty result.
        const bool is_about_value =
            error.status == 400 && !error.type.starts_with("too_") && error.kind != Error::Kind::kUnsupported;
        if (!is_lenient || !is_about_value) throw;
        return none(str_cat("failed [", field.path, "] query, caused by ", error.type, ":[",
                            std::string_view(error.reason).substr(0, kLenientReasonBytesMax), "]"));
    }
}

}  // namespace sandstore::search::queries
