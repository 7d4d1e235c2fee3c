// Arithmetic in the proleptic Gregorian calendar, without time zones. Days and milliseconds count from 1970-01-01.
#pragma once

#include <algorithm>
#include <cstdint>

namespace sandstore::search {

inline constexpr int64_t kNanosPerMilli = 1'000'000;
inline constexpr int64_t kMillisPerSecond = 1000;
inline constexpr int64_t kMillisPerMinute = 60 * kMillisPerSecond;
inline constexpr int64_t kMillisPerHour = 60 * kMillisPerMinute;
inline constexpr int64_t kMillisPerDay = 24 * kMillisPerHour;

// About 73 million years. Calendar computations clamp times to this distance from 1970, so that sums cannot overflow.
inline constexpr int64_t kCalendarRangeMs = int64_t{1} << 61;
inline constexpr int64_t kCalendarYearMax = 70'000'000;

constexpr int64_t clamp_to_calendar(int64_t time_ms) {
    return std::clamp(time_ms, -kCalendarRangeMs, kCalendarRangeMs);
}

// `divisor` is positive.
constexpr int64_t divide_down(int64_t value, int64_t divisor) {
    return value / divisor - (value % divisor < 0 ? 1 : 0);
}
constexpr int64_t remainder_down(int64_t value, int64_t divisor) {
    return value - divide_down(value, divisor) * divisor;
}

enum class CalendarUnit : uint8_t { kSecond, kMinute, kHour, kDay, kWeek, kMonth, kQuarter, kYear };

struct CivilDate {
    int64_t year = 1970;
    int64_t month = 1;  // 1 to 12
    int64_t day = 1;    // 1 to 31
};

int64_t days_of_date(const CivilDate& date);
CivilDate date_of_days(int64_t days);
int64_t days_in_month(int64_t year, int64_t month);

// ISO 8601 weeks: Monday is 1, and the first week of a year contains January 4.
constexpr int64_t weekday_of_days(int64_t days) {
    return remainder_down(days + 3, 7) + 1;
}
int64_t first_day_of_week_year(int64_t year);
int64_t week_year_of_days(int64_t days);

int64_t shortest_length_ms(CalendarUnit unit);
// The start of the unit that contains `local_ms`.
int64_t truncate_to_unit(int64_t local_ms, CalendarUnit unit);
// Adding months keeps the day of the month if it can, and otherwise gives the last day. `count` must fit 32 bits.
int64_t add_units(int64_t local_ms, CalendarUnit unit, int64_t count);

}  // namespace sandstore::search
