// Rounds times down to the buckets of a date histogram: calendar units or fixed intervals on a zone's wall clock.
// Around changes of daylight saving time, the buckets are those of OpenSearch.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "search/time/calendar.h"
#include "search/time/time_zone.h"

namespace sandstore::search {

// An immutable value.
class DateRounding {
 public:
    static constexpr int64_t kIntervalMaxMs = kCalendarRangeMs / 4;  // Also bounds the size of an offset.

    // All times in [begin_ms, end_ms) round to `key_ms`. A bucket has several if the zone's offset changes in it.
    struct Stretch {
        int64_t key_ms;
        int64_t begin_ms;
        int64_t end_ms;
    };

    DateRounding() = default;
    // `offset_ms` moves every boundary later.
    DateRounding(CalendarUnit unit, const TimeZone& zone, int64_t offset_ms);
    DateRounding(int64_t interval_ms, const TimeZone& zone, int64_t offset_ms);

    Stretch stretch(int64_t time_ms) const;
    int64_t round(int64_t time_ms) const { return stretch(time_ms).key_ms; }
    // The key of the bucket after the one with this key, or INT64_MAX at the end of the calendar.
    int64_t next(int64_t key_ms) const;

    int64_t offset_ms() const { return offset_ms_; }
    int64_t shortest_ms() const { return length_ms_; }  // Of a bucket in which the zone's offset does not change.

 private:
    friend class BatchRounding;

    int64_t local_floor(int64_t local_ms) const;
    int64_t local_next(int64_t floor_ms) const;
    int64_t key_before_period(int64_t floor_ms, TimeZone::Period period) const;

    bool is_calendar_ = false;
    CalendarUnit unit_ = CalendarUnit::kSecond;
    int64_t length_ms_ = 1;  // For a calendar unit, the shortest.
    TimeZone zone_;
    int64_t offset_ms_ = 0;
};

// Rounds many times without a calendar computation for each. For one thread.
class BatchRounding {
 public:
    static constexpr size_t kMemoryBytesMax = size_t{80} << 10;

    explicit BatchRounding(const DateRounding& rounding);

    void round(std::span<int64_t> times_ms);  // In place.

 private:
    // A range of 2^shift_ milliseconds. It is no longer than a bucket, so two stretches nearly always cover it.
    struct Cell {
        int64_t number = INT64_MIN;
        int64_t split_ms = 0;
        int64_t end_ms = 0;
        int64_t keys_ms[2] = {};
    };
    static constexpr size_t kCells = kMemoryBytesMax / sizeof(Cell);

    DateRounding rounding_;
    int shift_;
    std::vector<Cell> cells_;  // A direct-mapped cache. Empty if a division is enough.
};

}  // namespace sandstore::search
