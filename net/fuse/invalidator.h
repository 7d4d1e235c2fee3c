// Invalidates the kernel's caches on a thread of its own, because the kernel may first need answers from the loop: it
// waits for reads in progress and for directory locks, and it writes dirty pages back.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <thread>

#include "messages/mount.pb.h"
#include "net/event_handle.h"
#include "runtime/thread_mutex.h"

struct fuse_session;

namespace sandstore {

class Invalidator {
 public:
    // The session must outlive this object. `directory` is the mount point, and `root_inode` what is mounted.
    // Throws std::runtime_error if it cannot start.
    Invalidator(event_base* base, fuse_session* session, std::string directory, uint64_t root_inode);
    ~Invalidator();  // Waits for the invalidation in progress; `done` is no longer called.
    Invalidator(const Invalidator&) = delete;
    Invalidator& operator=(const Invalidator&) = delete;

    // Carries out the request, then calls `done` on the loop. Requests complete in order.
    void run(pb::ForgetCached request, std::function<void()> done);
    // From now on requests complete without effect.
    void skip_all() { is_skipping_ = true; }
    bool is_idle() const { return callbacks_.empty(); }

 private:
    static void on_completed(int descriptor, short events, void* self);
    void work();
    void carry_out(const pb::ForgetCached& request);
    void look_up(const pb::ForgetCached& request) const;

    fuse_session* const session_;
    const std::string directory_;
    const uint64_t root_inode_;
    const int completions_;  // An eventfd that counts completed requests.
    EventPointer completed_;
    std::deque<std::function<void()>> callbacks_;  // Used only by the loop.
    std::atomic<bool> is_skipping_ = false;

    ThreadMutex mutex_;
    ThreadCondition has_requests_;
    std::deque<pb::ForgetCached> requests_ GUARDED_BY(mutex_);
    bool is_ending_ GUARDED_BY(mutex_) = false;
    std::thread worker_;
};

}  // namespace sandstore
