// The feature levels of a bucket's rows. runtime/features.h explains the levels and this folder.
#pragma once

#include "runtime/features.h"

namespace sandstore::feature {

inline constexpr Level kTaggedRows = 15;  // Rows that listings can skip are tagged, and long part lists are indexed.
inline constexpr Level kDialect = 15;     // A bucket can follow MinIO's rules.

inline constexpr Level kFirstDialect = 16;     // The entry that creates the table of buckets can store the dialect.
inline constexpr Level kOverwriteCounts = 16;  // The result of a put says whether it has replaced an object.

}  // namespace sandstore::feature
