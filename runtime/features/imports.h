// The feature level of imports from another S3 server. runtime/features.h explains the levels and this folder.
#pragma once

#include "runtime/features.h"

namespace sandstore::feature {

inline constexpr Level kImportedVersions = 16;  // A closed bucket accepts versions with foreign IDs and times.

}  // namespace sandstore::feature
