// Mutexes whose use the compiler checks. With clang's -Wthread-safety, which the build and scripts/lint turn on, it is
// an error to touch a GUARDED_BY field, or to call a REQUIRES function, without holding the mutex. Other compilers
// ignore the annotations. The types cost the same as those of the standard library that they wrap.
//
//     ThreadMutex mutex_;
//     std::deque<Job> jobs_ GUARDED_BY(mutex_);
//     Job take_next() REQUIRES(mutex_);
//
// The analysis looks at one function at a time, and skips constructors and destructors. A lambda is a function of its
// own, so one that runs under the lock says so: `[this]() REQUIRES(mutex_) { return !jobs_.empty(); }`. A pointer or
// reference to a guarded field is not followed.
//
// These are for threads. Coroutines of one thread wait for each other with runtime/async/waiting.h.
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <shared_mutex>
#include <utility>

#if defined(__clang__)
#define SANDSTORE_LOCK_ATTRIBUTE(...) __attribute__((__VA_ARGS__))
#else
#define SANDSTORE_LOCK_ATTRIBUTE(...)
#endif

// For a field: reading it needs the mutex, and changing it needs the mutex exclusively.
#define GUARDED_BY(mutex) SANDSTORE_LOCK_ATTRIBUTE(guarded_by(mutex))
// For a function: the caller holds the mutexes, exclusively or at least shared.
#define REQUIRES(...) SANDSTORE_LOCK_ATTRIBUTE(requires_capability(__VA_ARGS__))
#define REQUIRES_SHARED(...) SANDSTORE_LOCK_ATTRIBUTE(requires_shared_capability(__VA_ARGS__))
// For a function that takes the mutexes itself: the caller must not hold them.
#define EXCLUDES(...) SANDSTORE_LOCK_ATTRIBUTE(locks_excluded(__VA_ARGS__))
// For an accessor of a field that changes only under two mutexes, so that either one suffices to read it. The field is
// GUARDED_BY the other one. Callers are checked, but the accessor's body is not.
#define READS_UNDER(mutex) SANDSTORE_LOCK_ATTRIBUTE(requires_capability(mutex), no_thread_safety_analysis)
// For a function that returns a SharedLock of the mutex. Its callers are checked, but its own body cannot be.
#define RETURNS_SHARED_LOCK(mutex) SANDSTORE_LOCK_ATTRIBUTE(acquire_shared_capability(mutex), no_thread_safety_analysis)

namespace sandstore {

// Hold it with a MutexLock. It is not recursive.
class SANDSTORE_LOCK_ATTRIBUTE(capability("mutex")) ThreadMutex {
 private:
    friend class MutexLock;

    std::mutex mutex_;
};

// Holds a ThreadMutex until it is destroyed, except between unlock() and lock().
class SANDSTORE_LOCK_ATTRIBUTE(scoped_lockable) MutexLock {
 public:
    explicit MutexLock(ThreadMutex& mutex) SANDSTORE_LOCK_ATTRIBUTE(acquire_capability(mutex)) : lock_(mutex.mutex_) {}
    MutexLock(ThreadMutex& mutex, std::defer_lock_t later) EXCLUDES(mutex) : lock_(mutex.mutex_, later) {}
    MutexLock(const MutexLock&) = delete;
    MutexLock& operator=(const MutexLock&) = delete;
    ~MutexLock() SANDSTORE_LOCK_ATTRIBUTE(release_capability()) = default;

    void unlock() SANDSTORE_LOCK_ATTRIBUTE(release_capability()) { lock_.unlock(); }
    void lock() SANDSTORE_LOCK_ATTRIBUTE(acquire_capability()) { lock_.lock(); }
    bool try_lock() SANDSTORE_LOCK_ATTRIBUTE(try_acquire_capability(true)) { return lock_.try_lock(); }

 private:
    friend class ThreadCondition;

    std::unique_lock<std::mutex> lock_;
};

// As std::condition_variable. To wait for a std::stop_token too, give a MutexLock to a std::condition_variable_any.
class ThreadCondition {
 public:
    void notify_one() { variable_.notify_one(); }
    void notify_all() { variable_.notify_all(); }

    void wait(MutexLock& lock) { variable_.wait(lock.lock_); }  // It may return without a notification.
    template <typename Predicate>
    void wait(MutexLock& lock, Predicate is_ready) {
        variable_.wait(lock.lock_, std::move(is_ready));
    }
    // These return the last result of `is_ready`, which is false only when the time is up.
    template <typename Predicate>
    bool wait_until(MutexLock& lock, std::chrono::steady_clock::time_point deadline, Predicate is_ready) {
        return variable_.wait_until(lock.lock_, deadline, std::move(is_ready));
    }
    template <typename Count, typename Period, typename Predicate>
    bool wait_for(MutexLock& lock, std::chrono::duration<Count, Period> timeout, Predicate is_ready) {
        return variable_.wait_for(lock.lock_, timeout, std::move(is_ready));
    }

 private:
    std::condition_variable variable_;
};

// A readers-writer lock. Hold it with a SharedLock or an ExclusiveLock.
class SANDSTORE_LOCK_ATTRIBUTE(capability("mutex")) SharedMutex {
 private:
    friend class ExclusiveLock;
    friend class SharedLock;

    std::shared_mutex mutex_;
};

class SANDSTORE_LOCK_ATTRIBUTE(scoped_lockable) ExclusiveLock {
 public:
    explicit ExclusiveLock(SharedMutex& mutex) SANDSTORE_LOCK_ATTRIBUTE(acquire_capability(mutex))
        : lock_(mutex.mutex_) {}
    ~ExclusiveLock() SANDSTORE_LOCK_ATTRIBUTE(release_capability()) = default;

 private:
    std::lock_guard<std::shared_mutex> lock_;
};

class SANDSTORE_LOCK_ATTRIBUTE(scoped_lockable) SharedLock {
 public:
    explicit SharedLock(SharedMutex& mutex) SANDSTORE_LOCK_ATTRIBUTE(acquire_shared_capability(mutex))
        : lock_(mutex.mutex_) {}
    SharedLock(SharedLock&&) = default;  // Only for a function that RETURNS_SHARED_LOCK.
    ~SharedLock() SANDSTORE_LOCK_ATTRIBUTE(release_capability()) = default;

    void unlock() SANDSTORE_LOCK_ATTRIBUTE(release_capability()) { lock_.unlock(); }

 private:
    std::shared_lock<std::shared_mutex> lock_;
};

}  // namespace sandstore
