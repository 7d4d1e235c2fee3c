// The highest feature level that this program can apply. runtime/features.h explains the levels and this folder.
#pragma once

#include "runtime/features.h"

namespace sandstore::feature {

inline constexpr Level kLatest = 16;

}  // namespace sandstore::feature
