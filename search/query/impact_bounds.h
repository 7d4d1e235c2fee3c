// Upper bounds of the scores in one posting list, from its skip data.
#pragma once

#include <algorithm>

#include "search/query/bm25.h"
#include "search/store/postings.h"

namespace sandstore::search::queries {

// Remembers the last block, because neighboring windows usually share it. Pass the same postings and similarity always.
class ImpactBounds {
 public:
    // From `from` to block_end().
    float of_block(DocId from, Postings* postings, const Bm25& similarity) {
        if (from < begin_ || from >= end_) {
            const Impacts impacts = postings->block_impacts(from);
            begin_ = from;
            end_ = impacts.last_doc + 1;
            bound_ = highest(impacts, similarity);
        }
        return bound_;
    }
    DocId block_end() const { return end_; }  // Exclusive.

    // As Matcher::max_score().
    float of_range(DocId from, DocId to, Postings* postings, const Bm25& similarity) {
        if (to == kNoMoreDocs) return highest(postings->term_impacts(), similarity);
        float bound = 0;
        from = std::max(from, postings->doc());
        for (uint32_t blocks = 0; from < to && blocks < kBlocksMax; from = end_, ++blocks) {
            bound = std::max(bound, of_block(from, postings, similarity));
        }
        for (; from < to; from = group_end_) {
            if (from < group_begin_ || from >= group_end_) {
                const Impacts impacts = postings->group_impacts(from);
                group_begin_ = from;
                group_end_ = impacts.last_doc + 1;
                group_bound_ = highest(impacts, similarity);
            }
            bound = std::max(bound, group_bound_);
        }
        return bound;
    }

 private:
    static constexpr uint32_t kBlocksMax = 2;  // Beyond, the bounds of groups are nearly as low, and much cheaper.

    static float highest(const Impacts& impacts, const Bm25& similarity) {
        float bound = 0;
        for (const Impacts::Pair& pair : impacts) {
            bound = std::max(bound, similarity.score(static_cast<float>(pair.frequency), pair.norm));
        }
        return bound;
    }

    DocId begin_ = 0;
    DocId end_ = 0;
    float bound_ = 0;
    DocId group_begin_ = 0;
    DocId group_end_ = 0;
    float group_bound_ = 0;
};

}  // namespace sandstore::search::queries
