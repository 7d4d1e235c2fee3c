// Required, excluded and optional clauses. The cheapest required clause finds the candidates of a window, and the
// others only test them.
#include <algorithm>

#include "search/query/matcher.h"

namespace sandstore::search::queries {
namespace {

class ConjunctionMatcher final : public Matcher {
 public:
    ConjunctionMatcher(ConjunctionClauses clauses, uint32_t depth, Workspace* workspace)
        : clauses_(std::move(clauses)), depth_(depth), workspace_(workspace) {
        for (const MatcherPtr& matcher : clauses_.scored) required_.push_back({matcher.get(), true, 0});
        for (const MatcherPtr& matcher : clauses_.filters) required_.push_back({matcher.get(), false, 0});
        std::sort(required_.begin(), required_.end(),
                  [](const Required& a, const Required& b) { return a.matcher->cost < b.matcher->cost; });
        cost = required_[0].matcher->cost;
        for (size_t i = 1, quick = 1; i < required_.size(); ++i) {
            if (!required_[i].matcher->is_slow_to_select) std::swap(required_[quick++], required_[i]);
        }
        for (const Required& clause : required_)
            is_slow_to_select = is_slow_to_select || clause.matcher->is_slow_to_select;
        crosses_windows = clauses_.optional == nullptr || clauses_.optional->crosses_windows;
        for (const Required& clause : required_) crosses_windows = crosses_windows && clause.matcher->crosses_windows;
        for (const MatcherPtr& clause : clauses_.excluded) crosses_windows = crosses_windows && clause->crosses_windows;
    }

    DocId reach(DocId from, uint32_t hits_max) override { return required_[0].matcher->reach(from, hits_max); }

    DocId first(DocId from) override {
        DocId latest = from;
        for (const Required& clause : required_) latest = std::max(latest, clause.matcher->first(from));
        return latest;
    }

    void collect(DocId from, DocId to, float min_score, WindowHits* out) override {
        out->size = 0;
        if (min_score > 0 && max_score(from, to) < min_score) return;
        const Required& lead = required_[0];
        lead.matcher->collect(from, to, lead.is_scored ? remaining_score(min_score, lead.later_bound) : 0, out);
        if (out->size == 0) return;
        Candidates& candidates = workspace_->candidates(depth_);
        if (clauses_.scored.empty() && clauses_.excluded.empty() && clauses_.optional == nullptr) {
            // Without scores to carry along, the hits of one filter are the candidates of the next.
            for (size_t i = 1; i < required_.size() && out->size > 0; ++i) {
                std::copy_n(out->docs.begin(), out->size, candidates.docs.begin());
                required_[i].matcher->select({candidates.docs.data(), out->size}, out);
            }
            return;
        }
        candidates.assign(*out, lead.is_scored);
        narrow(1, min_score, &candidates, out);
    }

    void select(std::span<const DocId> docs, WindowHits* out) override {
        Candidates& candidates = workspace_->candidates(depth_);
        candidates.assign(docs);
        narrow(0, 0, &candidates, out);
    }

    // Also sets each clause's `later_bound`.
    float max_score(DocId from, DocId to) override {
        const float optional = clauses_.optional == nullptr ? 0 : clauses_.optional->max_score(from, to);
        double sum = 0;
        for (size_t i = required_.size(); i-- > 0;) {
            required_[i].later_bound = sum + optional;
            if (required_[i].is_scored) sum += required_[i].matcher->max_score(from, to);
        }
        return static_cast<float>(sum) + optional;
    }

 private:
    struct Required {
        Matcher* matcher;
        bool is_scored;
        double later_bound;  // The most that the clauses after this one add to a score in the current window.
    };

    // Applies the required clauses from `start` on, and then the others. `out` doubles as scratch space.
    void narrow(size_t start, float min_score, Candidates* candidates, WindowHits* out) {
        for (size_t i = start; i < required_.size(); ++i) {
            if (i > 0) candidates->drop_below(remaining_score(min_score, required_[i - 1].later_bound));
            if (candidates->size == 0) break;
            required_[i].matcher->select(candidates->span(), out);
            candidates->keep(*out, required_[i].is_scored);
        }
        candidates->drop_below(remaining_score(min_score, required_.back().later_bound));
        for (const MatcherPtr& excluded : clauses_.excluded) {
            if (candidates->size == 0) break;
            excluded->select(candidates->span(), out);
            candidates->remove(*out);
        }
        if (clauses_.optional != nullptr && candidates->size > 0) {
            clauses_.optional->select(candidates->span(), out);
            // Lucene rounds the sum of the required clauses before it adds the optional ones.
            for (uint32_t i = 0; i < candidates->size; ++i)
                candidates->sums[i] = static_cast<float>(candidates->sums[i]);
            candidates->add(*out);
        }
        candidates->write(out);
    }

    ConjunctionClauses clauses_;
    std::vector<Required> required_;  // In the order of evaluation.
    uint32_t depth_;
    Workspace* workspace_;
};

}  // namespace

MatcherPtr match_all_of(ConjunctionClauses clauses, uint32_t depth, Workspace* workspace) {
    for (const MatcherPtr& excluded : clauses.excluded) {
        if (excluded->matches_all) return nullptr;
    }
    std::erase_if(clauses.filters, [](const MatcherPtr& filter) { return filter->matches_all; });
    if (clauses.scored.empty() && clauses.filters.empty()) clauses.filters.push_back(match_everything(workspace));
    if (clauses.scored.size() + clauses.filters.size() == 1 && clauses.excluded.empty() && !clauses.optional) {
        return std::move(clauses.scored.empty() ? clauses.filters[0] : clauses.scored[0]);
    }
    return std::make_unique<ConjunctionMatcher>(std::move(clauses), depth, workspace);
}

}  // namespace sandstore::search::queries
