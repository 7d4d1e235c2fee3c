// Small parsers and encodings that many parts of the API share.
#pragma once

#include <bit>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace sandstore::search {

// Maps doubles to integers of the same order, and back. Columns store all floating-point types this way.
constexpr int64_t sortable_of(double value) {
    const auto bits = std::bit_cast<int64_t>(value);
    return bits ^ ((bits >> 63) & INT64_MAX);
}
constexpr double double_of_sortable(int64_t sortable) {
    return std::bit_cast<double>(sortable ^ ((sortable >> 63) & INT64_MAX));
}

// These accept only the whole text, and only finite values in range.
std::optional<int64_t> parse_int64(std::string_view text);
std::optional<double> parse_double(std::string_view text);

// "30s", "5m", "1d", "0" and "-1" (which gives -1), in milliseconds. Throws 400, naming `setting`.
int64_t parse_duration_ms(std::string_view text, std::string_view setting);

// Whether `text` matches `pattern`, in which only `*` is special.
bool matches_pattern(std::string_view pattern, std::string_view text);

// The non-empty parts between the separators. Throws 400 if there are more than 262,144.
std::vector<std::string> split_list(std::string_view text, char separator = ',');

}  // namespace sandstore::search
