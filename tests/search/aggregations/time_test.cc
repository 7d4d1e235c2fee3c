#include <gtest/gtest.h>

#include <ctime>
#include <random>

#include "search/time/date_format.h"
#include "search/time/rounding.h"
#include "tests/search/kit/recorded_cases.h"

namespace sandstore::search {
namespace {

TEST(Time, dates_are_parsed_and_printed_as_by_opensearch) {
    for (const Json& recorded : read_recorded_cases("aggregations/date_cases.jsonl")) {
        Json result;
        try {
            const DateFormat format(recorded.get("format").text());
            const TimeZone zone = recorded.find("zone") ? TimeZone::parse(recorded.get("zone").text()) : TimeZone();
            const int64_t time_ms = format.parse_math(recorded.get("text").text(), 0, zone);
            result = Json::array({time_ms, format.format(time_ms, zone)});
        } catch (const Error& error) {
            EXPECT_EQ(error.status, 400);
        }
        EXPECT_EQ(result.dump(), recorded.get("result").dump()) << recorded.dump();
    }
}

TEST(Time, rounding_up_fills_in_the_time_of_day) {
    const DateFormat format("strict_date_optional_time||epoch_second");
    const TimeZone berlin = TimeZone::parse("Europe/Berlin");
    const int64_t now_ms = format.parse("2024-03-31T10:00:00Z");
    const char* const cases[][2] = {
        {"2024-05", "2024-05-01T23:59:59.999+02:00"},
        {"2024-05-06T07:08:09Z", "2024-05-06T09:08:09.999+02:00"},
        {"2024-05-06T07:08:09.1Z", "2024-05-06T09:08:09.100+02:00"},
        {"1700000000", "2023-11-14T23:13:20.999+01:00"},
        {"2024-02-06||/M", "2024-02-29T23:59:59.999+01:00"},
        {"2024-02-06||+1d", "2024-02-07T00:00:00.000+01:00"},
        {"now/d", "2024-03-31T23:59:59.999+02:00"},
        {"now-1d", "2024-03-30T12:00:00.000+01:00"},
    };
    for (const auto& [text, expected] : cases) {
        EXPECT_EQ(format.format(format.parse_math(text, now_ms, berlin, true), berlin), expected) << text;
    }
    EXPECT_THROW(format.parse_math("now+2000000000y+2000000000y", now_ms), Error);
    EXPECT_FALSE(TimeZone::find("../../etc/passwd"));
}

TEST(Time, calendar_equals_that_of_the_c_library) {
    std::mt19937_64 random(1);
    for (int run = 0; run < 20'000; ++run) {
        const int64_t days = static_cast<int64_t>(random() % 2'000'000) - 1'000'000;
        const time_t seconds = days * 86'400;
        tm expected;
        gmtime_r(&seconds, &expected);
        const CivilDate date = date_of_days(days);
        ASSERT_EQ(
            str_cat(date.year, '-', date.month, '-', date.day, ' ', weekday_of_days(days) % 7),
            str_cat(expected.tm_year + 1900, '-', expected.tm_mon + 1, '-', expected.tm_mday, ' ', expected.tm_wday));
        ASSERT_EQ(days_of_date(date), days);
    }
}

// Among these zones, one skipped a whole day, one changes by half an hour, and two change at midnight.
TEST(Time, batches_round_as_single_times_do_around_changes_of_the_offset) {
    std::mt19937_64 random(2);
    for (const char* name :
         {"Europe/Berlin", "Pacific/Apia", "Australia/Lord_Howe", "America/Sao_Paulo", "America/Havana", "-03:30"}) {
        const TimeZone zone = TimeZone::parse(name);
        for (int run = 0; run < 40; ++run) {
            const int64_t offset_ms = run % 3 == 0 ? -5 * kMillisPerHour : 0;
            const int64_t interval_ms =
                static_cast<int64_t>(1 + random() % (run % 4 == 1 ? 200 : 900'000)) * kMillisPerMinute;
            const DateRounding rounding = run % 2 == 0
                                              ? DateRounding(static_cast<CalendarUnit>(run / 2 % 8), zone, offset_ms)
                                              : DateRounding(interval_ms, zone, offset_ms);
            const int64_t near_ms = 1'290'000'000'000 + static_cast<int64_t>(random() % 900) * kMillisPerDay;
            const int64_t change_ms = zone.is_fixed() ? near_ms : zone.period(near_ms).end_ms;
            std::vector<int64_t> times = {INT64_MIN, INT64_MAX};
            for (int i = 0; i < 60; ++i)
                times.push_back(change_ms + (static_cast<int64_t>(random() % 200) - 100) * 450'001);
            std::vector<int64_t> keys = times;
            BatchRounding(rounding).round(keys);
            for (size_t i = 0; i < times.size(); ++i) {
                SCOPED_TRACE(str_cat(name, " run ", run, " time ", times[i]));
                ASSERT_EQ(keys[i], rounding.round(times[i]));
                if (i < 2) continue;
                ASSERT_LE(keys[i], times[i]);
                ASSERT_EQ(rounding.round(keys[i]), keys[i]);
                ASSERT_GT(rounding.next(keys[i]), times[i]);
            }
        }
    }
}

}  // namespace
}  // namespace sandstore::search
