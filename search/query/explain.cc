#include "search/query/explain.h"

#include <algorithm>

#include "runtime/text.h"
#include "search/query/extension.h"

namespace sandstore::search::queries {
namespace {

Explained explained_match(float score, std::string description, Json details = Json::array()) {
    return {true, score, explanation(score, std::move(description), std::move(details))};
}

Explained explained_miss(std::string description, Json details = Json::array()) {
    return {false, 0, explanation(0.0F, std::move(description), std::move(details))};
}

std::string text_without_boost(const Query& query) {
    if (query.boost == 1) return describe_query(query);
    Query plain = query;
    plain.boost = 1;
    return describe_query(plain);
}

Explained explain_leaf(const Plan& plan, DocId doc, Workspace* workspace) {
    const Query& query = *plan.query;
    const std::string text = text_without_boost(query);
    Workspace own(workspace->segment, workspace->index, workspace->budget);
    const MatcherPtr matcher = make_matcher(plan, true, 1, &own);
    WindowHits& hits = workspace->hits(0);
    hits.size = 0;
    if (matcher != nullptr) matcher->select({&doc, 1}, &hits);
    own.throw_deferred(hits);
    const bool is_phrase = query.kind == Query::Kind::kPhrase;
    if (hits.size == 0) {
        if (query.kind == Query::Kind::kNone) return explained_miss(query.terms.empty() ? "" : query.terms[0]);
        if (plan.slots.empty() && plan.similarity == nullptr)
            return explained_miss(str_cat(text, " doesn't match id ", doc));
        return explained_miss(is_phrase ? "no matching terms" : "no matching term");
    }
    if (!plan.is_scored) return explained_match(1, text);
    if (query.extension != nullptr) return explained_match(hits.scores[0], text);
    if (plan.similarity == nullptr) {
        return explained_match(plan.boost, plan.boost == 1 ? text : str_cat(text, '^', java_text(plan.boost)));
    }
    const auto [frequency, norm] = matcher->occurrence();
    std::string counted = "freq, occurrences of term within document";
    if (is_phrase || query.terms.size() > 1) counted = (is_phrase ? "phraseFreq=" : "termFreq=") + java_text(frequency);
    return explained_match(hits.scores[0], str_cat("weight(", text, " in ", doc, ") [PerFieldSimilarity], result of:"),
                           Json::array({plan.similarity->explain(frequency, norm, counted)}));
}

Explained explain_bool(const Plan& plan, DocId doc, Workspace* workspace) {
    const Query& query = *plan.query;
    Json details = Json::array();
    bool has_failed = false;
    bool has_required = false;
    uint32_t optional_matches = 0;
    double required_sum = 0;
    double optional_sum = 0;
    for (size_t i = 0; i < query.clauses.size(); ++i) {
        const Clause& clause = query.clauses[i];
        Explained child = explain_plan(plan.children[i], doc, workspace);
        const bool is_required = clause.occur == Occur::kMust || clause.occur == Occur::kFilter;
        has_required = has_required || is_required;
        if (child.is_match ? clause.occur == Occur::kMustNot : is_required) {
            has_failed = true;
            const std::string_view what =
                is_required ? "no match on required clause (" : "match on prohibited clause (";
            details.push(
                explanation(0.0F, str_cat(what, describe_query(*clause.query), ')'), Json::array({child.tree})));
        } else if (child.is_match && clause.occur == Occur::kFilter) {
            details.push(explanation(0.0F, "match on required clause, product of:",
                                     Json::array({explanation(0.0F, "# clause"), child.tree})));
        } else if (child.is_match) {
            (is_required ? required_sum : optional_sum) += child.score;
            optional_matches += is_required ? 0 : 1;
            details.push(std::move(child.tree));
        }
    }
    if (has_failed)
        return explained_miss("Failure to meet condition(s) of required/prohibited clause(s)", std::move(details));
    if (!has_required && optional_matches == 0) return explained_miss("No matching clauses", std::move(details));
    if (optional_matches < query.minimum_should_match) {
        return explained_miss(
            str_cat("Failure to match minimum number of optional clauses: ", query.minimum_should_match),
            std::move(details));
    }
    // The same roundings as in ConjunctionMatcher.
    if (query.minimum_should_match == 0) required_sum = static_cast<float>(required_sum);
    return explained_match(static_cast<float>(required_sum + static_cast<float>(optional_sum)),
                           "sum of:", std::move(details));
}

Explained explain_dis_max(const Plan& plan, DocId doc, Workspace* workspace) {
    Json matches = Json::array();
    Json misses = Json::array();
    double sum = 0;
    float best = 0;
    for (const Plan& clause : plan.children) {
        Explained child = explain_plan(clause, doc, workspace);
        sum += child.score;
        best = std::max(best, child.score);
        (child.is_match ? matches : misses).push(std::move(child.tree));
    }
    if (matches.items().empty()) return explained_miss("No matching clause", std::move(misses));
    const float tie_breaker = plan.query->factor;
    return explained_match(
        static_cast<float>(best + (sum - best) * tie_breaker),
        tie_breaker == 0 ? "max of:" : str_cat("max plus ", java_text(tie_breaker), " times others of:"),
        std::move(matches));
}

Explained explain_boosting(const Plan& plan, DocId doc, Workspace* workspace) {
    const Query& query = *plan.query;
    Explained result = explain_plan(plan.children[0], doc, workspace);
    if (!result.is_match) return result;
    double score = result.score;
    Json details = Json::array({result.tree});
    if (explain_plan(plan.children[1], doc, workspace).is_match) {
        score *= query.factor;
        details.push(explanation(
            query.factor, str_cat("Matched boosting query score(", describe_query(*query.clauses[1].query), ')')));
        details = Json::array({explanation(static_cast<float>(score), "product of:", details)});
    }
    if (plan.boost != 1) details.items().insert(details.items().begin(), explanation(plan.boost, "boost"));
    return explained_match(
        static_cast<float>(score * plan.boost),
        str_cat("weight(", text_without_boost(query), plan.boost == 1 ? "), result of:" : "), product of:"),
        std::move(details));
}

}  // namespace

Explained Extension::explain(const Plan& plan, DocId doc, Workspace* workspace) const {
    return explain_leaf(plan, doc, workspace);
}

Explained explain_plan(const Plan& plan, DocId doc, Workspace* workspace) {
    const Query::Kind kind = plan.query->kind;
    if (plan.is_scored && kind == Query::Kind::kBool) return explain_bool(plan, doc, workspace);
    if (plan.is_scored && kind == Query::Kind::kDisMax) return explain_dis_max(plan, doc, workspace);
    if (plan.is_scored && kind == Query::Kind::kBoosting) return explain_boosting(plan, doc, workspace);
    if (plan.is_scored && kind == Query::Kind::kExtension) return plan.query->extension->explain(plan, doc, workspace);
    return explain_leaf(plan, doc, workspace);
}

}  // namespace sandstore::search::queries
