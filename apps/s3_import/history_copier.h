// Makes the target's history of a key equal to the source's: it removes what the source has lost, amends tags and
// locks, and appends the rest, oldest first. A version that appears in the middle rewrites those after it.
//
// Unless it is being rewritten, a version is removed only after the source has denied having it, and has then proven to
// be the server for which the bucket was created.
#pragma once

#include <cstdint>
#include <string>

#include "apps/s3_import/version_transfer.h"
#include "runtime/thread_mutex.h"

namespace sandstore::s3_import {

struct HistoryCounts {
    uint64_t changes() const { return copied + removed + amended + unsettled; }

    uint64_t copied = 0;  // Versions and delete markers.
    uint64_t copied_bytes = 0;
    uint64_t removed = 0;
    uint64_t amended = 0;
    uint64_t unsettled = 0;      // Keys that changed while they were copied.
    uint64_t changed_etags = 0;  // Of all copies, also those of earlier passes.
    std::string example;         // One of the keys that have changed, and how.
};

// Thread safe.
class HistoryCopier {
 public:
    HistoryCopier(const SourceBucket& source, const TargetBucket& target) : source_(source), target_(target) {}

    // `wanted` is the source's listing, which is empty for a key that it does not list. Throws std::runtime_error.
    void copy(const std::string& key, const History& wanted, History present, const TransferTerms& terms);
    // Returns true if copy() would have nothing to do, and then counts the changed ETags as it would.
    bool accept_if_equal(const History& wanted, const History& present);

    HistoryCounts counts() const;

 private:
    History find_unlisted(const std::string& key, const History& present) const;
    void remove_lost(const std::string& key, const History& wanted, bool is_listed, History* present);
    void converge(const std::string& key, const History& wanted, const History& present, const TransferTerms& terms);
    void count(uint64_t HistoryCounts::*counter, const std::string& example, uint64_t bytes = 0);
    void compare_etags(const Version& wanted, const std::string& etag);

    const SourceBucket& source_;
    const TargetBucket& target_;
    mutable ThreadMutex mutex_;
    HistoryCounts counts_ GUARDED_BY(mutex_);
};

}  // namespace sandstore::s3_import
