// A set of chunk ids, kept as disjoint ranges. Adjacent ranges are merged.
#pragma once

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>

#include "actors/chunk/chunk_key.h"

namespace sandstore {

class IdRanges {
 public:
    struct Range {
        ChunkKey first;
        ChunkKey last;  // Inclusive.
    };

    void add(Range range) {
        auto at = last_by_first_.upper_bound(range.first);
        if (at != last_by_first_.begin() && reaches(std::prev(at)->second, range.first)) --at;
        while (at != last_by_first_.end() && reaches(range.last, at->first)) {
            range = {std::min(range.first, at->first), std::max(range.last, at->second)};
            at = last_by_first_.erase(at);
        }
        last_by_first_.emplace_hint(at, range.first, range.last);
    }
    void add(const IdRanges& others) {
        for (const auto& [first, last] : others.last_by_first_) add({first, last});
    }

    // Returns the first range that has ids above `after`. It may begin at or below `after`.
    std::optional<Range> next_after(ChunkKey after) const {
        auto at = last_by_first_.upper_bound(after);
        if (at != last_by_first_.begin() && std::prev(at)->second > after) --at;
        if (at == last_by_first_.end()) return std::nullopt;
        return Range{at->first, at->second};
    }
    bool empty() const { return last_by_first_.empty(); }

 private:
    // Whether no id lies between a range that ends at `last` and one that begins at `first`.
    static bool reaches(ChunkKey last, ChunkKey first) {
        return last >= first || (last.term == first.term && last.number + 1 == first.number);
    }

    std::map<ChunkKey, ChunkKey> last_by_first_;
};

}  // namespace sandstore
