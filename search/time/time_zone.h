// A time zone: a fixed offset, or a zone of the IANA database that is embedded in the program. A small immutable value.
// All times are milliseconds since 1970-01-01T00:00. A "local" time counts them on the zone's wall clock.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace sandstore::search {

class TimeZone {
 public:
    // A span of time [begin_ms, end_ms) in which the offset does not change. Open ends are INT64_MIN and INT64_MAX.
    struct Period {
        int64_t begin_ms;
        int64_t end_ms;
        int64_t offset_ms;
    };

    TimeZone() = default;  // UTC
    static TimeZone of_offset(int64_t offset_ms);

    // Accepts what Java's ZoneId does: "Z", "UTC", "+01:00", "-0530", "+1", "GMT+2" and "Europe/Berlin".
    static std::optional<TimeZone> find(std::string_view name);
    static TimeZone parse(std::string_view name);  // Throws 400 where find() returns nothing.

    std::string name() const;  // "Z", "+01:00" or "Europe/Berlin".
    bool is_fixed() const { return rules_ == nullptr; }

    int64_t offset_ms(int64_t utc_ms) const { return is_fixed() ? offset_ms_ : period(utc_ms).offset_ms; }
    Period period(int64_t utc_ms) const;
    std::string abbreviation(int64_t utc_ms) const;  // "CEST", or the name of a fixed offset.

    int64_t to_local(int64_t utc_ms) const { return utc_ms + offset_ms(utc_ms); }
    // A local time that occurs twice gives the earlier instant, unless the later one has `preferred_offset_ms`. One
    // that daylight saving time skips is moved forward by the length of the gap.
    int64_t to_utc(int64_t local_ms, std::optional<int64_t> preferred_offset_ms = {}) const;

 private:
    struct Rules;

    const Rules* rules_ = nullptr;  // Loaded once, and never freed.
    int64_t offset_ms_ = 0;
};

}  // namespace sandstore::search
