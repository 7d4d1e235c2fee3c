#include "search/query/code_search.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>

#include "search/base/error.h"
#include "search/query/code_scanner.h"

namespace sandstore::search::queries {
namespace {

constexpr size_t kCandidatesMin = 512;
constexpr size_t kCandidatesMax = 65'536;  // Several times the largest k.
constexpr size_t kBestFirstMin = 128;
constexpr size_t kCandidatesPerBatch = 128;
constexpr float kDeviationsLeftMin = 0.5F;  // Of the margin by which estimates lie below the distances.
constexpr uint64_t kWorkPerCodeBlock = 8;
constexpr uint64_t kWorkPerCandidate = 256;  // It usually misses the cache.

}  // namespace

CodeSearch::CodeSearch(const VectorTarget& target, size_t k, NearestSet* nearest, Planner* planner)
    : target_(target), k_(k), nearest_(nearest), planner_(planner), reach_(INFINITY) {}

void CodeSearch::scan(uint32_t segment, const NestedRanges& ranges, const VectorInfo& field,
                      const std::function<bool(DocId)>& accepts) {
    const SegmentReader& objects = *ranges.objects();
    const auto source = static_cast<uint32_t>(sources_.size());
    sources_.push_back(std::make_unique<Source>(Source{segment, ranges, {target_, objects, planner_->budget()}}));
    VectorCodes codes(objects, field);
    if (!rotation_) rotation_.emplace(target_.values.size());
    const CodeScanner scanner(field.metric, target_.values, codes.mean(), &*rotation_);
    const uint64_t block_bytes = code_block_bytes(target_.values.size());
    uint32_t left = field.offsets.docs_with_values;
    CodeScanner::Distances distances;
    for (std::string_view run = codes.next_blocks(); !run.empty(); run = codes.next_blocks()) {
        planner_->budget()->work(run.size() / block_bytes * kWorkPerCodeBlock);
        for (; !run.empty(); run.remove_prefix(block_bytes)) {
            const uint32_t count = std::min(left, kCodeBlockVectors);
            left -= count;
            uint32_t mask = scanner.scan(run.data(), reach_, &distances) & UINT32_MAX >> (kCodeBlockVectors - count);
            const char* factors = run.data() + block_bytes - sizeof(CodeFactors);
            for (; mask != 0; mask &= mask - 1) {
                const int slot = std::countr_zero(mask);
                DocId doc = 0;
                std::memcpy(&doc, factors + offsetof(CodeFactors, docs) + slot * sizeof(doc), sizeof(doc));
                if (doc >= objects.doc_count()) corrupt("a vector code of [", field.name, "] names document ", doc);
                if (!accepts(doc)) continue;
                if (candidates_.size() == candidates_.capacity()) make_room();
                float scale = 0;
                std::memcpy(&scale, factors + offsetof(CodeFactors, scales) + slot * sizeof(scale), sizeof(scale));
                candidates_.push_back({std::isnan(distances[slot]) ? -INFINITY : distances[slot], source, doc,
                                       scale * scanner.deviation()});
            }
        }
    }
}

// Scoring the best k candidates shortens the reach, which drops most of the others.
void CodeSearch::make_room() {
    const size_t capacity = candidates_.capacity();
    if (candidates_.size() > k_) {
        rescore_best(k_);
    }
    if (candidates_.size() < capacity / 2) return;
    if (capacity >= kCandidatesMax) return finish();
    const size_t larger = std::clamp(std::max(2 * capacity, 4 * k_), kCandidatesMin, kCandidatesMax);
    planner_->reserve((larger - capacity) * sizeof(Candidate));
    candidates_.reserve(larger);
}

// Scores the best `count` candidates in the order of their estimates. Those others that stay in reach keep their order.
void CodeSearch::rescore_best(size_t count) {
    std::vector<Candidate> best(std::min(count, candidates_.size()));
    std::partial_sort_copy(candidates_.begin(), candidates_.end(), best.begin(), best.end());
    for (std::span<const Candidate> rest = best; !rest.empty() && rest[0].distance <= reach_;) {
        const size_t some = std::min(rest.size(), k_);
        rescore(rest.first(some));
        rest = rest.subspan(some);
    }
    std::erase_if(candidates_,
                  [&](const Candidate& candidate) { return candidate.distance > reach_ || candidate <= best.back(); });
}

// Where the codes cannot tell many vectors apart, as within a tight cluster, the order of the estimates saves nothing.
// Those vectors are read in the order of the file and in batches, as an exact search reads them.
void CodeSearch::finish() {
    if (candidates_.empty()) return;
    rescore_best(std::max(2 * k_, kBestFirstMin));
    std::array<DocId, kCandidatesPerBatch> docs;
    std::array<float, kCandidatesPerBatch> scores;
    float least = nearest_->trim();
    for (auto next = candidates_.begin(); next != candidates_.end();) {
        const uint32_t number = next->source;
        size_t count = 0;
        for (; next != candidates_.end() && next->source == number && count < docs.size(); ++next) {
            if (next->distance <= reach_) docs[count++] = next->doc;
        }
        Source& source = *sources_[number];
        source.scorer.score({docs.data(), count}, scores.data());
        for (size_t at = 0; at < count; ++at) {
            if (scores[at] == VectorScorer::kNoVector) corrupt("a vector code of [", target_.field, "] has no vector");
            if (scores[at] >= least)
                nearest_->offer({source.segment, docs[at], source.ranges.parent_of(docs[at]), scores[at]});
        }
        least = nearest_->limit();
        reach_ = greatest_distance_at(target_.space, least) + slack_;
    }
    candidates_.clear();
}

// An estimate rarely exceeds the distance. But the vectors of a tight cluster have the same code and so the same error,
// and would all be dropped once k are scored. If the mean error uses up the margin, the reach grows to restore it.
void CodeSearch::rescore(std::span<const Candidate> candidates) {
    double scored = 0;
    double excess = 0;
    for (const Candidate& candidate : candidates) {
        if (candidate.distance > reach_) continue;
        planner_->budget()->work(kWorkPerCandidate);
        Source& source = *sources_[candidate.source];
        float score = 0;
        source.scorer.score({&candidate.doc, 1}, &score);
        if (score == VectorScorer::kNoVector) corrupt("a vector code of [", target_.field, "] has no vector");
        nearest_->offer({source.segment, candidate.doc, source.ranges.parent_of(candidate.doc), score});
        const float own =
            candidate.distance + kDeviationsLeftMin * candidate.deviation - greatest_distance_at(target_.space, score);
        if (!std::isfinite(own)) continue;
        ++scored;
        excess += own;
    }
    if (excess > 0) slack_ = std::max(slack_, static_cast<float>(excess / scored));
    reach_ = greatest_distance_at(target_.space, nearest_->trim()) + slack_;
}

}  // namespace sandstore::search::queries
