// The bucket policies of `mc anonymous set`.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace sandstore {

// Returns the policy that opens a whole bucket to everybody for "download", "upload" or "public" (both), and an empty
// string for "private" or "none". Throws std::invalid_argument for any other permission.
std::string anonymous_policy(std::string_view permission, std::string_view bucket);

using AnonymousPermissions = std::map<std::string, std::string>;  // By key prefix, which may be empty.
std::string anonymous_policy(const AnonymousPermissions& permissions, std::string_view bucket);
// The reverse. Nothing: anonymous_policy() has not written this policy.
std::optional<AnonymousPermissions> anonymous_permissions_in(const std::string& policy, std::string_view bucket);

}  // namespace sandstore
