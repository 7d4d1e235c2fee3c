// The small notations of S3: percent signs, times, numbers and ids. What throws, throws Error.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace sandstore::s3 {

std::string url_encode(std::string_view text, bool keep_slashes = false);  // All but letters, digits and -._~
std::string url_decode(std::string_view text);                             // A plus stays one. InvalidURI.
std::string form_decode(std::string_view text);  // As url_decode, but a plus is a space, as in a query string.

std::string_view trimmed(std::string_view text, std::string_view of = " \t\r\n");
std::string_view unquoted(std::string_view etag);
// Takes what stands before the separator from the front of `rest`, or all of it.
std::string_view take_until(std::string_view* rest, std::string_view separator);
std::vector<std::string_view> list_in(std::string_view text, std::string_view separator);  // Trimmed; none is empty.

bool is_among(std::string_view words, std::string_view word);  // `words` are separated by spaces.

std::optional<uint64_t> whole_number(std::string_view text, int base = 10);  // Digits alone.
uint64_t number_argument(std::string_view name, std::string_view text, uint64_t least,
                         uint64_t most);  // InvalidArgument.

inline constexpr uint64_t kSecondUs = 1'000'000;
std::string xml_time(uint64_t wall_us);  // "2026-01-31T12:34:56.789Z"
std::string amz_time(uint64_t wall_us);  // "20260131T123456Z"
std::optional<uint64_t> parse_xml_time(std::string_view text);
std::optional<uint64_t> parse_amz_time(std::string_view text);
std::optional<uint64_t> parse_http_time(std::string_view text);
constexpr uint64_t whole_seconds(uint64_t wall_us) {
    return wall_us / kSecondUs * kSecondUs;
}

// Of versions and uploads, as actors/objects/ numbers them.
std::string id_text(uint64_t id);
std::optional<uint64_t> parse_id(std::string_view text);
uint64_t version_argument(std::string_view text);  // InvalidArgument.

}  // namespace sandstore::s3
