// The feature levels of erasure coding. runtime/features.h explains the levels and this folder.
#pragma once

#include "runtime/features.h"

namespace sandstore::feature {

inline constexpr Level kAutoCoding = 16;  // The scheme can follow the members, and stripes are recoded.

}  // namespace sandstore::feature
