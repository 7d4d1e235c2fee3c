// Carries out the rewind of one key. It only adds a version, and leaves the key alone if another client has written it
// since it was listed. It keeps no state: a key whose current version is a copy of the wanted one is done, which is how
// a rewind resumes. Everything throws std::runtime_error.
#pragma once

#include <cstddef>
#include <functional>
#include <stdexcept>
#include <string>

#include "apps/s3/key_history.h"
#include "apps/s3/place.h"

namespace sandstore::s3 {

// The service has stored a write without a version, so its versioning was suspended during the rewind.
struct VersioningEnded : std::runtime_error {
    using std::runtime_error::runtime_error;
};

enum class KeyOutcome { kUnchanged, kRestored, kRestoredWithoutLock, kDeleted, kWrittenMeanwhile };

class KeyRewinder {
 public:
    // `history` must outlive this object. A dry run only reads, and returns what a real one would do.
    KeyRewinder(const Place& bucket, const KeyHistory& history, bool is_dry_run)
        : object_{bucket.endpoint, bucket.bucket, history.key()}, history_(history), is_dry_run_(is_dry_run) {}

    KeyOutcome restore(size_t threads) const;  // Of history.wanted(). `threads` parts are copied concurrently.
    KeyOutcome add_delete_marker() const;

 private:
    ListedVersion read_latest() const;  // Only its size, its ID and whether it is a marker, which may lack the ID.
    ListedVersion list_latest() const;
    // Calls `write` with the conditions that the key is as listed. Returns false if it is not.
    bool write_unless_changed(const std::function<std::string(const Fields& conditions)>& write) const;

    const Place object_;
    const KeyHistory& history_;
    const bool is_dry_run_;
};

}  // namespace sandstore::s3
