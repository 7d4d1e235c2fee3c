// The I/O threads (--io-threads). They run jobs that the event loop hands out: hashes, TLS, checksums, and reads and
// writes of non-blocking sockets. They have no event loop, and decide nothing.
//
// A job borrows its owner's memory, so it must be short and must never block: cancelling a running job waits for it.
// Without a pool, a job is a step of the LoopScheduler. Without that too, as in the simulator, it runs at once.
#pragma once

#include <array>
#include <deque>
#include <exception>
#include <functional>
#include <thread>
#include <vector>

#include "runtime/loop_scheduler.h"
#include "runtime/thread_mutex.h"

struct event;
struct event_base;

namespace sandstore {

class IoJob;

// It serves the thread that constructs it. Jobs that have not completed at its destruction never do.
class IoPool {
 public:
    static constexpr size_t kThreadsMax = 64;
    // None below four CPUs, where they would only compete with the loop; otherwise half of the CPUs, at most 16.
    static size_t default_threads(size_t cpus);

    // Throws std::runtime_error if the system refuses a thread or a descriptor.
    IoPool(event_base* base, size_t threads, MetricsRegistry& metrics);
    IoPool(const IoPool&) = delete;
    IoPool& operator=(const IoPool&) = delete;
    ~IoPool();

 private:
    friend class IoJob;

    void submit(IoJob* job);
    void withdraw(IoJob* job);
    IoJob* take_next() REQUIRES(mutex_);
    void serve();
    void complete_jobs();
    void stop();

    Gauge& busy_seconds_;
    Histogram& delay_;
    const int wake_;
    event* wake_event_ = nullptr;
    std::vector<std::thread> threads_;

    ThreadMutex mutex_;
    ThreadCondition submitted_;
    ThreadCondition ended_;
    // The queues are served in rotation. A connection has at most two jobs.
    std::array<std::deque<IoJob*>, WorkClass::kCount> queues_ GUARDED_BY(mutex_);
    size_t next_queue_ GUARDED_BY(mutex_) = 0;
    std::vector<IoJob*> finished_ GUARDED_BY(mutex_);
    bool is_stopping_ GUARDED_BY(mutex_) = false;
};

// One job at a time. For the event loop's thread.
class IoJob {
 public:
    using Done = std::function<void(const std::exception_ptr&)>;

    // How many bytes a job should move or hash: fewer if it will run on the loop.
    static size_t bytes_max();

    IoJob() = default;
    IoJob(const IoJob&) = delete;
    IoJob& operator=(const IoJob&) = delete;
    ~IoJob() { cancel(); }

    // Runs `work` on any thread, and then `done` on the loop, with what `work` threw. `done` may destroy or restart the
    // job.
    void start(WorkClass work_class, std::function<void()> work, Done done);
    // On return `work` is not running, and `done` will not be called.
    void cancel();
    bool is_active() const { return done_ != nullptr; }

 private:
    friend class IoPool;

    void run();
    void complete();

    WorkClass work_class_;
    std::function<void()> work_;
    Done done_;
    std::exception_ptr failure_;
    bool is_in_pool_ = false;
    bool is_running_ = false;  // Under the pool's mutex.
    uint64_t submitted_us_ = 0;
    uint64_t started_us_ = 0;
    uint64_t ended_us_ = 0;
    LoopStep step_;
};

// Runs `work` as a job of the current class, and throws what it threw. Whatever it uses must outlive the task.
Task<> run_io_job(std::function<void()> work);
// The same for work on so many bytes, which runs at once if a change of threads would cost more.
Task<> run_byte_work(size_t bytes, std::function<void()> work);

}  // namespace sandstore
