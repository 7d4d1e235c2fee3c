#include "search/time/calendar.h"

#include <cstddef>

namespace sandstore::search {
namespace {

constexpr int64_t kDaysPer400Years = 146'097;
constexpr int64_t kDaysBeforeMonth[] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365};

bool is_leap_year(int64_t year) {
    return year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
}

int64_t days_before_year(int64_t year) {
    constexpr int64_t kLeapYearsBefore1970 = 477;
    const int64_t leap_years = divide_down(year - 1, 4) - divide_down(year - 1, 100) + divide_down(year - 1, 400);
    return (year - 1970) * 365 + leap_years - kLeapYearsBefore1970;
}

int64_t days_before_month(int64_t year, int64_t month) {
    return kDaysBeforeMonth[month - 1] + (month > 2 && is_leap_year(year) ? 1 : 0);
}

int64_t months_in_unit(CalendarUnit unit) {
    if (unit == CalendarUnit::kYear) return 12;
    return unit == CalendarUnit::kQuarter ? 3 : 1;
}

}  // namespace

int64_t days_of_date(const CivilDate& date) {
    return days_before_year(date.year) + days_before_month(date.year, date.month) + date.day - 1;
}

CivilDate date_of_days(int64_t days) {
    // Both estimates are off by at most one.
    int64_t year = 1970 + divide_down(days * 400, kDaysPer400Years);
    if (days < days_before_year(year)) --year;
    if (days >= days_before_year(year + 1)) ++year;
    const int64_t day_of_year = days - days_before_year(year);
    int64_t month = day_of_year / 31 + 1;
    if (day_of_year >= days_before_month(year, month + 1)) ++month;
    return {year, month, day_of_year - days_before_month(year, month) + 1};
}

int64_t days_in_month(int64_t year, int64_t month) {
    return days_before_month(year, month + 1) - days_before_month(year, month);
}

int64_t first_day_of_week_year(int64_t year) {
    const int64_t january_4 = days_before_year(year) + 3;
    return january_4 - weekday_of_days(january_4) + 1;
}

int64_t week_year_of_days(int64_t days) {
    const int64_t thursday = days - weekday_of_days(days) + 4;
    return date_of_days(thursday).year;
}

int64_t shortest_length_ms(CalendarUnit unit) {
    static constexpr int64_t kLengths[] = {kMillisPerSecond,   kMillisPerMinute,   kMillisPerHour,
                                           kMillisPerDay,      7 * kMillisPerDay,  28 * kMillisPerDay,
                                           90 * kMillisPerDay, 365 * kMillisPerDay};
    return kLengths[static_cast<size_t>(unit)];
}

int64_t truncate_to_unit(int64_t local_ms, CalendarUnit unit) {
    if (unit <= CalendarUnit::kDay) return local_ms - remainder_down(local_ms, shortest_length_ms(unit));
    const int64_t days = divide_down(local_ms, kMillisPerDay);
    if (unit == CalendarUnit::kWeek) return (days - weekday_of_days(days) + 1) * kMillisPerDay;
    const CivilDate date = date_of_days(days);
    return days_of_date({date.year, date.month - (date.month - 1) % months_in_unit(unit), 1}) * kMillisPerDay;
}

int64_t add_units(int64_t local_ms, CalendarUnit unit, int64_t count) {
    if (unit <= CalendarUnit::kWeek) return local_ms + count * shortest_length_ms(unit);
    CivilDate date = date_of_days(divide_down(local_ms, kMillisPerDay));
    const int64_t months = date.year * 12 + date.month - 1 + count * months_in_unit(unit);
    date.year = std::clamp(divide_down(months, 12), -3 * kCalendarYearMax, 3 * kCalendarYearMax);
    date.month = remainder_down(months, 12) + 1;
    date.day = std::min(date.day, days_in_month(date.year, date.month));
    return days_of_date(date) * kMillisPerDay + remainder_down(local_ms, kMillisPerDay);
}

}  // namespace sandstore::search
