// Joins neighboring segments into one, in their order and without their deleted documents. It streams to the output.
// Its memory grows only by a few bytes per document, and by four per distinct value of the string column in progress.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "search/store/paged_file.h"
#include "search/store/shard_reader.h"
#include "search/store/store_options.h"

namespace sandstore::search {

// Maps the live documents of one input to their numbers in the merged segment.
class DocMap {
 public:
    DocMap(const ShardSegment& input, DocId first_doc);

    bool is_live(DocId doc) const { return live_ == nullptr || live_->is_live(doc); }
    DocId map(DocId doc) const {
        if (live_ == nullptr) return first_doc_ + doc;
        return word_docs_[doc / 64] + std::popcount(live_->words()[doc / 64] & ((uint64_t{1} << doc % 64) - 1));
    }

 private:
    DocId first_doc_;
    std::shared_ptr<const LiveDocs> live_;
    std::vector<DocId> word_docs_;  // The new number of the first live document in each word of the bitmap.
};

struct MergeCancelled : std::exception {};

uint32_t live_count_of(std::span<const ShardSegment> segments);

// The inputs have at least one live document. Throws MergeCancelled once `is_cancelled`, if set, returns true.
void merge_segments(std::span<const ShardSegment> inputs, const StoreOptions& options,
                    const std::function<bool()>& is_cancelled, PagedWriter* out);

// The deletes of a segment that was merged from `inputs`, given the same segments with later deletes. Null if none.
std::shared_ptr<const LiveDocs> deletes_since_merge(std::span<const ShardSegment> inputs,
                                                    std::span<const ShardSegment> later);

}  // namespace sandstore::search
