// UTF-8 validation.
#pragma once

#include <cstddef>
#include <string_view>

namespace sandstore::search {

inline constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";

// Returns the length in bytes of the valid sequence at the start of the non-empty `text`, or 0 if there is none.
size_t utf8_sequence_bytes(std::string_view text);

// Returns the offset of the first invalid byte, or the size of `text`.
size_t valid_utf8_prefix(std::string_view text);

}  // namespace sandstore::search
