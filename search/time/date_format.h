// Parses and prints dates as OpenSearch does.
// Times are milliseconds since the epoch, with finer fractions cut off, unless a name says "nanos".
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "search/time/time_zone.h"

namespace sandstore::search {

// Immutable, safe from several threads, and cheap to copy.
class DateFormat {
 public:
    static constexpr std::string_view kDefault = "strict_date_optional_time||epoch_millis";

    DateFormat();  // kDefault
    // `pattern` is a named format such as "epoch_second", a Java pattern such as "yyyy/MM/dd HH:mm:ss", or several of
    // them joined by "||". Throws illegal_argument_exception (400) if it is invalid.
    explicit DateFormat(std::string_view pattern);

    const std::string& pattern() const;

    // Tries each alternative in turn. `zone` applies if the text names none. Missing parts are the earliest possible;
    // with `round_up` (for `lte` and `gt`), missing parts of the time of day are the latest. Pass a JSON number as its
    // text. Does not allocate.
    std::optional<int64_t> try_parse(std::string_view text, const TimeZone& zone = {}, bool round_up = false) const;
    // Throws illegal_argument_exception, "failed to parse date field [...] with format [...]".
    int64_t parse(std::string_view text, const TimeZone& zone = {}, bool round_up = false) const;

    // Also accepts date math: "now-1d/d" and "2024-01-01||+1M". With `round_up`, "/d" gives the day's last
    // millisecond. Throws parse_exception (400).
    int64_t parse_math(std::string_view text, int64_t now_ms, const TimeZone& zone = {}, bool round_up = false) const;

    // Prints with the first alternative.
    std::string format(int64_t time_ms, const TimeZone& zone = {}) const;

    // The same in nanoseconds, for date_nanos. A time outside the years 1970 to 2262 throws illegal_argument_exception.
    int64_t parse_nanos(std::string_view text) const;
    int64_t parse_math_nanos(std::string_view text, int64_t now_ms, const TimeZone& zone = {},
                             bool round_up = false) const;
    std::string format_nanos(int64_t time_ns, const TimeZone& zone = {}) const;

 private:
    struct Compiled;

    int64_t with_nanos(int64_t time_ms, std::string_view text, const TimeZone& zone, bool round_up) const;

    std::shared_ptr<const Compiled> compiled_;
};

}  // namespace sandstore::search
