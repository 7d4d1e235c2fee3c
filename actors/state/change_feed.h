// The use of WatchChanges as a change feed, by a reader that has no files open.
#pragma once

#include <cstdint>

namespace sandstore {

// As Query.with_changes.session_id. Such a query differs from a mount's in three ways: the node records changes for
// kChangeFeedUs after it, no session's changes are left out, and it gets only the changes within its caller's exports.
inline constexpr uint64_t kChangeFeedSession = UINT64_MAX;
inline constexpr uint64_t kChangeFeedUs = 60'000'000;

// The same for the Coder, which gets no names. A directory that was moved or copied comes with the name ".".
inline constexpr uint64_t kCodingFeedSession = kChangeFeedSession - 1;

}  // namespace sandstore
