// Whether every name in one directory is durable: it was synced, and no name has been added since. Syncing a file there
// then needs no sync of the directory. Each added name must be reported with an Addition. Thread-safe.
#pragma once

#include <cstdint>
#include <functional>

#include "runtime/thread_mutex.h"

namespace sandstore {

class SyncedNames {
 public:
    // Exists from before a name is added until after it.
    class Addition {
     public:
        explicit Addition(SyncedNames& owner) : owner_(owner) { owner_.count_addition(1); }
        ~Addition() { owner_.count_addition(-1); }
        Addition(const Addition&) = delete;
        Addition& operator=(const Addition&) = delete;

     private:
        SyncedNames& owner_;
    };

    // Calls `sync_now` unless the directory is known to be synced. Both return an errno, or 0.
    int sync(const std::function<int()>& sync_now) {
        MutexLock lock(mutex_);
        if (is_synced_) return 0;
        const uint64_t version = version_;
        lock.unlock();
        if (const int error = sync_now()) return error;
        lock.lock();
        // The sync may have missed a name that was added concurrently.
        if (version == version_ && additions_ == 0) is_synced_ = true;
        return 0;
    }

 private:
    void count_addition(int change) {
        const MutexLock lock(mutex_);
        additions_ += change;
        version_++;
        is_synced_ = false;
    }

    ThreadMutex mutex_;
    bool is_synced_ GUARDED_BY(mutex_) = false;
    int additions_ GUARDED_BY(mutex_) = 0;     // In progress.
    uint64_t version_ GUARDED_BY(mutex_) = 0;  // Rises when one begins or ends.
};

}  // namespace sandstore
