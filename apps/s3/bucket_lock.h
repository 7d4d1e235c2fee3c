// Excludes other backup commands from a prefix of a bucket. It needs consistent listings, but no conditional writes.
//
// Each contender writes an object of its own into a folder and then lists the folder, so at least one of any two sees
// the other and gives up. The holder rewrites its object periodically. An object is ignored and removed if it has
// expired by the service's clock, or if it belongs to a process on this machine that has ended.
//
// So a holder that could not renew for long, as in an outage, still has the lock if and only if its object is there.
#pragma once

#include <thread>

#include "apps/s3/place.h"
#include "runtime/thread_mutex.h"

namespace sandstore::s3 {

class BucketLock {
 public:
    explicit BucketLock(const Place& folder);  // Throws std::runtime_error if another process holds the lock.
    ~BucketLock();

    // Throws std::runtime_error if another process may have held the lock since. Call it before each attempt at a
    // change. After a lapse it waits for the service. Thread-safe.
    void check();

 private:
    bool is_fresh() const;
    void acquire() REQUIRES(mutex_);
    void check_others(const std::string& own_name) const REQUIRES(mutex_);
    void keep_renewing(const std::stop_token& stop);
    void release(const std::string& name) const;

    const Place folder_;
    ThreadMutex mutex_;  // Held while the object is written.
    std::string name_ GUARDED_BY(mutex_);
    std::atomic<uint64_t> trusted_until_s_ = 0;
    std::jthread renewer_;
};

}  // namespace sandstore::s3
