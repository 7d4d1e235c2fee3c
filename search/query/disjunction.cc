// Optional clauses, and dis_max. The hits of all clauses are added up in an array that covers the window.
//
// With a minimum score, a sum uses block-max MaxScore (Turtle and Flood, 1995): clauses whose bounds in the window add
// up to less than the minimum cannot produce a competitive hit by themselves, so they only test the others' hits.
#include <algorithm>
#include <bit>

#include "search/query/matcher.h"

namespace sandstore::search::queries {
namespace {

class DisjunctionMatcher final : public Matcher {
 public:
    DisjunctionMatcher(std::vector<MatcherPtr> clauses, const DisjunctionOptions& options, uint32_t depth,
                       Workspace* workspace)
        : clauses_(std::move(clauses)),
          options_(options),
          is_sum_(options.tie_breaker == 1),
          depth_(depth),
          workspace_(workspace) {
        for (const MatcherPtr& clause : clauses_) {
            cost += clause->cost;
            is_slow_to_select = is_slow_to_select || clause->is_slow_to_select;
            bounded_.push_back({clause.get(), 0});
        }
    }

    DocId first(DocId from) override {
        DocId earliest = kNoMoreDocs;
        for (size_t i = 0; i < clauses_.size() && earliest != from; ++i)
            earliest = std::min(earliest, clauses_[i]->first(from));
        return earliest;
    }

    void collect(DocId from, DocId to, float min_score, WindowHits* out) override {
        out->size = 0;
        if (min_score > 0 && max_score(from, to) < min_score) return;
        const size_t passive = min_score > 0 && is_sum_ && options_.minimum == 1 ? choose_passive(min_score) : 0;
        if (passive == bounded_.size()) return;
        Candidates& candidates = workspace_->candidates(depth_);
        const bool has_one_leader = passive + 1 == bounded_.size();
        for (size_t i = passive; i < bounded_.size(); ++i) {
            // A hit that a clause leaves out cannot reach the minimum, so its incomplete score is dropped at the end.
            const float needed =
                options_.tie_breaker == 0 ? min_score : remaining_score(min_score, bound_sum_ - bounded_[i].bound);
            bounded_[i].matcher->collect(from, to, needed, out);
            if (has_one_leader) candidates.assign(*out, true);
            if (!has_one_leader) accumulate(*out);
        }
        if (!has_one_leader) drain(from, &candidates);
        double unknown = 0;
        for (size_t i = 0; i < passive; ++i) unknown += bounded_[i].bound;
        for (size_t i = passive; i-- > 0; unknown -= bounded_[i].bound) {
            candidates.drop_below(remaining_score(min_score, unknown));
            if (candidates.size == 0) break;
            bounded_[i].matcher->select(candidates.span(), out);
            candidates.add(*out);
        }
        candidates.write(out);
        out->drop_below(min_score);
    }

    void select(std::span<const DocId> docs, WindowHits* out) override {
        for (const MatcherPtr& clause : clauses_) {
            clause->select(docs, out);
            accumulate(*out);
        }
        Candidates& candidates = workspace_->candidates(depth_);
        drain(docs[0], &candidates);
        candidates.write(out);
    }

    // Also sets the bound of each clause.
    float max_score(DocId from, DocId to) override {
        workspace_->budget->work(bounded_.size());
        bound_sum_ = 0;
        float best = 0;
        for (Bounded& clause : bounded_) {
            clause.bound = clause.matcher->max_score(from, to);
            bound_sum_ += clause.bound;
            best = std::max(best, clause.bound);
        }
        return static_cast<float>(is_sum_ ? bound_sum_ : blend(best, bound_sum_));
    }

 private:
    struct Bounded {
        Matcher* matcher;
        float bound;  // In the current window.
    };

    double blend(float best, double sum) const { return best + (sum - best) * options_.tie_breaker; }

    // Moves the clauses that only test to the front, and returns their number. Costly, low-scoring ones go first.
    size_t choose_passive(float min_score) {
        const auto merit = [](const Bounded& clause) {
            return clause.bound / static_cast<double>(clause.matcher->cost + 1);
        };
        std::sort(bounded_.begin(), bounded_.end(),
                  [&](const Bounded& a, const Bounded& b) { return merit(a) < merit(b); });
        size_t passive = 0;
        double sum = 0;
        for (Bounded& clause : bounded_) {
            if (static_cast<float>(sum + clause.bound) >= min_score) continue;
            sum += clause.bound;
            std::swap(bounded_[passive++], clause);
        }
        return passive;
    }

    void accumulate(const WindowHits& hits) {
        Accumulator& totals = workspace_->accumulator(depth_);
        for (const DocId doc : hits.span()) totals.present[doc % kWindowDocs / 64] |= uint64_t{1} << (doc % 64);
        if (options_.minimum > 1) {
            for (const DocId doc : hits.span()) ++totals.counts[doc % kWindowDocs];
        }
        if (!options_.is_scored) return;
        for (uint32_t i = 0; i < hits.size; ++i) totals.sums[hits.docs[i] % kWindowDocs] += hits.scores[i];
        if (is_sum_) return;
        for (uint32_t i = 0; i < hits.size; ++i) {
            float& best = totals.best[hits.docs[i] % kWindowDocs];
            best = std::max(best, hits.scores[i]);
        }
    }

    // Empties the accumulator of the window that holds `any_doc`.
    void drain(DocId any_doc, Candidates* out) {
        Accumulator& totals = workspace_->accumulator(depth_);
        const DocId base = any_doc / kWindowDocs * kWindowDocs;
        const uint32_t minimum = options_.minimum;
        uint32_t size = 0;
        for (uint32_t word = 0; word < totals.present.size(); ++word) {
            for (uint64_t bits = std::exchange(totals.present[word], 0); bits != 0; bits &= bits - 1) {
                const uint32_t slot = word * 64 + std::countr_zero(bits);
                const double sum = std::exchange(totals.sums[slot], 0);
                out->docs[size] = base + slot;
                out->sums[size] = is_sum_ ? sum : blend(std::exchange(totals.best[slot], 0), sum);
                size += minimum == 1 || std::exchange(totals.counts[slot], 0) >= minimum ? 1 : 0;
            }
        }
        out->size = size;
    }

    std::vector<MatcherPtr> clauses_;
    std::vector<Bounded> bounded_;
    double bound_sum_ = 0;
    DisjunctionOptions options_;
    bool is_sum_;
    uint32_t depth_;
    Workspace* workspace_;
};

}  // namespace

MatcherPtr match_any(std::vector<MatcherPtr> clauses, const DisjunctionOptions& options, uint32_t depth,
                     Workspace* workspace) {
    std::erase(clauses, nullptr);
    if (clauses.size() < options.minimum) return nullptr;
    if (clauses.size() == 1) return std::move(clauses[0]);
    if (clauses.size() == options.minimum) {
        ConjunctionClauses all;
        (options.is_scored ? all.scored : all.filters) = std::move(clauses);
        return match_all_of(std::move(all), depth, workspace);
    }
    for (MatcherPtr& clause : clauses) {
        if (clause->matches_all && !options.is_scored && options.minimum == 1) return std::move(clause);
    }
    return std::make_unique<DisjunctionMatcher>(std::move(clauses), options, depth, workspace);
}

}  // namespace sandstore::search::queries
