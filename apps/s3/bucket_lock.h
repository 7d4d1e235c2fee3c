// Excludes other backup commands from a prefix of a bucket. It needs consistent listings, but no conditional writes.
//
// Each contender writes an object of its own into a folder and then lists the folder, so at least one of any two sees
// the other and gives up. The holder rewrites its object periodically. An object is ignored and removed if it has
// expired by the service's clock, or if it belongs to a process on this machine that has ended.
#pragma once

#include <condition_variable>
#include <mutex>
#include <thread>

#include "apps/s3/place.h"

namespace sandstore::s3 {

class BucketLock {
 public:
    explicit BucketLock(const Place& folder);  // Throws std::runtime_error if another process holds the lock.
    ~BucketLock();

    // Throws std::runtime_error if the lock may have expired at any time. Call it before each change. Thread-safe.
    void check() const;

 private:
    void check_others(const Place& folder) const;
    void keep_renewing(const std::stop_token& stop);
    void release() const;

    const std::string name_;
    const Place own_;
    std::atomic<uint64_t> renewed_s_;
    std::jthread renewer_;
};

}  // namespace sandstore::s3
