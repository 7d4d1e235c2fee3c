// The path and the query string of a request.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace sandstore::search {

// These throw 400 for a malformed percent escape, and if the result is not UTF-8.

// The decoded segments between the slashes. Trailing slashes are ignored, and "%2F" does not separate.
std::vector<std::string> parse_path(std::string_view path);
// The decoded names and values. Of a repeated name, the last value counts.
std::vector<std::pair<std::string, std::string>> parse_query_string(std::string_view query);

std::string percent_encode(std::string_view text);  // For one segment of a path.

}  // namespace sandstore::search
