// Chooses which segments to merge. It takes only neighbors, so documents stay in write order on every replica.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "search/store/shard_reader.h"

namespace sandstore::search {

struct MergeRange {
    size_t first = 0;
    size_t count = 0;
};

struct MergeLimits {
    uint32_t factor = 10;
    uint64_t floor_bytes = 0;
    uint64_t merged_bytes_max = 0;
    uint32_t deleted_percent_max = 100;
};

// A logarithmic policy: `factor` segments of similar size become one, and a segment with too many deletes is rewritten.
std::optional<MergeRange> choose_merge(std::span<const ShardSegment> segments, const MergeLimits& limits);

// For a disk that is short of space: the smallest segment with a few deletes. Each rewrite makes room for the next.
std::optional<MergeRange> choose_reclaiming_merge(std::span<const ShardSegment> segments);

// The cheapest merge that leaves `segments_max` segments, which is at least 1 and fewer than there are.
MergeRange choose_forced_merge(std::span<const ShardSegment> segments, size_t segments_max);

}  // namespace sandstore::search
