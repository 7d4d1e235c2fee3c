// The feature levels of replication to a second site. runtime/features.h explains the levels and this folder.
#pragma once

#include "runtime/features.h"

namespace sandstore::feature {

inline constexpr Level kSourceGuard = 15;      // A subscription can keep its directory from being removed.
inline constexpr Level kFileOwnership = 15;    // A put can restore modes and owners, and journals record their changes.
inline constexpr Level kMultipartStamps = 16;  // The stamp of a replica in parts names its ETag.
inline constexpr Level kLineage = 16;          // Versions record their origin, and the replicas that they follow.
inline constexpr Level kPairedBuckets = 16;    // Two sites take writes to a bucket, and versions record their ancestry.

}  // namespace sandstore::feature
