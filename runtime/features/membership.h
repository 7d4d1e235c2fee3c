// The feature levels of membership and repair. runtime/features.h explains the levels and this folder.
#pragma once

#include "runtime/features.h"

namespace sandstore::feature {

inline constexpr Level kLeaderNotes = 15;  // The root group records outages and the positions of long walks.
inline constexpr Level kStandby = 15;      // The second member can wait for a third before it votes and stores data.

}  // namespace sandstore::feature
