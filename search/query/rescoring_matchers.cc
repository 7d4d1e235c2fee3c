// Matchers that change only the scores of another one.
#include <algorithm>
#include <cfloat>

#include "search/query/matcher.h"

namespace sandstore::search::queries {
namespace {

class ConstantScoreMatcher final : public Matcher {
 public:
    ConstantScoreMatcher(MatcherPtr inner, float score) : inner_(std::move(inner)), score_(score) {
        cost = inner_->cost;
        is_slow_to_select = inner_->is_slow_to_select;
        crosses_windows = inner_->crosses_windows;
    }

    DocId first(DocId from) override { return inner_->first(from); }
    DocId reach(DocId from, uint32_t hits_max) override { return inner_->reach(from, hits_max); }
    void collect(DocId from, DocId to, float min_score, WindowHits* out) override {
        out->size = 0;
        if (score_ >= min_score) inner_->collect(from, to, 0, out);
        std::fill_n(out->scores.begin(), out->size, score_);
    }
    void select(std::span<const DocId> docs, WindowHits* out) override {
        inner_->select(docs, out);
        std::fill_n(out->scores.begin(), out->size, score_);
    }
    float max_score(DocId /*from*/, DocId /*to*/) override { return score_; }

 private:
    MatcherPtr inner_;
    float score_;
};

// The boosting query. The scores of `positive` do not include the boost.
class DemotingMatcher final : public Matcher {
 public:
    DemotingMatcher(MatcherPtr positive, MatcherPtr negative, const Plan& plan, uint32_t depth, Workspace* workspace)
        : positive_(std::move(positive)),
          negative_(std::move(negative)),
          factor_(plan.query->factor),
          boost_(plan.boost),
          depth_(depth),
          workspace_(workspace) {
        cost = positive_->cost;
        is_slow_to_select = true;
    }

    DocId first(DocId from) override { return positive_->first(from); }
    void collect(DocId from, DocId to, float /*min_score*/, WindowHits* out) override {
        positive_->collect(from, to, 0, out);
        rescore(out);
    }
    void select(std::span<const DocId> docs, WindowHits* out) override {
        positive_->select(docs, out);
        rescore(out);
    }
    float max_score(DocId from, DocId to) override {
        return scaled(positive_->max_score(from, to), std::max(factor_, 1.0));
    }

 private:
    float scaled(float score, double factor) const {
        return static_cast<float>(std::min<double>(score * factor * boost_, FLT_MAX / 4096));
    }

    void rescore(WindowHits* hits) {
        WindowHits& demoted = workspace_->hits(depth_);
        demoted.size = 0;
        if (negative_ != nullptr && hits->size > 0) negative_->select(hits->span(), &demoted);
        for (uint32_t i = 0, next = 0; i < hits->size; ++i) {
            const bool is_demoted = next < demoted.size && demoted.docs[next] == hits->docs[i];
            next += is_demoted ? 1 : 0;
            hits->scores[i] = scaled(hits->scores[i], is_demoted ? factor_ : 1);
        }
    }

    MatcherPtr positive_;
    MatcherPtr negative_;
    double factor_;
    double boost_;
    uint32_t depth_;
    Workspace* workspace_;
};

}  // namespace

MatcherPtr with_constant_score(MatcherPtr matcher, float score) {
    if (matcher == nullptr) return nullptr;
    return std::make_unique<ConstantScoreMatcher>(std::move(matcher), score);
}

MatcherPtr with_demotion(MatcherPtr positive, MatcherPtr negative, const Plan& plan, uint32_t depth,
                         Workspace* workspace) {
    return std::make_unique<DemotingMatcher>(std::move(positive), std::move(negative), plan, depth, workspace);
}

}  // namespace sandstore::search::queries
