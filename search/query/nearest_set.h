// Collects the nearest documents of a knn query from exactly scored vectors.
#pragma once

#include <vector>

#include "search/query/plan.h"
#include "search/query/vector_scorer.h"

namespace sandstore::search::queries {

// Keeps the k best top-level documents, each with its best object. A tie goes to the earlier document. Vectors may be
// offered in any order. The planner pays for the memory, and must outlive the set.
class NearestSet {
 public:
    NearestSet(size_t k, Planner* planner) : k_(k), planner_(planner) {}  // If `k` is 0, it keeps every offer.

    void offer(const Neighbor& next);
    // Returns the k-th best score, or VectorScorer::kNoVector while there are fewer documents.
    float trim();
    float limit() const { return limit_; }  // The last result of trim(), which offer() also calls now and then.
    std::vector<Neighbor> take();           // In document order.

 private:
    size_t k_;
    Planner* planner_;
    std::vector<Neighbor> found_;
    float limit_ = VectorScorer::kNoVector;  // As of the last trim().
};

}  // namespace sandstore::search::queries
