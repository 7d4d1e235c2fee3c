// The feature levels of background jobs. runtime/features.h explains the levels and this folder.
#pragma once

#include "runtime/features.h"

namespace sandstore::feature {

inline constexpr Level kRowHeartbeats = 15;  // Every node takes a heartbeat for a renewal of a job's lease.

}  // namespace sandstore::feature
