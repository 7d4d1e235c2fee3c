// Numbers for the distinct strings of a field in all segments of a reader (Lucene's global ordinals, but not sorted).
// They spare an aggregation the visit to each segment's dictionary, and are kept in the BlockCache.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "search/base/budget.h"
#include "search/store/shard_reader.h"

namespace sandstore::search::aggs {

// Immutable.
class ShardOrdinals {
 public:
    // Call after a segment in which an aggregation has seen `seen` of `ordinals` strings. Returns the cached numbers,
    // or makes them if that is not much more work than looking up the strings that were seen. Otherwise returns null.
    static std::shared_ptr<const ShardOrdinals> of(const ShardReader& reader, const std::string& field, size_t seen,
                                                   size_t ordinals, Budget* budget);

    size_t size() const { return starts_.size() - 1; }
    // Indexed by the segment's ordinals.
    const uint32_t* of_segment(size_t segment) const { return numbers_.data() + segment_starts_[segment]; }
    std::string_view text(size_t number) const {
        return {bytes_.data() + starts_[number], starts_[number + 1] - starts_[number]};
    }

 private:
    bool build(const ShardReader& reader, Budget* budget);

    std::string field_;
    std::vector<uint32_t> numbers_;
    std::vector<uint32_t> segment_starts_;
    std::string bytes_;
    std::vector<uint32_t> starts_ = {0};
    bool is_complete_ = false;  // Otherwise it records that the strings are too long.
};

}  // namespace sandstore::search::aggs
