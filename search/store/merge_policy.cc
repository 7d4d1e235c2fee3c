#include "search/store/merge_policy.h"

#include <algorithm>

namespace sandstore::search {

namespace {

uint64_t live_bytes_of(const ShardSegment& segment) {
    return static_cast<uint64_t>(__uint128_t{segment.reader->bytes()} * segment.live_count() /
                                 segment.reader->doc_count());
}

// The end of the level that starts at `first`: it reaches to the last segment that is nearly as large as the largest
// remaining one. Small segments between larger ones thus join their level, and are never stranded.
size_t merge_level_end(std::span<const ShardSegment> segments, size_t first, const MergeLimits& limits) {
    const auto size_of = [&](size_t i) { return std::max(live_bytes_of(segments[i]), limits.floor_bytes); };
    uint64_t largest = 0;
    for (size_t i = first; i < segments.size(); ++i) largest = std::max(largest, size_of(i));
    size_t end = segments.size();
    while (size_of(end - 1) * limits.factor * 2 < largest * 3) --end;
    return end;
}

}  // namespace

std::optional<MergeRange> choose_merge(std::span<const ShardSegment> segments, const MergeLimits& limits) {
    for (size_t first = 0; first < segments.size();) {
        const size_t end = merge_level_end(segments, first, limits);
        for (; end - first >= limits.factor; ++first) {
            size_t count = 0;
            for (uint64_t bytes = 0; count < limits.factor; ++count) {
                bytes += live_bytes_of(segments[first + count]);
                if (bytes > limits.merged_bytes_max) break;
            }
            // A nearly full segment is not rewritten just to absorb a small neighbor.
            if (count >= 2 && live_bytes_of(segments[first]) <= limits.merged_bytes_max / 2) {
                return MergeRange{first, count};
            }
        }
        first = end;
    }
    for (size_t i = 0; i < segments.size(); ++i) {
        const uint64_t docs = segments[i].reader->doc_count();
        if ((docs - segments[i].live_count()) * 100 > docs * limits.deleted_percent_max) return MergeRange{i, 1};
    }
    return std::nullopt;
}

std::optional<MergeRange> choose_reclaiming_merge(std::span<const ShardSegment> segments) {
    constexpr uint64_t kDeletedPercentMax = 2;
    std::optional<MergeRange> best;
    for (size_t i = 0; i < segments.size(); ++i) {
        const uint64_t docs = segments[i].reader->doc_count();
        if ((docs - segments[i].live_count()) * 100 <= docs * kDeletedPercentMax) continue;
        if (!best || live_bytes_of(segments[i]) < live_bytes_of(segments[best->first])) best = MergeRange{i, 1};
    }
    return best;
}

MergeRange choose_forced_merge(std::span<const ShardSegment> segments, size_t segments_max) {
    MergeRange best{0, segments.size() - segments_max + 1};
    uint64_t best_bytes = UINT64_MAX;
    for (size_t first = 0; first < segments_max; ++first) {
        uint64_t bytes = 0;
        for (const ShardSegment& segment : segments.subspan(first, best.count)) bytes += live_bytes_of(segment);
        if (bytes >= best_bytes) continue;
        best.first = first;
        best_bytes = bytes;
    }
    return best;
}

}  // namespace sandstore::search
