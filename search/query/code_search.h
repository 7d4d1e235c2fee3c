// The approximate part of a knn query. It scans the one-bit codes of segments, and scores exactly the vectors whose
// estimate can beat the k-th best score so far, the most promising ones first.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "search/query/nearest_set.h"
#include "search/store/nested_objects.h"
#include "search/store/vector_rotation.h"

namespace sandstore::search::queries {

// For one thread. The arguments of the constructor and of scan() must outlive it. The planner pays for its memory.
class CodeSearch {
 public:
    CodeSearch(const VectorTarget& target, size_t k, NearestSet* nearest, Planner* planner);

    // `field` has codes, and belongs to `ranges.objects()`. `accepts` gets documents of that level, in rising order.
    void scan(uint32_t segment, const NestedRanges& ranges, const VectorInfo& field,
              const std::function<bool(DocId)>& accepts);
    void finish();  // Offers the remaining candidates to the NearestSet.

 private:
    struct Source {
        uint32_t segment;
        NestedRanges ranges;
        VectorScorer scorer;
    };
    struct Candidate {
        auto operator<=>(const Candidate&) const = default;

        float distance = 0;   // The estimate. Never NaN.
        uint32_t source = 0;  // An index into sources_.
        DocId doc = 0;
        float deviation = 0;  // The standard deviation of the estimate.
    };

    void make_room();
    void rescore_best(size_t count);
    void rescore(std::span<const Candidate> candidates);

    const VectorTarget& target_;
    size_t k_;
    NearestSet* nearest_;
    Planner* planner_;
    std::optional<VectorRotation> rotation_;
    std::vector<std::unique_ptr<Source>> sources_;
    std::vector<Candidate> candidates_;  // In the order of the scan.
    float slack_ = 0;  // By how much the estimates have proved to be too high. It is a part of reach_.
    float reach_;      // A vector at a greater distance is not among the nearest.
};

}  // namespace sandstore::search::queries
