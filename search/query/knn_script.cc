// The script_score query with the one script that needs no interpreter: knn_score, which scores by a vector.
#include <algorithm>
#include <cfloat>

#include "search/query/extension.h"
#include "search/query/parser.h"
#include "search/query/vector_scorer.h"

namespace sandstore::search::queries {
namespace {

constexpr float kScriptScoreMax = FLT_MAX / 4096;

// A document without a vector scores 0.
class VectorScoreMatcher final : public Matcher {
 public:
    VectorScoreMatcher(MatcherPtr inner, const VectorTarget& target, float boost, float min_score, Workspace* workspace)
        : inner_(std::move(inner)),
          scorer_(target, workspace->segment, workspace->budget),
          boost_(boost),
          min_score_(min_score) {
        cost = inner_->cost;
        is_slow_to_select = true;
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
    float max_score(DocId /*from*/, DocId /*to*/) override { return kScriptScoreMax; }

 private:
    void rescore(WindowHits* hits) {
        scorer_.score(hits->span(), hits->scores.data());
        for (float& score : std::span(hits->scores.data(), hits->size)) {
            score = std::min(std::max(score, 0.0F) * boost_, kScriptScoreMax);
        }
        hits->drop_below(min_score_);
    }

    MatcherPtr inner_;
    VectorScorer scorer_;
    float boost_;
    float min_score_;
};

class KnnScriptQuery final : public Extension {
 public:
    MatcherPtr match(const Plan& plan, bool is_scored, uint32_t depth, Workspace* workspace) const override {
        MatcherPtr inner = make_matcher(plan.children[0], false, depth, workspace);
        if (inner == nullptr || (!is_scored && min_score <= 0)) return inner;
        workspace->reserve(sizeof(VectorScoreMatcher) + VectorColumn::kRunBytesMax);
        return std::make_unique<VectorScoreMatcher>(std::move(inner), target, plan.boost, min_score, workspace);
    }

    std::string describe(const Query& query) const override {
        return str_cat("script score (", describe_query(*query.clauses[0].query), ", script: knn_score of ",
                       target.field, ')');
    }

    VectorTarget target;
    float min_score = 0;
};

void read_knn_script(const Json& params, const QueryBuilder& builder, VectorTarget* target) {
    for (const std::string_view name : {"field", "query_value", "space_type"}) {
        if (params.get(name).is_null()) illegal_argument("Missing parameter [", name, "]");
    }
    const std::string& space_name = params.get("space_type").text();
    if (space_name == "hammingbit") unsupported("the space type [hammingbit]; use [hamming] on a binary knn_vector");
    const std::optional<VectorSpace> space = find_vector_space(space_name);
    if (!space) illegal_argument("Invalid space type. Please refer to the available space types.");
    const Field* field = builder.find(params.get("field").text());
    if (field == nullptr || field->type != FieldType::kKnnVector) {
        illegal_argument("Incompatible field_type for ", space_name, " space. The field type must be knn_vector.");
    }
    if ((space == VectorSpace::kHamming) != (field->vector.data == VectorOptions::Data::kBinary)) {
        illegal_argument("Incompatible field_type for ", space_name, " space. The data type [BINARY] needs the space ",
                         "[hamming], and the other way round.");
    }
    *target = {field->path, *space, parse_vector(params.get("query_value"))};
    if (target->values.size() != field->vector.size()) {
        fail(400, "illegal_state_exception", "Object's length=", target->values.size(),
             " does not match the expected length=", field->vector.size(), ".");
    }
    field->vector.check_values(target->values, *space);
    builder.budget()->reserve(target->values.size() * sizeof(float), "the query");
}

}  // namespace

QueryPtr parse_script_score(QueryParser* parser, const Json& body) {
    const Parameters parameters("script_score", body, "query script min_score");
    for (const std::string_view name : {"query", "script"}) {
        if (parameters.find(name) == nullptr) illegal_argument("Required [", name, "]");
    }
    const Json& script = body.get("script");
    if (script.get("lang").text() != "knn") return parse_painless_score(parser, parameters);
    if (script.get("source").text() != "knn_score") unsupported("scripts in the language [knn], except [knn_score]");
    for (const Json::Member& member : script.members()) {
        if (has_word("lang source params", member.key)) continue;
        fail(400, "x_content_parse_exception", "[script] unknown field [", member.key, "]");
    }
    auto scored = std::make_shared<KnnScriptQuery>();
    scored->min_score = parameters.number("min_score", 0);
    const QueryPtr inner = parser->parse(body.get("query"));
    if (parser->builder.has_mapping()) read_knn_script(script.get("params"), parser->builder, &scored->target);
    return parser->finish(parser->builder.extended(scored, {{inner, Occur::kFilter}}), parameters);
}

}  // namespace sandstore::search::queries
