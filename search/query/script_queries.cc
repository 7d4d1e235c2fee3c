// The queries script, script_score and terms_set.
//
// A matcher also sees deleted documents and those that other clauses exclude, on which a script may well fail. So it
// defers the failure to the Workspace and lets the document pass. The search fails only if the document is a hit.
#include <cfloat>
#include <cmath>

#include "search/mapping/mapping.h"
#include "search/query/document_script.h"
#include "search/query/extension.h"
#include "search/query/parser.h"

namespace sandstore::search::queries {
namespace {

constexpr float kScriptedScoreMax = FLT_MAX / 4096;  // The sum of all clauses of a query stays finite.
constexpr uint64_t kScriptCost = 1000;               // Per document, in the unit of Matcher::cost.

// Keeps those matches of `inner` for which `decide` returns a score.
class DecidingMatcher final : public Matcher {
 public:
    using Decide = std::function<std::optional<float>(DocumentScript* script, DocId doc, float score)>;

    // `script` may be null. `score_max` is the score of a document whose failure is deferred.
    DecidingMatcher(MatcherPtr inner, const IndexScript* script, const Plan& plan, Workspace* workspace, Decide decide,
                    float score_max)
        : inner_(std::move(inner)),
          workspace_(workspace),
          decide_(std::move(decide)),
          score_max_(score_max),
          is_negated_(workspace->is_negated) {
        cost = std::min<uint64_t>(inner_->cost, workspace->segment.doc_count()) * kScriptCost + inner_->cost;
        is_slow_to_select = true;
        workspace->reserve(sizeof(DecidingMatcher));
        if (script != nullptr) script_.emplace(*script, plan.level, workspace->budget).enter(workspace->segment);
    }

    DocId first(DocId from) override { return inner_->first(from); }
    void collect(DocId from, DocId to, float /*min_score*/, WindowHits* out) override {
        inner_->collect(from, to, 0, out);
        filter(out);
    }
    void select(std::span<const DocId> docs, WindowHits* out) override {
        inner_->select(docs, out);
        filter(out);
    }
    float max_score(DocId /*from*/, DocId /*to*/) override { return score_max_; }

 private:
    void filter(WindowHits* hits) {
        for (uint32_t i = 0, count = std::exchange(hits->size, 0); i < count; ++i) {
            const DocId doc = hits->docs[i];
            try {
                const std::optional<float> score = decide_(script_ ? &*script_ : nullptr, doc, hits->scores[i]);
                if (score) hits->add(doc, *score);
            } catch (const Error& error) {
                workspace_->defer_failure(doc, error);
                if (!is_negated_) hits->add(doc, score_max_);
            }
        }
    }

    MatcherPtr inner_;
    Workspace* workspace_;
    std::optional<DocumentScript> script_;
    Decide decide_;
    float score_max_;
    bool is_negated_;
};

struct ScriptFilter final : Extension {
    MatcherPtr match(const Plan& plan, bool /*is_scored*/, uint32_t /*depth*/, Workspace* workspace) const override {
        MatcherPtr all = match_everything(workspace);
        if (all == nullptr) return nullptr;
        all->cost = workspace->segment.doc_count();
        const auto decide = [boost = plan.boost](DocumentScript* filter, DocId doc, float /*score*/) {
            return filter->at(doc).evaluate().integer != 0 ? std::optional(boost) : std::nullopt;
        };
        return std::make_unique<DecidingMatcher>(std::move(all), &script, plan, workspace, decide, plan.boost);
    }
    std::string describe(const Query& /*query*/) const override {
        return str_cat("ScriptQuery(", script.script->source(), ')');
    }

    IndexScript script;
};

struct ScriptScore final : Extension {
    // The boost applies to the script's result, and not to `_score`.
    bool prepare(Planner* planner, Plan* plan) const override {
        const bool is_scored = (plan->is_scored || min_score) && script.script->uses_score();
        plan->children.push_back(planner->plan(plan->query->clauses[0].query, 1, is_scored));
        return true;
    }

    MatcherPtr match(const Plan& plan, bool is_scored, uint32_t depth, Workspace* workspace) const override {
        MatcherPtr inner = make_matcher(plan.children[0], is_scored || min_score, depth, workspace);
        if (inner == nullptr || (!is_scored && !min_score)) return inner;
        const auto decide = [this, boost = plan.boost](DocumentScript* scorer, DocId doc, float score) {
            const double result = scorer->at(doc).evaluate(script.script->uses_score() ? score : 0).real;
            if (!(result >= 0)) {
                illegal_argument("script_score script returned an invalid score [", java_text(result), "] for doc [",
                                 doc, "]. Must be a non-negative score!");
            }
            const auto plain = static_cast<float>(std::min<double>(result, kScriptedScoreMax));
            const float boosted = std::min(plain * boost, kScriptedScoreMax);
            return boosted >= min_score.value_or(0) ? std::optional(boosted) : std::nullopt;
        };
        return std::make_unique<DecidingMatcher>(std::move(inner), &script, plan, workspace, decide, kScriptedScoreMax);
    }

    std::string describe(const Query& query) const override {
        return str_cat("script score (", describe_query(*query.clauses[0].query), ", script: ", script.script->source(),
                       ')');
    }

    IndexScript script;
    std::optional<float> min_score;
};

// The union of some terms, with the sum of their scores. It also counts the terms of each match.
class CountingMatcher final : public Matcher {
 public:
    CountingMatcher(std::vector<MatcherPtr> terms, Workspace* workspace)
        : terms_(std::move(terms)), workspace_(workspace) {
        for (const MatcherPtr& term : terms_) cost += term->cost;
    }

    DocId first(DocId from) override {
        DocId least = kNoMoreDocs;
        for (const MatcherPtr& term : terms_) least = std::min(least, term->first(from));
        return least;
    }
    void collect(DocId from, DocId to, float /*min_score*/, WindowHits* out) override {
        unite(from, to, out, [&](Matcher* term) { term->collect(from, to, 0, out); });
    }
    void select(std::span<const DocId> docs, WindowHits* out) override {
        unite(docs.front(), docs.back() + 1, out, [&](Matcher* term) { term->select(docs, out); });
    }
    uint32_t count(DocId doc) const { return counts_[doc % kWindowDocs]; }  // Of a match of the last call.

 private:
    template <typename Find>
    void unite(DocId from, DocId to, WindowHits* out, const Find& find) {
        std::fill_n(&counts_[from % kWindowDocs], to - from, 0);
        std::fill_n(&sums_[from % kWindowDocs], to - from, 0);
        for (const MatcherPtr& term : terms_) {
            find(term.get());
            workspace_->budget->work(1 + out->size);
            for (uint32_t i = 0; i < out->size; ++i) {
                ++counts_[out->docs[i] % kWindowDocs];
                sums_[out->docs[i] % kWindowDocs] += out->scores[i];
            }
        }
        out->size = 0;
        for (DocId doc = from; doc < to; ++doc) {
            if (count(doc) > 0) out->add(doc, static_cast<float>(sums_[doc % kWindowDocs]));
        }
    }

    std::vector<MatcherPtr> terms_;
    Workspace* workspace_;
    std::array<uint32_t, kWindowDocs> counts_ = {};
    std::array<double, kWindowDocs> sums_ = {};
};

// Its clauses are the terms. A document without a required number does not match.
struct TermsSet final : Extension {
    MatcherPtr match(const Plan& plan, bool is_scored, uint32_t depth, Workspace* workspace) const override {
        std::vector<MatcherPtr> terms;
        for (const Plan& child : plan.children) {
            if (MatcherPtr term = make_matcher(child, is_scored, depth + 1, workspace))
                terms.push_back(std::move(term));
        }
        if (terms.empty()) return nullptr;
        workspace->reserve(sizeof(CountingMatcher));
        auto counter = std::make_unique<CountingMatcher>(std::move(terms), workspace);
        const auto column = std::make_shared<NumericColumn>(workspace->segment.numbers(count_field));
        const auto decide = [this, column, counts = counter.get()](DocumentScript* counting, DocId doc, float score) {
            const std::optional<int64_t> required =
                counting != nullptr ? of_script(counting, doc) : of_field(*column, doc);
            return required && counts->count(doc) >= *required ? std::optional(score) : std::nullopt;
        };
        return std::make_unique<DecidingMatcher>(std::move(counter), script.script ? &script : nullptr, plan, workspace,
                                                 decide, kScriptedScoreMax);
    }

    static std::optional<int64_t> of_script(DocumentScript* counting, DocId doc) {
        ScriptRunner& runner = counting->at(doc);
        return runner.run([&](painless::Machine& machine) {
            const painless::Value result = runner.execute();
            if (result.is_null()) return std::optional<int64_t>();
            return std::optional(machine.cast(result, painless::Type::kLong, true).integer);
        });
    }

    std::optional<int64_t> of_field(NumericColumn& column, DocId doc) const {
        const std::optional<int64_t> stored = column.first(doc);
        if (!stored || !is_floating) return stored;
        return convert_number(painless::Value::of_double(double_of_sortable(*stored)), painless::Type::kLong).integer;
    }

    std::string describe(const Query& query) const override {
        std::string text = "CoveringQuery(queries=[";
        for (const Clause& clause : query.clauses) {
            str_append(&text, &clause == query.clauses.data() ? "" : ", ", describe_query(*clause.query));
        }
        return str_cat(text, "], minimumNumberMatch=", script.script ? script.script->source() : count_field, ')');
    }

    IndexScript script;
    std::string count_field;  // Without a script.
    bool is_floating = false;
};

IndexScript script_of_query(const Json& json, ScriptContext context, const QueryBuilder& builder) {
    return {Script::compile(json, context, builder.budget()), builder.context()};
}

void read_required_count(const Parameters& parameters, const QueryBuilder& builder, size_t terms, TermsSet* query) {
    const Json* script = parameters.find("minimum_should_match_script");
    const Json* name = parameters.scalar("minimum_should_match_field");
    if ((script == nullptr) == (name == nullptr)) {
        illegal_argument("[terms_set] needs either [minimum_should_match_field] or [minimum_should_match_script]");
    }
    if (script != nullptr) {
        ScriptRequest::parse(*script);
        Json counted = script->is_string() ? Json::object({{"source", *script}}) : *script;
        counted["params"]["num_terms"] = terms;
        query->script = script_of_query(counted, ScriptContext::kTermsSet, builder);
    } else if (builder.has_mapping()) {
        const Field* field = builder.find(name->text());
        if (field == nullptr)
            throw builder.shard_error(str_cat("failed to find minimum_should_match field [", name->text(), "]"));
        field->require_aggregatable();
        if (!field->is_number()) illegal_argument("[minimum_should_match_field] needs a numeric field");
        query->count_field = field->path;
        query->is_floating = field->is_floating();
    }
}

}  // namespace

QueryPtr parse_script(QueryParser* parser, const Json& body) {
    const Parameters parameters("script", body, "script");
    if (parameters.find("script") == nullptr) parsing_error("script must be provided with a [script] filter");
    auto query = std::make_shared<ScriptFilter>();
    query->script = script_of_query(body.get("script"), ScriptContext::kFilter, parser->builder);
    return parser->finish(parser->builder.extended(std::move(query)), parameters);
}

QueryPtr parse_painless_score(QueryParser* parser, const Parameters& parameters) {
    auto query = std::make_shared<ScriptScore>();
    const QueryPtr inner = parser->parse(*parameters.find("query"));
    query->script = script_of_query(*parameters.find("script"), ScriptContext::kScore, parser->builder);
    if (parameters.find("min_score") != nullptr) query->min_score = parameters.number("min_score", 0);
    return parser->finish(parser->builder.extended(std::move(query), {{inner, Occur::kMust}}), parameters);
}

QueryPtr parse_terms_set(QueryParser* parser, const Json& body) {
    const Parameters parameters =
        Parameters::of_field("terms_set", body, "terms minimum_should_match_field minimum_should_match_script");
    const Json* terms = parameters.find("terms");
    if (terms == nullptr || !terms->is_array()) parsing_error("[terms_set] needs an array of [terms]");
    if (terms->items().size() > kClausesMax) fail_too_many_clauses();
    QueryBuilder& builder = parser->builder;
    auto query = std::make_shared<TermsSet>();
    read_required_count(parameters, builder, terms->items().size(), query.get());
    const Field* field = builder.find(parameters.field());
    std::vector<Clause> clauses;
    for (const Json& term : terms->items()) {
        term.as_string("terms");
        if (field != nullptr) clauses.push_back({builder.term(*field, term), Occur::kShould});
    }
    if (clauses.empty()) return parser->finish(builder.none("no terms to match"), parameters);
    return parser->finish(builder.extended(std::move(query), std::move(clauses)), parameters);
}

}  // namespace sandstore::search::queries
