// Remembers the buckets of a date histogram by time, so that most values need neither rounding nor a hash table.
#pragma once

#include <bit>
#include <vector>

#include "search/aggregations/tables.h"
#include "search/time/rounding.h"

namespace sandstore::search::aggs {

// A direct-mapped cache of cells. A cell is a range of times no longer than a bucket, so it usually meets at most two.
class DateBuckets {
 public:
    DateBuckets(const DateRounding& rounding, Budget* budget)
        : shift_(std::bit_width(static_cast<uint64_t>(rounding.shortest_ms())) - 1) {
        grow_charged(&cells_, kCells, budget);
    }

    // Or kNoBucket.
    uint32_t find(int64_t time_ms) const {
        const int64_t number = time_ms >> shift_;
        const Cell& cell = cells_[static_cast<uint64_t>(number) % kCells];
        return cell.number == number ? cell.buckets[time_ms >= cell.split_ms ? 1 : 0] : kNoBucket;
    }

    // `stretch` is that of `time_ms`.
    void remember(int64_t time_ms, const DateRounding::Stretch& stretch, uint32_t bucket) {
        if (time_ms < stretch.begin_ms || time_ms >= stretch.end_ms) return;  // It is outside the calendar.
        const int64_t number = time_ms >> shift_;
        const int64_t begin_ms = number << shift_;
        const int64_t end_ms = (number + 1) << shift_;
        if (begin_ms < -kCalendarRangeMs || end_ms > kCalendarRangeMs) return;
        Cell& cell = cells_[static_cast<uint64_t>(number) % kCells];
        if (cell.number != number) {
            cell = {number, stretch.begin_ms <= begin_ms ? stretch.end_ms : stretch.begin_ms, {kNoBucket, kNoBucket}};
        }
        if (stretch.begin_ms <= begin_ms && stretch.end_ms >= cell.split_ms) cell.buckets[0] = bucket;
        if (stretch.begin_ms <= cell.split_ms && stretch.end_ms >= end_ms) cell.buckets[1] = bucket;
    }

    static constexpr size_t kCells = 1024;

 private:
    struct Cell {
        int64_t number = 0;
        int64_t split_ms = 0;
        uint32_t buckets[2] = {kNoBucket, kNoBucket};  // Before and from `split_ms`.
    };

    uint64_t shift_;
    std::vector<Cell> cells_;
};

}  // namespace sandstore::search::aggs
