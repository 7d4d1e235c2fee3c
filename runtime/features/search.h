// The feature levels of search. runtime/features.h explains the levels and this folder.
#pragma once

#include "runtime/features.h"

namespace sandstore::feature {

inline constexpr Level kFileSelection = 15;  // Every node's indexer excludes files, and withholds those with secrets.

}  // namespace sandstore::feature
