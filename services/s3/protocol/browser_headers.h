// Response headers that keep stored content away from other origins in a browser (docs/reference/browsers.md).
#pragma once

#include <string_view>

namespace sandstore::s3 {

// Returns the header lines to add to a response that already has the lines `headers`, including its Content-Type.
//
// Cookies ignore ports, so a page on the S3 port is on the same site as the web console. All content that could run a
// script is therefore sandboxed into an origin of its own. Unless `is_embeddable`, other origins cannot load it as a
// script or style sheet either. Images, audio, video and PDF get neither header: a page can only show them.
std::string_view isolation_headers(std::string_view headers, bool is_embeddable);

}  // namespace sandstore::s3
