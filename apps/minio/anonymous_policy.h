// The bucket policies of `mc anonymous set`.
#pragma once

#include <string>
#include <string_view>

namespace sandstore {

// Returns the policy that opens a whole bucket to everybody for "download", "upload" or "public" (both), and an empty
// string for "private" or "none". Throws std::invalid_argument for any other permission.
std::string anonymous_policy(std::string_view permission, std::string_view bucket);

}  // namespace sandstore
