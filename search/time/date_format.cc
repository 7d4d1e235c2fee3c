#include "search/time/date_format.h"

#include "search/base/error.h"
#include "search/base/values.h"
#include "search/time/calendar.h"
#include "search/time/date_pattern.h"

namespace sandstore::search {

struct DateFormat::Compiled {
    std::string pattern;
    std::vector<DatePattern> alternatives;
};

namespace {

constexpr size_t kDateFormatBytesMax = 2048;
constexpr size_t kDateMathBytesMax = 1024;

template <typename... Pieces>
[[noreturn]] void date_math_error(const Pieces&... reason) {
    fail(400, "parse_exception", reason...);
}

Error unparsable_date(std::string_view text, std::string_view pattern) {
    if (text.empty()) return {400, "illegal_argument_exception", "cannot parse empty date"};
    Error error(400, "illegal_argument_exception",
                str_cat("failed to parse date field [", text, "] with format [", pattern, "]"));
    error.caused_by(Error(400, "date_time_parse_exception", "Failed to parse with all enclosed parsers"));
    return error;
}

CalendarUnit date_math_unit(char letter, std::string_view math) {
    switch (letter) {
        case 'y':
            return CalendarUnit::kYear;
        case 'M':
            return CalendarUnit::kMonth;
        case 'w':
            return CalendarUnit::kWeek;
        case 'd':
            return CalendarUnit::kDay;
        case 'h':
        case 'H':
            return CalendarUnit::kHour;
        case 'm':
            return CalendarUnit::kMinute;
        case 's':
            return CalendarUnit::kSecond;
        default:
            date_math_error("unit [", letter, "] not supported for date math [", math, "]");
    }
}

// Days and longer units follow the wall clock, and shorter ones elapsed time.
int64_t add_in_zone(int64_t time_ms, CalendarUnit unit, int64_t count, const TimeZone& zone) {
    if (unit < CalendarUnit::kDay) return add_units(time_ms, unit, count);
    const int64_t offset_ms = zone.offset_ms(time_ms);
    return zone.to_utc(add_units(time_ms + offset_ms, unit, count), offset_ms);
}

int64_t apply_date_math(std::string_view math, int64_t time_ms, const TimeZone& zone, bool round_up) {
    if (math.size() > kDateMathBytesMax) date_math_error("date math is longer than ", kDateMathBytesMax, " bytes");
    for (size_t at = 0; at < math.size();) {
        const char operation = math[at++];
        if (operation != '/' && operation != '+' && operation != '-') {
            date_math_error("operator not supported for date math [", math, "]");
        }
        const size_t end = math.find_first_not_of("0123456789", at);
        if (end == std::string_view::npos) date_math_error("truncated date math [", math, "]");
        const int64_t count = end == at ? 1 : parse_int64(math.substr(at, end - at)).value_or(INT64_MAX);
        if (operation == '/' && count != 1) {
            date_math_error("rounding `/` can only be used on single unit types [", math, "]");
        }
        const CalendarUnit unit = date_math_unit(math[end], math);
        at = end + 1;
        if (count > INT32_MAX || time_ms != clamp_to_calendar(time_ms)) {
            date_math_error("date math [", math, "] is out of range");
        }
        if (operation == '/') {
            const int64_t offset_ms = zone.offset_ms(time_ms);
            time_ms = zone.to_utc(truncate_to_unit(time_ms + offset_ms, unit), offset_ms);
            if (round_up) time_ms = add_in_zone(time_ms, unit, 1, zone) - 1;
        } else {
            time_ms = add_in_zone(time_ms, unit, operation == '+' ? count : -count, zone);
        }
    }
    return time_ms;
}

}  // namespace

DateFormat::DateFormat() {
    static const DateFormat standard(kDefault);
    compiled_ = standard.compiled_;
}

DateFormat::DateFormat(std::string_view pattern) {
    if (pattern.empty()) illegal_argument("No date pattern provided");
    if (pattern.size() > kDateFormatBytesMax) {
        illegal_argument("date format is longer than ", kDateFormatBytesMax, " bytes");
    }
    auto compiled = std::make_shared<Compiled>();
    compiled->pattern = pattern;
    // A leading 8 once chose Java's patterns over those of Joda-Time.
    std::string_view rest = pattern.substr(pattern.starts_with('8') ? 1 : 0);
    while (true) {
        const std::string_view part = rest.substr(0, rest.find("||"));
        if (part.empty()) illegal_argument("Cannot have empty element in multi date format pattern: ", pattern);
        try {
            compiled->alternatives.emplace_back(part);
        } catch (const Error& cause) {
            Error error(400, cause.type, str_cat("Invalid format: [", part, "]: ", cause.reason));
            error.caused_by(cause);
            throw Error(std::move(error));
        }
        if (part.size() == rest.size()) break;
        rest.remove_prefix(part.size() + 2);
    }
    compiled_ = std::move(compiled);
}

const std::string& DateFormat::pattern() const {
    return compiled_->pattern;
}

std::optional<int64_t> DateFormat::try_parse(std::string_view text, const TimeZone& zone, bool round_up) const {
    int64_t nanos = 0;
    for (const DatePattern& alternative : compiled_->alternatives) {
        if (const auto time_ms = alternative.parse(text, zone, round_up, &nanos)) return time_ms;
    }
    return std::nullopt;
}

int64_t DateFormat::parse(std::string_view text, const TimeZone& zone, bool round_up) const {
    if (const auto time_ms = try_parse(text, zone, round_up)) return *time_ms;
    throw unparsable_date(text, pattern());
}

int64_t DateFormat::parse_math(std::string_view text, int64_t now_ms, const TimeZone& zone, bool round_up) const {
    if (text.starts_with("now")) return apply_date_math(text.substr(3), now_ms, zone, round_up);
    const std::string_view anchor = text.substr(0, text.find("||"));
    const bool has_math = anchor.size() < text.size();
    if (anchor.empty()) date_math_error("cannot parse empty date");
    const std::optional<int64_t> time_ms = try_parse(anchor, zone, round_up && !has_math);
    if (!time_ms) {
        const Error cause = unparsable_date(anchor, pattern());
        Error error(400, "parse_exception", str_cat(cause.reason, ": [", cause.reason, "]"));
        error.caused_by(cause);
        throw Error(std::move(error));
    }
    return has_math ? apply_date_math(text.substr(anchor.size() + 2), *time_ms, zone, round_up) : *time_ms;
}

std::string DateFormat::format(int64_t time_ms, const TimeZone& zone) const {
    return compiled_->alternatives.front().format(time_ms, 0, zone);
}

// Adds what `text` has beyond milliseconds. It may be empty.
int64_t DateFormat::with_nanos(int64_t time_ms, std::string_view text, const TimeZone& zone, bool round_up) const {
    int64_t nanos = 0;
    for (const DatePattern& alternative : compiled_->alternatives) {
        if (text.empty() || alternative.parse(text, zone, round_up, &nanos)) break;
    }
    if (time_ms >= 0 && time_ms <= (INT64_MAX - nanos) / kNanosPerMilli) return time_ms * kNanosPerMilli + nanos;
    illegal_argument("date[",
                     DateFormat(time_ms % kMillisPerSecond == 0 ? "date_time_no_millis" : kDefault).format(time_ms),
                     "] is ", time_ms < 0 ? "before the epoch in 1970" : "after 2262-04-11T23:47:16.854775807",
                     " and cannot be stored in nanosecond resolution");
}

int64_t DateFormat::parse_nanos(std::string_view text) const {
    return with_nanos(parse(text), text, {}, false);
}

int64_t DateFormat::parse_math_nanos(std::string_view text, int64_t now_ms, const TimeZone& zone, bool round_up) const {
    const int64_t time_ms = parse_math(text, now_ms, zone, round_up);
    const std::string_view anchor = text.substr(0, text.find("||"));
    const bool keeps_nanos = !text.starts_with("now") && text.find('/', anchor.size()) == std::string_view::npos;
    return with_nanos(time_ms, keeps_nanos ? anchor : "", zone, round_up && anchor.size() == text.size());
}

std::string DateFormat::format_nanos(int64_t time_ns, const TimeZone& zone) const {
    return compiled_->alternatives.front().format(divide_down(time_ns, kNanosPerMilli),
                                                  time_ns < 0 ? 0 : time_ns % kNanosPerMilli, zone);
}

}  // namespace sandstore::search
