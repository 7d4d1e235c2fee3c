// The function_score query. Its first clause is the query, and the others are the filters of its functions.
//
// A matcher also scores deleted documents and those that other clauses exclude, so an invalid function value must not
// fail the search there. It gives the highest score instead, and explaining that score throws (kSuspectScoreMin).
#include <algorithm>
#include <cfloat>
#include <cmath>

#include "search/query/extension.h"
#include "search/query/parser.h"
#include "search/query/score_function.h"

namespace sandstore::search::queries {
namespace {

constexpr double kFunctionScoreMax = FLT_MAX / 4096;  // The sum of all clauses of a query stays finite.
constexpr uint64_t kFunctionWork = 4;                 // Per document, in the units of Budget::work().
constexpr std::string_view kScoreModes[] = {"multiply", "sum", "avg", "max", "min", "first"};
constexpr std::string_view kBoostModes[] = {"multiply", "sum", "avg", "max", "min", "replace"};

// The score modes and the boost modes. kOnly is `first` or `replace`.
enum class Combination : uint8_t { kMultiply, kSum, kAvg, kMax, kMin, kOnly };

double combine_scores(Combination mode, double kept, double other) {
    if (mode == Combination::kMultiply) return kept * other;
    if (mode == Combination::kMax) return other > kept || std::isnan(other) ? other : kept;
    if (mode == Combination::kMin) return other < kept || std::isnan(other) ? other : kept;
    return mode == Combination::kOnly ? kept : kept + other;
}

// The combined value of the functions that apply to one document.
struct FunctionTotal {
    void add(Combination mode, double next, const ScoreFunction& function) {
        value = is_empty ? next : combine_scores(mode, value, next);
        weights += function.weight.value_or(1);
        is_empty = false;
    }
    double result(Combination mode) const {
        if (mode != Combination::kSum && mode != Combination::kAvg) return value;
        if (weights == 0) return 1;
        return mode == Combination::kAvg ? value / weights : value;
    }
    bool wants_more(Combination mode) const { return is_empty || mode != Combination::kOnly; }

    double value = 1;
    double weights = 0;
    bool is_empty = true;
};

struct FunctionScore final : Extension {
    struct Entry {
        ScoreFunction function;
        size_t filter = 0;  // Its place among the clauses. 0: none.
    };

    MatcherPtr match(const Plan& plan, bool is_scored, uint32_t depth, Workspace* workspace) const override;
    Explained explain(const Plan& plan, DocId doc, Workspace* workspace) const override;
    std::string describe(const Query& query) const override;

    double exact_score(float query_score, double factor) const;
    float final_score(float query_score, double factor) const;
    double factor_bound() const;
    Explained explain_functions(const Plan& plan, DocId doc, Explained query, Workspace* workspace) const;
    bool is_single() const { return entries.size() == 1 && entries[0].filter == 0; }

    std::vector<Entry> entries;
    Combination score_mode = Combination::kMultiply;
    Combination boost_mode = Combination::kMultiply;
    float max_boost = FLT_MAX;
    std::optional<float> min_score;
};

class FunctionScoreMatcher final : public Matcher {
 public:
    FunctionScoreMatcher(const FunctionScore& query, const Plan& plan, MatcherPtr inner, uint32_t depth,
                         Workspace* workspace)
        : query_(query), inner_(std::move(inner)), bound_(query.factor_bound()), depth_(depth), workspace_(workspace) {
        cost = inner_->cost;
        is_slow_to_select = true;
        workspace->reserve(query.entries.size() * sizeof(Step) + kWindowDocs * sizeof(FunctionTotal));
        steps_.reserve(query.entries.size());
        for (const auto& [function, filter] : query.entries) {
            MatcherPtr matcher;
            if (filter != 0) matcher = make_matcher(plan.children[filter], false, depth + 1, workspace);
            if (filter == 0 || matcher != nullptr) {
                steps_.push_back({&function, FunctionReader(function, plan.level, workspace), std::move(matcher)});
            }
        }
    }

    DocId first(DocId from) override { return inner_->first(from); }
    void collect(DocId from, DocId to, float /*min_score*/, WindowHits* out) override {
        inner_->collect(from, to, 0, out);
        rescore(out);
    }
    void select(std::span<const DocId> docs, WindowHits* out) override {
        inner_->select(docs, out);
        rescore(out);
    }
    float max_score(DocId from, DocId to) override {
        const float score = inner_->max_score(from, to);
        return query_.entries.empty() ? score : query_.final_score(score, bound_);
    }

 private:
    struct Step {
        const ScoreFunction* function;
        FunctionReader reader;
        MatcherPtr filter;  // Null: all documents.
    };

    void apply(Step* step, const WindowHits& hits) {
        workspace_->budget->work(hits.size * kFunctionWork);
        const WindowHits* selected = &hits;
        if (step->filter != nullptr) {
            selected = &workspace_->hits(depth_);
            step->filter->select(hits.span(), &workspace_->hits(depth_));
        }
        size_t at = 0;
        for (const DocId doc : selected->span()) {
            while (hits.docs[at] != doc) ++at;
            if (!totals_[at].wants_more(query_.score_mode)) continue;
            totals_[at].add(query_.score_mode, step->reader.value(doc, hits.scores[at]), *step->function);
        }
    }

    void rescore(WindowHits* hits) {
        if (hits->size > 0 && !query_.entries.empty()) {
            totals_.assign(hits->size, {});
            for (Step& step : steps_) apply(&step, *hits);
            for (uint32_t i = 0; i < hits->size; ++i) {
                hits->scores[i] = query_.final_score(hits->scores[i], totals_[i].result(query_.score_mode));
            }
        }
        hits->drop_below(query_.min_score.value_or(0));
    }

    const FunctionScore& query_;
    MatcherPtr inner_;
    double bound_;
    uint32_t depth_;
    Workspace* workspace_;
    std::vector<Step> steps_;
    std::vector<FunctionTotal> totals_;
};

double FunctionScore::exact_score(float query_score, double factor) const {
    const double score = combine_scores(boost_mode, std::min<double>(factor, max_boost), query_score);
    return boost_mode == Combination::kAvg ? score / 2 : score;
}

float FunctionScore::final_score(float query_score, double factor) const {
    const double score = exact_score(query_score, factor);
    return static_cast<float>(score >= 0 ? std::min(score, kFunctionScoreMax) : kFunctionScoreMax);
}

// No document's functions combine to more than this. Only field_value_factor and scripts can exceed their weight.
double FunctionScore::factor_bound() const {
    const bool accumulates = score_mode == Combination::kMultiply || score_mode == Combination::kSum;
    double bound = 1;
    for (const Entry& entry : entries) {
        if (entry.function.kind == ScoreFunction::Kind::kFieldValue || entry.function.script.script) return FLT_MAX;
        bound = combine_scores(accumulates ? score_mode : Combination::kMax, bound,
                               std::max(entry.function.weight.value_or(1), 1.0F));
    }
    return bound;
}

MatcherPtr FunctionScore::match(const Plan& plan, bool is_scored, uint32_t depth, Workspace* workspace) const {
    is_scored = is_scored || needs_scores;
    MatcherPtr inner = make_matcher(plan.children[0], is_scored, depth + 1, workspace);
    if (inner == nullptr || !is_scored) return inner;
    return std::make_unique<FunctionScoreMatcher>(*this, plan, std::move(inner), depth, workspace);
}

Explained FunctionScore::explain_functions(const Plan& plan, DocId doc, Explained query, Workspace* workspace) const {
    constexpr std::string_view kTitles[] = {"function score, product of:", "sum of", "avg of", "max of:", "min of"};
    Json parts = Json::array();
    FunctionTotal total;
    for (const auto& [function, filter] : entries) {
        if (!total.wants_more(score_mode)) break;
        if (filter != 0 && !explain_plan(plan.children[filter], doc, workspace).is_match) continue;
        FunctionReader reader(function, plan.level, workspace);
        total.add(score_mode, reader.value(doc, query.score), function);
        Json& part = parts.push(reader.explain(doc, query.score));
        if (filter == 0) continue;
        const Json matched = explanation(1.0F, "match filter: " + describe_query(*plan.query->clauses[filter].query));
        part = explanation(part.get("value"), std::string(kTitles[0]), Json::array({matched, part}));
    }
    const double factor = total.result(score_mode);
    if (const double score = exact_score(query.score, factor); !(score >= 0)) {
        illegal_argument("function score query returned an invalid score: ", java_text(score));
    }
    Json tree;
    if (is_single()) {
        tree = parts.items()[0];
    } else if (total.is_empty) {
        tree = explanation(1.0F, "No function matched");
    } else {
        const std::string_view mode = kScoreModes[static_cast<size_t>(score_mode)];
        tree = explanation(static_cast<float>(std::min<double>(factor, FLT_MAX)),
                           str_cat("function score, score mode [", mode, "]"), std::move(parts));
    }
    tree = explanation(static_cast<float>(std::min<double>(factor, max_boost)),
                       "min of:", Json::array({tree, explanation(max_boost, "maxBoost")}));
    query.score = final_score(query.score, factor);
    if (boost_mode != Combination::kOnly) {
        tree = explanation(query.score, std::string(kTitles[static_cast<size_t>(boost_mode)]),
                           Json::array({query.tree, tree}));
    }
    query.tree = std::move(tree);
    return query;
}

Explained FunctionScore::explain(const Plan& plan, DocId doc, Workspace* workspace) const {
    Explained result = explain_plan(plan.children[0], doc, workspace);
    if (!result.is_match) return result;
    if (!entries.empty()) result = explain_functions(plan, doc, std::move(result), workspace);
    if (result.score >= min_score.value_or(0)) return result;
    const std::string reason = str_cat("Score value is too low, expected at least ", java_text(*min_score), " but got ",
                                       java_text(result.score));
    return {false, 0, explanation(0.0F, reason, Json::array({result.tree}))};
}

std::string FunctionScore::describe(const Query& query) const {
    constexpr std::string_view kKinds[] = {"gauss",        "exp",    "linear",      "field_value_factor",
                                           "random_score", "weight", "script_score"};
    std::string text = str_cat("function score (", describe_query(*query.clauses[0].query), ", functions: [");
    for (const auto& [function, filter] : entries) {
        str_append(&text, "{", kKinds[static_cast<size_t>(function.kind)], "(", function.field, ")");
        if (function.weight) str_append(&text, "^", java_text(*function.weight));
        if (filter != 0) str_append(&text, " if ", describe_query(*query.clauses[filter].query));
        text += '}';
    }
    return text + "])";
}

float parse_function_float(std::string_view key, const Json& value) {
    return static_cast<float>(std::clamp<double>(value.as_double(key), -FLT_MAX, FLT_MAX));
}

float parse_function_weight(const Json& value) {
    const float weight = parse_function_float("weight", value);
    if (weight < 0) illegal_argument("[weight] cannot be negative for a filtering function");
    return weight;
}

FunctionScore::Entry parse_function_entry(QueryParser* parser, const Json& item, std::vector<Clause>* clauses) {
    FunctionScore::Entry entry;
    std::string_view found;
    for (const auto& [key, value] : item.members()) {
        if (key == "weight" || (key == "_name" && value.is_scalar())) continue;
        if (!value.is_object())
            parsing_error("failed to parse [function_score] query. field [", key, "] is not supported");
        if (key == "filter") {
            QueryPtr filter = parser->parse(value);
            if (value.find("match_all") != nullptr) continue;
            entry.filter = clauses->size();
            clauses->push_back({std::move(filter), Occur::kMustNot});  // Neither scored nor highlighted.
            continue;
        }
        if (!found.empty()) {
            parsing_error("failed to parse function_score functions. already found [", found, "], now encountering [",
                          key, "].");
        }
        found = key;
        entry.function = ScoreFunction::parse(key, value, parser->builder);
    }
    if (const Json* weight = item.find("weight")) entry.function.weight = parse_function_weight(*weight);
    if (const Json* name = item.find("_name")) entry.function.name = name->text();
    if (found.empty() && !entry.function.weight) {
        parsing_error("failed to parse [function_score] query. an entry in functions list is missing a function.");
    }
    return entry;
}

}  // namespace

QueryPtr parse_function_score(QueryParser* parser, const Json& body) {
    auto query = std::make_shared<FunctionScore>();
    const Json* inner = body.find("query");
    std::vector<Clause> clauses = {{inner != nullptr ? parser->parse(*inner) : parser->builder.all(), Occur::kMust}};
    Json common = Json::object();
    std::string_view found;
    for (const auto& [key, value] : body.members()) {
        if (key == "score_mode") {
            query->score_mode = static_cast<Combination>(parse_choice(key, value, kScoreModes));
        } else if (key == "boost_mode") {
            query->boost_mode = static_cast<Combination>(parse_choice(key, value, kBoostModes));
        } else if (key == "max_boost") {
            query->max_boost = parse_function_float(key, value);
        } else if (key == "min_score") {
            query->min_score = parse_function_float(key, value);
        } else if (key == "boost" || key == "_name") {
            common.add(key, value);
        } else if (key != "query") {
            if (key == "functions" ? !value.is_array() : key == "filter" || (key != "weight" && !value.is_object())) {
                parsing_error("failed to parse [function_score] query. field [", key, "] is not supported");
            }
            if (!found.empty()) {
                parsing_error("failed to parse [function_score] query. already found function [", found,
                              "], now encountering [", key,
                              "]. use [functions] array if you want to define several functions.");
            }
            found = key;
            const Json single = key == "functions" ? Json() : Json::array({Json::object({{key, value}})});
            const std::vector<Json>& items = (single.is_null() ? value : single).items();
            if (items.size() >= kClausesMax) fail_too_many_clauses();
            parser->builder.budget()->reserve(items.size() * sizeof(FunctionScore::Entry), "the query");
            for (const Json& item : items) query->entries.push_back(parse_function_entry(parser, item, &clauses));
        }
    }
    if (query->is_single()) query->score_mode = Combination::kOnly;
    query->needs_scores = query->min_score.has_value();
    return parser->finish(parser->builder.extended(std::move(query), std::move(clauses)),
                          Parameters("function_score", common, ""));
}

}  // namespace sandstore::search::queries
