// The encodings of MIME (RFC 2045, 2047 and 2231). The decoders accept any input.
#pragma once

#include <string>
#include <string_view>

#include "services/search/readers/reading.h"

namespace sandstore::search {

std::string_view take_line(std::string_view* text);  // Removes the first line, and returns it without its end.
std::string ascii_lowered(std::string_view text);

std::string decode_quoted_printable(std::string_view text);
std::string decode_mime_base64(std::string_view text);

// These return UTF-8, and note in `reading` if that may be garbled. `charset` is a label, or empty.
std::string decode_labelled(std::string_view charset, std::string_view bytes, Reading* reading);
std::string decode_header(std::string_view value, Reading* reading);  // Resolves "=?utf-8?q?...?=".
// The value of a header's parameter, such as "boundary". `name` is in lower case.
std::string header_parameter(std::string_view header, std::string_view name, Reading* reading);

}  // namespace sandstore::search
