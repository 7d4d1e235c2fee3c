// A query prepared for one shard: fuzzy terms and prefixes are expanded, terms are looked up in every segment, and
// their statistics have become scoring functions.
#pragma once

#include <memory>
#include <vector>

#include "search/query/bm25.h"
#include "search/query/node.h"
#include "search/store/shard_reader.h"

namespace sandstore::search::queries {

// A match of a knn query.
struct Neighbor {
    uint32_t segment = 0;
    DocId doc = 0;
    DocId root = 0;  // The top-level document that is or has `doc`.
    float score = 0;
};

struct Plan {
    using Term = std::vector<TermInfo>;  // By segment.

    QueryPtr query;   // Never kBlended, and a kTermSet has a constant score.
    float boost = 1;  // The product of the boosts from the root down to this query.
    bool is_scored = false;
    uint32_t level = 0;                    // ShardReader::level()
    std::vector<std::vector<Term>> slots;  // The alternatives at each position of a phrase. A kTerm has one slot.
    std::unique_ptr<Bm25> similarity;      // If scored: for terms, phrases and a term of a boolean field.
    std::vector<Plan> children;            // One for each clause.
    std::vector<Neighbor> neighbors;       // Of a knn query, in document order.
};

class Planner {
 public:
    // Scores use `given` where it has a count. The shard's own counts are added to `collected`. Both may be null.
    Planner(const ShardReader& reader, Budget* budget, const Statistics* given, Statistics* collected)
        : reader_(reader), budget_(budget), given_(given), collected_(collected) {}
    Planner(const Planner&) = delete;
    Planner& operator=(const Planner&) = delete;
    ~Planner() { budget_->release(reserved_bytes_); }  // It holds the reservation for its plans.

    Plan plan(QueryPtr query, float boost, bool is_scored);

    // For extensions.
    Plan plan_at(uint32_t level, QueryPtr query, float boost, bool is_scored);  // For the documents of another level.
    const ShardReader& reader() const { return reader_; }
    Budget* budget() const { return budget_; }
    bool only_collects_statistics() const { return collected_ != nullptr; }
    void reserve(uint64_t bytes);

 private:
    // rewrite.cc. Returns an equivalent query of a simpler kind, or null if there is none.
    QueryPtr rewrite(const Query& query, bool is_scored);
    QueryPtr expand_terms(const Query& query);
    QueryPtr expand_phrase(const Query& query);
    QueryPtr blend(const Query& query);
    struct Expansion;
    std::vector<Expansion> best_terms(const std::string& field, const TermSet& set, size_t count_max);

    Plan::Term look_up(const std::string& field, const std::string& term);
    uint64_t doc_frequency(const std::string& field, const std::string& term);
    Statistics::Counts counts(const std::string& key, Statistics::Counts own);
    void plan_terms(Plan* plan);
    void plan_boolean_term(Plan* plan);

    const ShardReader& reader_;
    Budget* budget_;
    const Statistics* given_;
    Statistics* collected_;
    uint64_t reserved_bytes_ = 0;
};

}  // namespace sandstore::search::queries
