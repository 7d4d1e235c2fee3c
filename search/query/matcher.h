// Runs a plan on one segment. Matchers work on a window of documents at a time, so that the inner loops run over arrays
// and there is one virtual call per window and clause. They know nothing of deleted documents.
#pragma once

#include <array>
#include <map>
#include <memory>
#include <span>
#include <vector>

#include "search/base/error.h"
#include "search/query/plan.h"

namespace sandstore::search::queries {

// A window never crosses a multiple of this.
inline constexpr uint32_t kWindowDocs = 2048;

constexpr DocId window_end(DocId doc) {
    return (doc / kWindowDocs + 1) * kWindowDocs;
}

// Documents of one window, in increasing order. The scores of a matcher that does not score mean nothing.
struct WindowHits {
    std::span<const DocId> span() const { return {docs.data(), size}; }
    void add(DocId doc, float score) {
        docs[size] = doc;
        scores[size++] = score;
    }
    void drop_below(float min_score);

    uint32_t size = 0;
    std::array<DocId, kWindowDocs> docs;  // Clearing the arrays would cost more than a small query does.
    std::array<float, kWindowDocs> scores;
};

// As WindowHits, for documents whose scores are being added up clause by clause.
struct Candidates {
    std::span<const DocId> span() const { return {docs.data(), size}; }
    void assign(const WindowHits& hits, bool adds_scores);
    void assign(std::span<const DocId> documents);
    void drop_below(double min_sum);
    // For these, `hits` is a subset of the candidates.
    void keep(const WindowHits& hits, bool adds_scores);
    void remove(const WindowHits& hits);
    void add(const WindowHits& hits);
    void write(WindowHits* out) const;

    uint32_t size = 0;
    std::array<DocId, kWindowDocs> docs;
    std::array<double, kWindowDocs> sums;
};

// The union of several clauses' hits, indexed by the position in the window. All zero while it is not in use.
struct Accumulator {
    std::array<uint64_t, kWindowDocs / 64> present = {};
    std::array<double, kWindowDocs> sums = {};
    std::array<float, kWindowDocs> best = {};
    std::array<uint32_t, kWindowDocs> counts = {};
};

// What the matchers of one Scorer share. It holds their reservation of memory.
class Workspace {
 public:
    Workspace(const SegmentReader& segment_reader, size_t segment_index, Budget* request_budget)
        : segment(segment_reader), index(segment_index), budget(request_budget) {}
    Workspace(const Workspace&) = delete;
    Workspace& operator=(const Workspace&) = delete;
    ~Workspace() { budget->release(reserved_bytes_); }

    void reserve(uint64_t bytes) {
        budget->reserve(bytes, "running the query");
        reserved_bytes_ += bytes;
    }

    // Scratch space. Matchers at the same depth of the tree never run at the same time, so they share it.
    WindowHits& hits(uint32_t depth) { return get(&scratch(depth).hits); }
    Candidates& candidates(uint32_t depth) { return get(&scratch(depth).candidates); }
    Candidates& spare_candidates(uint32_t depth) { return get(&scratch(depth).spare_candidates); }
    Accumulator& accumulator(uint32_t depth) { return get(&scratch(depth).accumulator); }

    // A script has failed on `doc`, which may yet turn out not to be a hit. Throws at once unless the status is 400.
    void defer_failure(DocId doc, const Error& error);
    void throw_deferred(const WindowHits& hits);  // If one of them has a failure. Forgets the failures of others.

    std::map<DocId, Error> failures;
    bool is_negated = false;  // The matcher that is being made is below an odd number of must_not clauses.
    const SegmentReader& segment;
    const size_t index;  // Of the segment in the ShardReader.
    Budget* const budget;

 private:
    struct Scratch {
        std::unique_ptr<WindowHits> hits;
        std::unique_ptr<Candidates> candidates;
        std::unique_ptr<Candidates> spare_candidates;
        std::unique_ptr<Accumulator> accumulator;
    };

    Scratch& scratch(uint32_t depth) {
        if (scratch_.size() <= depth) scratch_.resize(depth + 1);
        return scratch_[depth];
    }
    template <typename Buffer>
    Buffer& get(std::unique_ptr<Buffer>* buffer) {
        if (*buffer == nullptr) {
            reserve(sizeof(Buffer));
            *buffer = std::make_unique_for_overwrite<Buffer>();
        }
        return **buffer;
    }

    std::vector<Scratch> scratch_;
    uint64_t reserved_bytes_ = 0;
};

// Matchers only move forward: no call may concern a document below the `from`, or the last selected document, of an
// earlier call, or one that was already collected.
class Matcher {
 public:
    struct Occurrence {
        float frequency = 1;
        uint8_t norm = 1;
    };

    virtual ~Matcher() = default;

    // A document, not below `from`, before which nothing matches. It need not match itself. May be kNoMoreDocs.
    virtual DocId first(DocId from) = 0;
    // Replaces `out` with the matches in [from, to), which lie in one window and within the segment. It may leave out
    // those that score below `min_score`, which is 0 unless the matcher scores.
    virtual void collect(DocId from, DocId to, float min_score, WindowHits* out) = 0;
    // Replaces `out` with those of `docs` that match. They lie in one window, and there is at least one.
    virtual void select(std::span<const DocId> docs, WindowHits* out) = 0;
    // No match in [from, to) scores higher. Does not move. A `to` of kNoMoreDocs asks about the whole segment.
    virtual float max_score(DocId /*from*/, DocId /*to*/) { return 0; }
    // Only with `crosses_windows`: an end such that [from, end) has at most `hits_max` matches, which collect() then
    // accepts as `to`. It may move as first() does. An end that is not above `from` means that there is none.
    virtual DocId reach(DocId from, uint32_t /*hits_max*/) { return from; }
    // Only for the root: from now on, first() and reach() may ignore the matches that score below `min_score`.
    virtual void raise_floor(float /*min_score*/) {}
    // What BM25 was given for the document that select() has just accepted.
    virtual Occurrence occurrence() { return {}; }

    uint64_t cost = 0;               // Of collecting the whole segment, in about the time that one posting takes.
    bool is_slow_to_select = false;  // It reads positions, so other clauses should narrow down the candidates first.
    bool matches_all = false;
    // select() accepts up to kWindowDocs documents of any windows, and max_score() any range. Rare terms then need far
    // fewer calls.
    bool crosses_windows = false;
};

// Null stands for a matcher without matches, in arguments and in results.
using MatcherPtr = std::unique_ptr<Matcher>;

// `depth` is the first level of the scratch space that the matcher may use.
MatcherPtr make_matcher(const Plan& plan, bool wants_scores, uint32_t depth, Workspace* workspace);

// term_matchers.cc. Without a `similarity` these do not score.
MatcherPtr match_term(const TermInfo& term, const Bm25* similarity, Workspace* workspace);
MatcherPtr match_term_set(const Query& query, Workspace* workspace);
MatcherPtr match_ids(const Query& query, Workspace* workspace);
MatcherPtr match_everything(Workspace* workspace);
// phrase_matcher.cc. Also for synonyms.
MatcherPtr match_slots(const Plan& plan, const Bm25* similarity, Workspace* workspace);
// exact_phrase_matcher.cc. For match_slots(): the segment has each slot's only term, and there is no slop.
MatcherPtr match_exact_phrase(const Plan& plan, const Bm25* similarity, Workspace* workspace);
// column_matcher.cc. `ranges` are normalized.
MatcherPtr match_column(NumericColumn column, std::span<const NumberRange> ranges, Workspace* workspace);
MatcherPtr match_addresses(const Query& query, Workspace* workspace);

// disjunction.cc
struct DisjunctionOptions {
    bool is_scored = false;
    uint32_t minimum = 1;   // Of matching clauses.
    float tie_breaker = 1;  // The score is the best one plus this share of the others.
};
MatcherPtr match_any(std::vector<MatcherPtr> clauses, const DisjunctionOptions& options, uint32_t depth,
                     Workspace* workspace);

// conjunction.cc
struct ConjunctionClauses {
    std::vector<MatcherPtr> scored;  // These two are required. Together they have at least one, and no null.
    std::vector<MatcherPtr> filters;
    std::vector<MatcherPtr> excluded;  // No null.
    MatcherPtr optional;               // Only adds to the score.
};
MatcherPtr match_all_of(ConjunctionClauses clauses, uint32_t depth, Workspace* workspace);

// rescoring_matchers.cc
MatcherPtr with_constant_score(MatcherPtr matcher, float score);
MatcherPtr with_demotion(MatcherPtr positive, MatcherPtr negative, const Plan& plan, uint32_t depth,
                         Workspace* workspace);

// The score that one clause needs so that it and `others` reach `min_score`, with a margin for rounding.
inline float remaining_score(float min_score, double others) {
    constexpr double kMargin = 1e-6;
    const double remaining = min_score * (1 - kMargin) - others * (1 + kMargin);
    return remaining > 0 ? static_cast<float>(remaining) : 0;
}

}  // namespace sandstore::search::queries
