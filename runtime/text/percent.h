// Percent encoding, as in URLs (RFC 3986).
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace sandstore {

// Escapes all bytes but ASCII letters, digits and those in `kept`, with upper-case digits.
std::string percent_encode(std::string_view text, std::string_view kept);

// Returns nothing if a percent sign is not followed by two hexadecimal digits, and then sets `*error_offset` to its
// position. The result may not be UTF-8.
std::optional<std::string> percent_decode(std::string_view text, bool plus_is_space, size_t* error_offset = nullptr);

}  // namespace sandstore
