#include "search/base/values.h"

#include <charconv>
#include <cmath>

#include "search/base/error.h"

namespace sandstore::search {
namespace {

template <typename Number>
std::optional<Number> parse_whole(std::string_view text) {
    if (text.starts_with('+') && !text.starts_with("+-")) text.remove_prefix(1);
    Number value = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
    return value;
}

}  // namespace

std::optional<int64_t> parse_int64(std::string_view text) {
    return parse_whole<int64_t>(text);
}

std::optional<double> parse_double(std::string_view text) {
    const std::optional<double> value = parse_whole<double>(text);
    return value && std::isfinite(*value) ? value : std::nullopt;
}

int64_t parse_duration_ms(std::string_view text, std::string_view setting) {
    struct Unit {
        std::string_view suffix;
        int64_t times;
        int64_t per;
    };
    constexpr Unit kUnits[] = {{"nanos", 1, 1'000'000}, {"micros", 1, 1000}, {"ms", 1, 1},        {"s", 1000, 1},
                               {"m", 60'000, 1},        {"h", 3'600'000, 1}, {"d", 86'400'000, 1}};
    constexpr int64_t kDurationMaxMs = int64_t{1} << 48;  // Leaves room to add a time and to count microseconds.
    if (text == "0") return 0;
    if (text == "-1") return -1;
    std::string lower(text);
    for (char& letter : lower) letter = letter >= 'A' && letter <= 'Z' ? static_cast<char>(letter - 'A' + 'a') : letter;
    for (const Unit& unit : kUnits) {
        if (!lower.ends_with(unit.suffix) || text.ends_with('M')) continue;  // In date math, "M" is a month.
        const std::optional<int64_t> count = parse_int64(text.substr(0, text.size() - unit.suffix.size()));
        if (count == -1) return -1;
        if (count && *count >= 0 && *count <= kDurationMaxMs / unit.times) return *count * unit.times / unit.per;
        illegal_argument("failed to parse setting [", setting, "] with value [", text,
                         "] as a time value: the value must be a whole number that is not negative");
    }
    illegal_argument("failed to parse setting [", setting, "] with value [", text,
                     "] as a time value: unit is missing or unrecognized");
}

// Taking the leftmost match of each literal part is always right, so this never backtracks.
bool matches_pattern(std::string_view pattern, std::string_view text) {
    size_t star = pattern.find('*');
    if (star == std::string_view::npos) return pattern == text;
    if (!text.starts_with(pattern.substr(0, star))) return false;
    text.remove_prefix(star);
    for (;;) {
        pattern.remove_prefix(star + 1);
        star = pattern.find('*');
        if (star == std::string_view::npos) return text.ends_with(pattern);
        const size_t found = text.find(pattern.substr(0, star));
        if (found == std::string_view::npos) return false;
        text.remove_prefix(found + star);
    }
}

std::vector<std::string> split_list(std::string_view text, char separator) {
    constexpr size_t kPartsMax = 1 << 18;  // A part takes many times the memory of its separator.
    std::vector<std::string> parts;
    while (!text.empty()) {
        const std::string_view part = text.substr(0, text.find(separator));
        if (!part.empty()) parts.emplace_back(part);
        if (parts.size() > kPartsMax)
            illegal_argument("a list separated by [", separator, "] has more than ", kPartsMax, " parts");
        text.remove_prefix(std::min(text.size(), part.size() + 1));
    }
    return parts;
}

}  // namespace sandstore::search
