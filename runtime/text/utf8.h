// UTF-8 validation and encoding.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace sandstore {

inline constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";

// Returns the length in bytes of the valid sequence at the start of the non-empty `text`, or 0 if there is none.
size_t utf8_sequence_bytes(std::string_view text);

// Returns the offset of the first invalid byte, or the size of `text`.
size_t valid_utf8_prefix(std::string_view text);

inline bool is_utf8(std::string_view text) {
    return valid_utf8_prefix(text) == text.size();
}

// Appends a character. A surrogate or a value above U+10FFFF becomes U+FFFD.
void append_utf8(char32_t character, std::string* text);

}  // namespace sandstore
