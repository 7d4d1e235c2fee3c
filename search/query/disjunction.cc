// Optional clauses, and dis_max. The hits of a few clauses are merged as sorted lists. Those of many are added up in an
// array that covers the window.
//
// With a minimum score, a sum uses block-max MaxScore (Turtle and Flood, 1995): clauses whose bounds in the window add
// up to less than the minimum cannot produce a competitive hit by themselves, so they only test the others' hits.
#include <algorithm>
#include <bit>

#include "search/query/matcher.h"

namespace sandstore::search::queries {
namespace {

constexpr size_t kMergedClausesMax = 6;
constexpr uint32_t kLopsidedMergeRatio = 8;

class DisjunctionMatcher final : public Matcher {
 public:
    DisjunctionMatcher(std::vector<MatcherPtr> clauses, const DisjunctionOptions& options, uint32_t depth,
                       Workspace* workspace)
        : clauses_(std::move(clauses)),
          options_(options),
          is_sum_(options.tie_breaker == 1),
          merges_(options.minimum == 1 && clauses_.size() <= kMergedClausesMax &&
                  (is_sum_ || options.tie_breaker == 0 || clauses_.size() == 2)),
          depth_(depth),
          workspace_(workspace) {
        crosses_windows = merges_;
        for (const MatcherPtr& clause : clauses_) {
            cost += clause->cost;
            is_slow_to_select = is_slow_to_select || clause->is_slow_to_select;
            crosses_windows = crosses_windows && clause->crosses_windows;
            bounded_.push_back({clause.get(), 0, 0});
        }
    }

    DocId first(DocId from) override {
        DocId earliest = kNoMoreDocs;
        for (size_t i = minor_; i < bounded_.size() && earliest != from; ++i)
            earliest = std::min(earliest, bounded_[i].matcher->first(from));
        return earliest;
    }

    DocId reach(DocId from, uint32_t hits_max) override {
        DocId end = kNoMoreDocs;
        const auto leaders = static_cast<uint32_t>(bounded_.size() - minor_);
        for (size_t i = minor_; i < bounded_.size() && end > from; ++i)
            end = std::min(end, bounded_[i].matcher->reach(from, hits_max / leaders));
        return end;
    }

    // Plain MaxScore: finds the clauses that cannot lead anywhere in the segment.
    void raise_floor(float min_score) override {
        if (!is_sum_ || options_.minimum != 1) return;
        if (!std::exchange(has_floor_, true)) {
            for (Bounded& clause : bounded_) clause.segment_bound = clause.matcher->max_score(0, kNoMoreDocs);
        }
        while (minor_ + 1 < bounded_.size()) {
            const auto lowest =
                std::min_element(bounded_.begin() + static_cast<ptrdiff_t>(minor_), bounded_.end(),
                                 [](const Bounded& a, const Bounded& b) { return a.segment_bound < b.segment_bound; });
            if (static_cast<float>(minor_bound_ + lowest->segment_bound) >= min_score) break;
            minor_bound_ += lowest->segment_bound;
            std::swap(bounded_[minor_++], *lowest);
        }
    }

    void collect(DocId from, DocId to, float min_score, WindowHits* out) override {
        out->size = 0;
        if (min_score > 0 && max_score(from, to) < min_score) return;
        const size_t passive = min_score > 0 && is_sum_ && options_.minimum == 1 ? choose_passive(min_score) : 0;
        if (passive == bounded_.size()) return;
        merged_ = &workspace_->candidates(depth_);
        merged_->size = 0;
        const bool merges = merges_ || passive + 1 == bounded_.size();
        for (size_t i = passive; i < bounded_.size(); ++i) {
            // A hit that a clause leaves out cannot reach the minimum, so its incomplete score is dropped at the end.
            const float needed =
                options_.tie_breaker == 0 ? min_score : remaining_score(min_score, bound_sum_ - bounded_[i].bound);
            bounded_[i].matcher->collect(from, to, needed, out);
            if (merges) merge(*out);
            if (!merges) accumulate(*out);
        }
        Candidates& candidates = *merged_;
        if (!merges) drain(from, &candidates);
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
        merged_ = &workspace_->candidates(depth_);
        merged_->size = 0;
        for (const MatcherPtr& clause : clauses_) {
            clause->select(docs, out);
            if (merges_) merge(*out);
            if (!merges_) accumulate(*out);
        }
        if (!merges_) drain(docs[0], merged_);
        merged_->write(out);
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
        float bound;          // In the current window.
        float segment_bound;  // Known once there is a floor.
    };

    double blend(float best, double sum) const { return best + (sum - best) * options_.tie_breaker; }

    // Moves the clauses that only test to the front, and returns their number. Costly, low-scoring ones go first.
    size_t choose_passive(float min_score) {
        const auto merit = [](const Bounded& clause) {
            return clause.bound / static_cast<double>(clause.matcher->cost + 1);
        };
        std::sort(bounded_.begin() + static_cast<ptrdiff_t>(minor_), bounded_.end(),
                  [&](const Bounded& a, const Bounded& b) { return merit(a) < merit(b); });
        size_t passive = minor_;
        double sum = 0;
        for (size_t i = 0; i < minor_; ++i) sum += bounded_[i].bound;
        for (Bounded& clause : std::span(bounded_).subspan(minor_)) {
            if (static_cast<float>(sum + clause.bound) >= min_score) continue;
            sum += clause.bound;
            std::swap(bounded_[passive++], clause);
        }
        return passive;
    }

    // Makes `merged_` the union of itself and `hits`. The loop has no branch that depends on the documents, unless one
    // list is so much longer that the CPU predicts its runs.
    void merge(const WindowHits& hits) {
        if (hits.size == 0) return;
        if (merged_->size == 0) return merged_->assign(hits, options_.is_scored);
        const Candidates& old = *merged_;
        Candidates& first = workspace_->candidates(depth_);
        Candidates& out = merged_ == &first ? workspace_->spare_candidates(depth_) : first;
        const bool is_scored = options_.is_scored;
        uint32_t size = 0;
        uint32_t i = 0;
        uint32_t j = 0;
        const bool has_old_runs = old.size > kLopsidedMergeRatio * hits.size;
        const bool has_hit_runs = hits.size > kLopsidedMergeRatio * old.size;
        const auto copy_old = [&](uint32_t end, DocId below) {
            for (; i < end && old.docs[i] < below; ++i, ++size) {
                out.docs[size] = old.docs[i];
                out.sums[size] = old.sums[i];
            }
        };
        const auto copy_hits = [&](uint32_t end, DocId below) {
            for (; j < end && hits.docs[j] < below; ++j, ++size) {
                out.docs[size] = hits.docs[j];
                out.sums[size] = is_scored ? hits.scores[j] : 0;
            }
        };
        for (const uint32_t old_size = old.size, hit_count = hits.size; i < old_size && j < hit_count; ++size) {
            if (has_old_runs) copy_old(old_size - 1, hits.docs[j]);
            if (has_hit_runs) copy_hits(hit_count - 1, old.docs[i]);
            const auto takes_old = static_cast<uint32_t>(old.docs[i] <= hits.docs[j]);
            const auto takes_hit = static_cast<uint32_t>(hits.docs[j] <= old.docs[i]);
            const double a = is_scored ? old.sums[i] * takes_old : 0;
            const double b = is_scored ? static_cast<double>(hits.scores[j]) * takes_hit : 0;
            out.docs[size] = std::min(old.docs[i], hits.docs[j]);
            out.sums[size] = is_sum_ ? a + b : blend(static_cast<float>(std::max(a, b)), a + b);
            i += takes_old;
            j += takes_hit;
        }
        copy_old(old.size, kNoMoreDocs);
        copy_hits(hits.size, kNoMoreDocs);
        out.size = size;
        merged_ = &out;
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
    bool merges_;
    bool has_floor_ = false;
    size_t minor_ = 0;              // The first clauses of `bounded_`, which together score below the floor.
    double minor_bound_ = 0;        // The sum of their bounds in the segment.
    Candidates* merged_ = nullptr;  // One of the two in the workspace.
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
