// Which HTTP headers are stored with an object. Names are in lower case.
#pragma once

#include <algorithm>
#include <string_view>

namespace sandstore {

inline constexpr std::string_view kContentHeaders[] = {"cache-control",    "content-disposition", "content-encoding",
                                                       "content-language", "content-type",        "expires"};

// True for a content header, and for user metadata with a valid name.
inline bool is_stored_header(std::string_view name) {
    if (!name.starts_with("x-amz-meta-")) return std::ranges::count(kContentHeaders, name) > 0;
    return name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789!#$%&'*+-.^_`|~") == std::string_view::npos;
}

// False if `value` has a control character.
inline bool is_header_value(std::string_view value) {
    return std::ranges::none_of(value, [](unsigned char c) { return (c < ' ' && c != '\t') || c == 0x7f; });
}

}  // namespace sandstore
