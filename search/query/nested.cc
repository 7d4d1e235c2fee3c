// The nested query: runs a query on the objects of a nested field, and combines their scores for each parent.
#include "search/query/nested.h"

#include <algorithm>
#include <cfloat>

#include "search/mapping/mapping.h"
#include "search/query/extension.h"
#include "search/query/parser.h"
#include "search/store/nested_objects.h"

namespace sandstore::search {

namespace queries {
namespace {

enum class NestedScoring : uint8_t { kNone, kAvg, kMax, kSum, kMin };
constexpr std::string_view kNestedScoringNames[][2] = {{"none", "None"},
                                                       {"avg", "Avg"},
                                                       {"max", "Max"},
                                                       {"sum", "Total"},
                                                       {"min", "Min"}};  // In requests and in explanations.
constexpr float kNestedScoreMax = FLT_MAX / 4096;

struct CombinedScore {
    void add(NestedScoring mode, float score) {
        if (count++ == 0 || mode == NestedScoring::kAvg || mode == NestedScoring::kSum) {
            value += score;
        } else {
            value = mode == NestedScoring::kMax ? std::max<double>(value, score) : std::min<double>(value, score);
        }
    }
    float result(NestedScoring mode) const {
        if (mode == NestedScoring::kNone) return 0;
        return static_cast<float>(
            std::min<double>(mode == NestedScoring::kAvg ? value / count : value, kNestedScoreMax));
    }

    double value = 0;
    uint32_t count = 0;
};

class NestedMatcher final : public Matcher {
 public:
    NestedMatcher(NestedRanges ranges, NestedScoring mode, Workspace* parents)
        : ranges_(std::move(ranges)),
          mode_(mode),
          parents_(parents),
          workspace_(*ranges_.objects(), parents->index, parents->budget) {
        workspace_.is_negated = parents->is_negated;
        is_slow_to_select = true;
    }

    // Returns false if no object can match.
    bool open(const Plan& plan, const std::string& path) {
        const TermInfo of_path = workspace_.segment.find_term(kNestedPathField, path).value_or(TermInfo{});
        if (of_path.doc_frequency == 0) return false;
        const bool is_scored = mode_ != NestedScoring::kNone;
        objects_ = make_matcher(plan, is_scored, 2, &workspace_);
        if (objects_ == nullptr) return false;
        if (of_path.doc_frequency < workspace_.segment.doc_count()) {
            ConjunctionClauses clauses;
            (is_scored ? clauses.scored : clauses.filters).push_back(std::move(objects_));
            clauses.filters.push_back(match_term(of_path, nullptr, &workspace_));
            objects_ = match_all_of(std::move(clauses), 1, &workspace_);
        }
        cost = objects_->cost;
        if (is_scored)
            max_score_ = mode_ == NestedScoring::kSum ? kNestedScoreMax : objects_->max_score(0, kNoMoreDocs);
        return true;
    }

    DocId first(DocId from) override {
        if (from == selected_) return from;
        const DocId end = workspace_.segment.doc_count();
        DocId object = from < parent_count ? ranges_.begin(from) : end;
        if (object < end) object = objects_->first(object);
        return object < end ? ranges_.parent_of(object) : kNoMoreDocs;
    }

    void collect(DocId from, DocId to, float /*min_score*/, WindowHits* out) override {
        if (repeat_selected(from, out)) ++from;
        WindowHits& hits = workspace_.hits(0);
        for (DocId object = ranges_.begin(from), end = ranges_.begin(to); object < end;) {
            object = objects_->first(object);
            if (object >= end) break;
            const DocId to_object = std::min(end, window_end(object));
            objects_->collect(object, to_object, 0, &hits);
            join(hits, out);
            object = to_object;
        }
        end_parent(out);
    }

    void select(std::span<const DocId> docs, WindowHits* out) override {
        Candidates& objects = workspace_.candidates(0);
        WindowHits& hits = workspace_.hits(0);
        const auto flush = [&] {
            objects_->select(objects.span(), &hits);
            join(hits, out);
            objects.size = 0;
        };
        for (const DocId doc : docs.subspan(repeat_selected(docs[0], out) ? 1 : 0)) {
            for (DocId object = ranges_.begin(doc), end = ranges_.begin(doc + 1); object < end; ++object) {
                if (objects.size > 0 && objects.docs[0] / kWindowDocs != object / kWindowDocs) flush();
                objects.docs[objects.size++] = object;
            }
        }
        if (objects.size > 0) flush();
        end_parent(out);
        selected_ = docs.back();
        selected_score_.reset();
        if (out->size > 0 && out->docs[out->size - 1] == selected_) selected_score_ = out->scores[out->size - 1];
    }

    float max_score(DocId /*from*/, DocId /*to*/) override { return max_score_; }

    DocId parent_count = 0;

 private:
    // Starts `out`. A call may concern the last selected document again, but the matcher of its objects has moved on.
    bool repeat_selected(DocId doc, WindowHits* out) const {
        out->size = 0;
        if (doc == selected_ && selected_score_) out->add(doc, *selected_score_);
        return doc == selected_;
    }

    void join(const WindowHits& hits, WindowHits* out) {
        workspace_.budget->work(hits.size);
        for (const auto& [object, error] : std::exchange(workspace_.failures, {})) {
            // Below must_not, a failure has made the object miss.
            if (std::ranges::binary_search(hits.span(), object) != workspace_.is_negated) {
                parents_->defer_failure(ranges_.parent_of(object), error);
            }
        }
        for (uint32_t i = 0; i < hits.size; ++i) {
            if (score_.count == 0 || hits.docs[i] >= parent_end_) {
                end_parent(out);
                parent_ = ranges_.parent_of(hits.docs[i]);
                parent_end_ = ranges_.begin(parent_ + 1);
            }
            score_.add(mode_, hits.scores[i]);
        }
    }

    void end_parent(WindowHits* out) {
        if (score_.count > 0 && out->size < kWindowDocs) out->add(parent_, score_.result(mode_));
        score_ = {};
    }

    NestedRanges ranges_;
    NestedScoring mode_;
    Workspace* parents_;
    Workspace workspace_;
    MatcherPtr objects_;
    float max_score_ = 0;
    DocId parent_ = 0;  // The one whose objects are being joined.
    DocId parent_end_ = 0;
    CombinedScore score_;
    DocId selected_ = kNoMoreDocs;
    std::optional<float> selected_score_;  // Empty if it did not match.
};

class NestedQuery final : public Extension {
 public:
    bool prepare(Planner* planner, Plan* plan) const override {
        if (level <= plan->level) return true;  // It can match only the documents above the objects.
        plan->children.push_back(
            planner->plan_at(level, clause.query, plan->boost, plan->is_scored && mode != NestedScoring::kNone));
        return true;
    }

    MatcherPtr match(const Plan& plan, bool is_scored, uint32_t /*depth*/, Workspace* workspace) const override {
        if (plan.children.empty()) return nullptr;
        NestedRanges ranges(workspace->segment, level - plan.level);
        if (ranges.objects() == nullptr) return nullptr;
        workspace->reserve(sizeof(NestedMatcher));
        auto matcher =
            std::make_unique<NestedMatcher>(std::move(ranges), is_scored ? mode : NestedScoring::kNone, workspace);
        matcher->parent_count = workspace->segment.doc_count();
        if (!matcher->open(plan.children[0], clause.path)) return nullptr;
        return matcher;
    }

    Explained explain(const Plan& plan, DocId doc, Workspace* workspace) const override {
        Explained best{false, 0, explanation(0.0F, "Not a match")};
        if (plan.children.empty()) return best;
        NestedRanges ranges(workspace->segment, level - plan.level);
        if (ranges.objects() == nullptr) return best;
        Workspace objects(*ranges.objects(), workspace->index, workspace->budget);
        Postings of_path =
            objects.segment.postings(objects.segment.find_term(kNestedPathField, clause.path).value_or(TermInfo{}));
        const DocId begin = ranges.begin(doc);
        const DocId end = ranges.begin(doc + 1);
        CombinedScore score;
        for (DocId object = of_path.advance(begin); object < end; object = of_path.next()) {
            Explained child = explain_plan(plan.children[0], object, &objects);
            if (!child.is_match) continue;
            score.add(mode, child.score);
            const bool is_better = mode == NestedScoring::kMin ? child.score < best.score : child.score > best.score;
            if (!best.is_match || is_better) best = std::move(child);
        }
        if (!best.is_match) return best;
        return {true, score.result(mode),
                explanation(score.result(mode),
                            str_cat("Score based on ", score.count, " child docs in range from ", begin, " to ",
                                    end - 1, ", using score mode ", kNestedScoringNames[static_cast<size_t>(mode)][1]),
                            Json::array({best.tree}))};
    }

    std::string describe(const Query& /*query*/) const override {
        return str_cat("ToParentBlockJoinQuery (", describe_query(*clause.query), ')');
    }

    NestedClause clause;
    uint32_t level = 0;
    NestedScoring mode = NestedScoring::kAvg;
};

void add_nested_clauses(const Query& query, std::vector<const NestedClause*>* found) {
    if (const auto* nested = dynamic_cast<const NestedQuery*>(query.extension.get())) {
        return found->push_back(&nested->clause);
    }
    for (const Clause& clause : query.clauses) {
        if (clause.occur != Occur::kMustNot) add_nested_clauses(*clause.query, found);
    }
}

}  // namespace

QueryPtr parse_nested(QueryParser* parser, const Json& body) {
    const Parameters parameters("nested", body, "path query score_mode ignore_unmapped inner_hits");
    auto nested = std::make_shared<NestedQuery>();
    const std::string mode = parameters.text("score_mode", "avg");
    const auto* named = std::ranges::find_if(kNestedScoringNames, [&](const auto& names) { return names[0] == mode; });
    if (named == std::end(kNestedScoringNames)) illegal_argument("No score mode for child query [", mode, "] found");
    nested->mode = static_cast<NestedScoring>(named - kNestedScoringNames);
    for (const std::string_view name : {"path", "query"}) {
        if (parameters.find(name) == nullptr) illegal_argument("[nested] requires '", name, "' field");
    }
    NestedClause& clause = nested->clause;
    clause = {parameters.text("path"), parser->parse(body.get("query")), body.get("inner_hits")};
    if (!clause.inner_hits.is_null()) clause.inner_hits.as_object("inner_hits");
    const bool ignores_unmapped = parameters.flag("ignore_unmapped", false);
    QueryBuilder& builder = parser->builder;
    if (!builder.has_mapping() || (ignores_unmapped && !builder.context().mapping->find_object(clause.path))) {
        return parser->finish(builder.unmapped(clause.path), parameters);
    }
    try {
        nested->level = require_nested_field(clause.path, builder.context()).nested_level;
    } catch (const Error& error) {
        fail(400, "illegal_state_exception", error.reason);
    }
    return parser->finish(builder.extended(nested, {{clause.query, Occur::kMust}}), parameters);
}

}  // namespace queries

const Field& require_nested_field(std::string_view path, const QueryContext& context) {
    const Field* field = context.mapping->find_object(path);
    if (field != nullptr && field->type == FieldType::kNested) return *field;
    throw queries::QueryBuilder(context).shard_error(
        field == nullptr ? str_cat("[nested] failed to find nested object under path [", path, "]")
                         : str_cat("[nested] nested object under path [", path, "] is not of nested type"));
}

QueryPtr nested_objects_query(const std::string& path, QueryPtr query) {
    auto of_path = std::make_shared<Query>();
    of_path->kind = Query::Kind::kTerm;
    of_path->field = kNestedPathField;
    of_path->terms = {path};
    return filtered_query(std::move(query), std::move(of_path));
}

std::vector<const NestedClause*> nested_clauses(const Query& query) {
    std::vector<const NestedClause*> found;
    queries::add_nested_clauses(query, &found);
    return found;
}

}  // namespace sandstore::search
