#include "apps/terminal/units.h"

#include <time.h>

#include <charconv>
#include <cmath>
#include <utility>

#include "runtime/text.h"

namespace sandstore {

namespace {

// Returns 0 for an unknown unit.
double microseconds_per(std::string_view unit) {
    constexpr std::pair<std::string_view, double> kDurationUnits[] = {
        {"us", 1}, {"ms", 1e3}, {"s", 1e6}, {"m", 60e6}, {"h", 3600e6}, {"d", 86'400e6}, {"w", 7 * 86'400e6}};
    for (const auto& [name, scale] : kDurationUnits) {
        if (name == unit) return scale;
    }
    return 0;
}

std::optional<uint64_t> parse_duration_terms(std::string_view text, std::string_view default_unit) {
    constexpr double kDurationMaxUs = 100 * 366 * 86'400e6;
    double microseconds = 0;
    double previous_scale = kDurationMaxUs;
    std::string_view rest = text;
    do {
        double number = 0;
        const auto [end, error] =
            std::from_chars(rest.data(), rest.data() + rest.size(), number, std::chars_format::fixed);
        if (error != std::errc() || !std::isfinite(number) || number < 0) return std::nullopt;
        const bool is_first = rest.size() == text.size();
        rest.remove_prefix(static_cast<size_t>(end - rest.data()));
        const std::string_view unit = rest.substr(0, rest.find_first_of("0123456789"));
        rest.remove_prefix(unit.size());
        const double scale = microseconds_per(unit.empty() && is_first ? default_unit : unit);
        if (scale == 0 || scale >= previous_scale) return std::nullopt;
        previous_scale = scale;
        microseconds += std::round(number * scale);
    } while (!rest.empty());
    if (microseconds > kDurationMaxUs) return std::nullopt;
    return static_cast<uint64_t>(microseconds);
}

// Returns the duration as a flag takes it, in the largest unit that divides it: "100ms", "1h".
std::string duration_as_typed(uint64_t microseconds) {
    if (microseconds == 0) return "0";
    for (const std::string_view unit : {"d", "h", "m", "s", "ms"}) {
        const auto scale = static_cast<uint64_t>(microseconds_per(unit));
        if (microseconds % scale == 0) return str_cat(microseconds / scale, unit);
    }
    return str_cat(microseconds, "us");
}

}  // namespace

std::optional<uint64_t> parse_duration_us(std::string_view text) {
    return parse_duration_terms(text, "s");
}

std::optional<uint64_t> parse_duration_ms(std::string_view text) {
    const std::optional<uint64_t> microseconds = parse_duration_terms(text, "ms");
    if (!microseconds || *microseconds % 1'000 != 0) return std::nullopt;
    return *microseconds / 1'000;
}

ValueRule duration_between(uint64_t least_us, uint64_t most_us) {
    return {str_cat("duration from ", duration_as_typed(least_us), " to ", duration_as_typed(most_us)),
            [least_us, most_us](std::string_view text) {
                const std::optional<uint64_t> value = parse_duration_us(text);
                return value && *value >= least_us && *value <= most_us;
            }};
}

ValueRule milliseconds_between(uint64_t least_ms, uint64_t most_ms) {
    return {str_cat("number ", least_ms, "..", most_ms, " (milliseconds), or a duration such as 2s"),
            [least_ms, most_ms](std::string_view text) {
                const std::optional<uint64_t> value = parse_duration_ms(text);
                return value && *value >= least_ms && *value <= most_ms;
            }};
}

std::string format_bytes(uint64_t bytes) {
    constexpr const char* kUnits[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
    if (bytes < 1024) return str_cat(bytes, " B");
    double value = static_cast<double>(bytes);
    size_t unit = 0;
    while (value >= 1023.95 && unit + 1 < std::size(kUnits)) {
        value /= 1024;
        ++unit;
    }
    return str_format("%.1f %s", value, kUnits[unit]);
}

std::string format_duration(uint64_t microseconds) {
    if (microseconds < 1'000) return str_format("%u us", static_cast<unsigned>(microseconds));
    const double us = static_cast<double>(microseconds);
    if (microseconds < 1'000'000) return str_format("%.*f ms", microseconds < 10'000 ? 2 : 1, us / 1e3);
    if (microseconds < 60'000'000) return str_format("%.1f s", us / 1e6);
    const auto seconds = static_cast<unsigned>(microseconds / 1'000'000);
    const unsigned minutes = seconds / 60, hours = minutes / 60;
    if (hours == 0) return str_format("%um%02us", minutes, seconds % 60);
    if (hours < 48) return str_format("%uh%02um", hours, minutes % 60);
    return str_format("%ud%02uh", hours / 24, hours % 24);
}

std::string format_mode(uint32_t mode, bool directory) {
    std::string text(directory ? "d" : "-");
    for (int shift = 6; shift >= 0; shift -= 3) {
        const uint32_t bits = mode >> shift;
        const bool special = (mode & (shift == 6 ? 04000u : shift == 3 ? 02000u : 01000u)) != 0;
        const char set = shift == 0 ? 't' : 's';
        text.push_back((bits & 4) != 0 ? 'r' : '-');
        text.push_back((bits & 2) != 0 ? 'w' : '-');
        const bool executable = (bits & 1) != 0;
        if (special) {
            text.push_back(executable ? set : static_cast<char>(set - 'a' + 'A'));
        } else {
            text.push_back(executable ? 'x' : '-');
        }
    }
    return text;
}

std::string format_time(uint64_t wall_us) {
    const auto signed_us = static_cast<int64_t>(wall_us);  // A file's time may be before 1970.
    const auto seconds = static_cast<time_t>(signed_us / 1'000'000 - (signed_us % 1'000'000 < 0 ? 1 : 0));
    tm parts{};
    localtime_r(&seconds, &parts);
    char text[32];
    const size_t length = strftime(text, sizeof(text), "%Y-%m-%d %H:%M:%S", &parts);
    return std::string(text, length);
}

}  // namespace sandstore
