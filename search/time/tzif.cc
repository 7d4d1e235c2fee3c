#include "search/time/tzif.h"

#include <utility>

#include "runtime/check.h"
#include "search/time/calendar.h"

namespace sandstore::search {

namespace {

constexpr size_t kTzifTypeBytes = 6;

// The counts of a header, in the order of the file.
struct TzifCounts {
    size_t ut_indicators;
    size_t standard_indicators;
    size_t leap_seconds;
    size_t transitions;
    size_t types;
    size_t name_bytes;
};

// Day `weekday` (0 is Sunday) of week `week` (5 is the last) of a month, at a local time that may exceed a day.
struct TzifRuleDate {
    int64_t month;
    int64_t week;
    int64_t weekday;
    int64_t time_ms;

    int64_t local_ms(int64_t year) const {
        const int64_t first = days_of_date({year, month, 1});
        int64_t day = remainder_down(weekday - weekday_of_days(first), 7) + 7 * (week - 1);
        if (day >= days_in_month(year, month)) day -= 7;
        return (first + day) * kMillisPerDay + time_ms;
    }
};

class TzifReader {
 public:
    explicit TzifReader(std::string_view data) : rest_(data) {}

    std::vector<ZoneSpan> read(int64_t last_year) {
        const TzifCounts narrow = header();  // The 32-bit block comes first.
        take(narrow.transitions * 5 + narrow.types * kTzifTypeBytes + narrow.name_bytes + narrow.leap_seconds * 8 +
             narrow.standard_indicators + narrow.ut_indicators);
        const TzifCounts counts = header();
        TzifReader times(take(counts.transitions * 8));
        const std::string_view indexes = take(counts.transitions);
        const std::string_view types = take(counts.types * kTzifTypeBytes);
        const std::string_view names = take(counts.name_bytes);
        take(counts.leap_seconds * 12 + counts.standard_indicators + counts.ut_indicators);
        const auto add_type = [&](int64_t begin_ms, size_t index) {
            TzifReader type(types.substr(index * kTzifTypeBytes));
            const int64_t offset_ms = static_cast<int32_t>(type.number(4)) * kMillisPerSecond;
            type.take(1);
            const std::string_view name = names.substr(type.number(1));
            add({begin_ms, offset_ms, name.substr(0, name.find('\0'))});
        };
        add_type(INT64_MIN, 0);
        int64_t last_ms = 0;
        for (const unsigned char index : indexes) {
            const auto seconds = static_cast<int64_t>(times.number(8));
            last_ms = std::max(seconds, -kCalendarRangeMs / kMillisPerSecond) * kMillisPerSecond;
            add_type(last_ms, index);
        }
        expand_footer(last_ms, last_year);
        return std::move(spans_);
    }

 private:
    std::string_view take(size_t bytes) {
        SANDSTORE_CHECK(bytes <= rest_.size(), "truncated time zone: ", bytes, " > ", rest_.size());
        return std::exchange(rest_, rest_.substr(bytes)).substr(0, bytes);
    }

    uint64_t number(size_t bytes) {
        uint64_t value = 0;
        for (const unsigned char byte : take(bytes)) value = value << 8 | byte;
        return value;
    }

    TzifCounts header() {
        const std::string_view start = take(20);
        SANDSTORE_CHECK(start.starts_with("TZif") && start[4] >= '2', "expected TZif version 2 or later");
        return {number(4), number(4), number(4), number(4), number(4), number(4)};
    }

    void add(const ZoneSpan& span) {
        const bool changes = spans_.empty() || spans_.back().offset_ms != span.offset_ms ||
                             spans_.back().abbreviation != span.abbreviation;
        if (changes) spans_.push_back(span);
    }

    // The footer is a POSIX TZ string for the time after the last transition: "CET-1CEST,M3.5.0,M10.5.0/3".
    void expand_footer(int64_t after_ms, int64_t last_year) {
        // Without such a rule the last offset stays. The database uses rules by day of the year only to say that.
        if (rest_.find(",M") == std::string_view::npos) return;
        take(1);
        const std::string_view standard_name = zone_name();
        const int64_t standard_ms = -clock_ms();
        const std::string_view summer_name = zone_name();
        const int64_t summer_ms = rest_.starts_with(',') ? standard_ms + kMillisPerHour : -clock_ms();
        const TzifRuleDate start = rule_date();
        const TzifRuleDate end = rule_date();
        for (int64_t year = date_of_days(divide_down(after_ms, kMillisPerDay)).year; year <= last_year; ++year) {
            ZoneSpan first = {start.local_ms(year) - standard_ms, summer_ms, summer_name};
            ZoneSpan second = {end.local_ms(year) - summer_ms, standard_ms, standard_name};
            if (second.begin_ms < first.begin_ms) std::swap(first, second);
            if (first.begin_ms > after_ms) add(first);
            if (second.begin_ms > after_ms) add(second);
        }
    }

    bool skip(char wanted) { return rest_.starts_with(wanted) && !take(1).empty(); }

    int64_t decimal() {
        int64_t value = 0;
        for (const char digit : take(rest_.find_first_not_of("0123456789"))) value = value * 10 + (digit - '0');
        return value;
    }

    std::string_view zone_name() {
        if (!skip('<')) return take(rest_.find_first_of("+-,0123456789"));
        const std::string_view name = take(rest_.find('>'));
        take(1);
        return name;
    }

    // [+|-]hh[:mm[:ss]]
    int64_t clock_ms() {
        const bool is_negative = !skip('+') && skip('-');
        int64_t ms = decimal() * kMillisPerHour;
        if (skip(':')) ms += decimal() * kMillisPerMinute;
        if (skip(':')) ms += decimal() * kMillisPerSecond;
        return is_negative ? -ms : ms;
    }

    // ,Mmonth.week.weekday[/time]
    TzifRuleDate rule_date() {
        const std::string_view start = take(2);
        SANDSTORE_CHECK(start == ",M", "unsupported rule in a time zone: ", start, rest_);
        TzifRuleDate date = {};
        for (int64_t* part : {&date.month, &date.week, &date.weekday}) {
            *part = decimal();
            skip('.');
        }
        date.time_ms = skip('/') ? clock_ms() : 2 * kMillisPerHour;
        return date;
    }

    std::string_view rest_;
    std::vector<ZoneSpan> spans_;
};

}  // namespace

std::vector<ZoneSpan> read_tzif(std::string_view data, int64_t last_year) {
    return TzifReader(data).read(last_year);
}

}  // namespace sandstore::search
