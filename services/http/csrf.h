// The HTTP port's protection against cross-site request forgery (docs/reference/browsers.md).
#pragma once

#include <string_view>

#include "net/http_stream/request_parser.h"

namespace sandstore {

inline constexpr std::string_view kCsrfHeaderRequired = "requests from a browser must include an X-CSRF-Token header";

// Whether a browser sent a change without that header, which no form or script of another origin can add.
inline bool lacks_csrf_header(const RequestHead& head) {
    return !head.only_reads() && head.headers.contains("origin") && head.header("x-csrf-token").empty();
}

}  // namespace sandstore
