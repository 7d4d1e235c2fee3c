// The feature levels of users and permissions. runtime/features.h explains the levels and this folder.
#pragma once

#include "runtime/features.h"

namespace sandstore::feature {

inline constexpr Level kOwnUids = 15;  // Each user and signed-on person has a uid, and anonymous callers own no file.

inline constexpr Level kExpiringPeople = 16;  // A provider's user who owns nothing expires.

}  // namespace sandstore::feature
