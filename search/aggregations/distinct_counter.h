// Counts distinct 64-bit hashes: exactly up to `precision_threshold` (at least 3,000 and at most 40,000), and beyond
// that with a HyperLogLog sketch, whose standard error is 0.8%. The count does not depend on the order of the hashes.
#pragma once

#include <cstdint>
#include <vector>

#include "search/aggregations/spec.h"
#include "search/base/budget.h"
#include "search/base/bytes.h"

namespace sandstore::search::aggs {

class DistinctCounter {
 public:
    void add(uint64_t hash, const Spec& spec, Budget* budget);
    int64_t count() const;

    void encode(ByteWriter* out) const;
    void merge(ByteReader* encoded, const Spec& spec, Budget* budget);

    size_t memory_bytes() const { return slots_.size() * sizeof(uint64_t) + registers_.size(); }

 private:
    void insert(uint64_t hash);
    void rebuild(bool as_sketch, Budget* budget);

    std::vector<uint64_t> slots_;  // While exact: open addressing, at most half full. 0 is a free slot.
    size_t size_ = 0;
    std::vector<uint8_t> registers_;  // Empty while exact.
};

}  // namespace sandstore::search::aggs
