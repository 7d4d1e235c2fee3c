// The files that the HTTP server serves to browsers: the live view (page/), the console (console/) and the OpenAPI
// document. The build embeds them in the program.
#pragma once

#include <string_view>

#include "services/status/page_pack.h"

namespace sandstore {

// The file at `path`, or null. "/" is the console if `has_api`, and otherwise the live view.
const PackedPage* find_page_file(std::string_view path, bool has_api);

// The file's content, which stays valid until the process ends. The first call decompresses all files.
std::string_view content_of(const PackedPage& page);

}  // namespace sandstore
