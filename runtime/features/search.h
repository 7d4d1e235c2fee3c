// The feature levels of search. runtime/features.h explains the levels and this folder.
#pragma once

#include "runtime/features.h"

namespace sandstore::feature {

inline constexpr Level kFileSelection = 15;    // Every node's indexer excludes files, and withholds those with secrets.
inline constexpr Level kMailboxMessages = 16;  // Every node knows the documents of a mailbox's single messages.

}  // namespace sandstore::feature
