// Carries out pb::InodeStep. A step may wait for answers from the loop, and those may wait for another step, so each
// runs on a thread of its own.
#pragma once

#include <sys/types.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include <map>
#include "messages/mount.pb.h"
#include "net/event_handle.h"
#include "runtime/thread_mutex.h"

struct fuse_session;

namespace sandstore {

class InodeSteps {
 public:
    using Done = std::function<void(pb::KernelReply reply)>;

    // The door must answer the open of EVICT_PAGE itself with this handle, and fail its reads with this error.
    static constexpr uint64_t kEvictionHandle = UINT64_MAX;
    static constexpr int kUncachedError = ENODATA;

    // The session must be mounted on `directory` and outlive this object. Throws std::runtime_error on failure.
    InodeSteps(event_base* base, fuse_session* session, std::string directory);
    ~InodeSteps();  // Waits for the steps in progress, so the file system must be unmounted or idle.
    InodeSteps(const InodeSteps&) = delete;
    InodeSteps& operator=(const InodeSteps&) = delete;

    void run(pb::InodeStep step, Done done);  // Calls `done` on the loop.
    // Makes later steps fail, and calls `done` when none is in progress.
    void stop(std::function<void()> done);
    std::optional<pb::InodeStep::Kind> kind_of(pid_t thread);  // Nothing: it is not one of the steps' threads.
    bool is_idle() const { return unfinished_ == 0; }

 private:
    static constexpr size_t kThreadsPerKindMax = 128;

    struct Job {
        pb::InodeStep step;
        Done done;
        pb::KernelReply reply;
        int blocked_polls = 0;
        std::chrono::steady_clock::time_point since = std::chrono::steady_clock::now();
    };
    struct Pool {
        std::deque<Job> jobs;
        ThreadCondition has_jobs;
        std::vector<std::thread> threads;
        size_t busy = 0;
    };

    static void on_completed(int descriptor, short events, void* self);
    static void on_poll(int descriptor, short events, void* self);
    void add_thread(pb::InodeStep::Kind kind) REQUIRES(mutex_);
    void work(pb::InodeStep::Kind kind);
    pb::KernelReply carry_out(const Job& job) const;
    pb::KernelReply evict_page(const pb::InodeStep& step, int path) const;
    int open_inode(const pb::InodeStep& step) const;
    std::string path_by_number(const pb::InodeStep& step) const;

    fuse_session* const session_;
    const std::string directory_;
    std::once_flag has_device_;
    dev_t device_ = 0;
    const int completions_;  // An eventfd.
    EventPointer completed_;
    EventPointer poll_;
    size_t unfinished_ = 0;  // This and the next two are used only by the loop.
    bool is_stopped_ = false;
    std::function<void()> on_idle_;

    ThreadMutex mutex_;
    std::array<Pool, pb::InodeStep::Kind_ARRAYSIZE> pools_ GUARDED_BY(mutex_);
    std::vector<Job> finished_ GUARDED_BY(mutex_);
    std::map<pid_t, pb::InodeStep::Kind> thread_kinds_ GUARDED_BY(mutex_);
    // Running drops that end at a locked page, with their threads in /proc.
    std::map<Job*, std::string> impatient_ GUARDED_BY(mutex_);
    bool is_ending_ GUARDED_BY(mutex_) = false;
};

}  // namespace sandstore
