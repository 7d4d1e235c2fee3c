// The feature levels of mounts. runtime/features.h explains the levels and this folder.
#pragma once

#include "runtime/features.h"

namespace sandstore::feature {

inline constexpr Level kReadLeases = 15;  // Every leader waits for the read leases that its predecessor has granted.
inline constexpr Level kLeaseConditions = 16;  // Every leader recalls leases when a directory above is closed or moved.

}  // namespace sandstore::feature
