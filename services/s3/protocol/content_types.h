// The media types of common file name extensions.
#pragma once

#include <string_view>

namespace sandstore::s3 {

// Returns a static string, which is empty for an unknown extension. Case does not matter.
std::string_view content_type_by_name(std::string_view name);

}  // namespace sandstore::s3
