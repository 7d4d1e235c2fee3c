// The threads on which a node does search's CPU-heavy work, so that the event loop never waits for it.
#pragma once

#include <array>
#include <atomic>
#include <deque>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <thread>
#include <type_traits>
#include <vector>

#include "runtime/disk/disk_files.h"
#include "runtime/task.h"
#include "runtime/thread_mutex.h"

struct event;
struct event_base;

namespace sandstore::search {

// Use it from the loop's thread only. It has no bound of its own: callers limit the requests that they admit.
class WorkerPool {
 public:
    // Each lane has its own threads, so long work in one never delays another.
    enum class Lane : uint8_t {
        kRequests,    // Searches, and the gateway's parsing and rendering.
        kWrites,      // Indexing and flushes.
        kBackground,  // Merges, verification and copies, at a low priority.
    };

    // Starts up to `threads` threads for each of the first two lanes and about half as many for the third, as they are
    // needed. The loop must outlive the pool. Without a loop, as in the simulator, run() uses the calling thread.
    WorkerPool(event_base* base, size_t threads);
    ~WorkerPool();  // Calls stop().
    WorkerPool(const WorkerPool&) = delete;
    WorkerPool& operator=(const WorkerPool&) = delete;

    // Runs `work` on a worker, and then `done` on the loop. Neither may throw. `work` is destroyed on the worker.
    void post(Lane lane, std::function<void()> work, std::function<void()> done);

    // Runs `function` on a worker and returns its result, which must not be void, or throws what it threw. If the task
    // is destroyed first, its destructor waits for a function that has started, so the function may use the awaiting
    // coroutine's local variables by reference. g++ 12 miscompiles a lambda inside a co_await statement, so write:
    //
    //     const auto parse = [&] { return Json::parse(body); };
    //     Json json = co_await pool.run(parse);
    template <typename Function>
    Task<std::invoke_result_t<Function&>> run(Function function) {
        std::optional<std::invoke_result_t<Function&>> result;
        const std::function<void()> work = [&] { result.emplace(function()); };
        co_await run_for_task(work);
        co_return std::move(*result);
    }

    // Waits for running work and drops the rest. No `done` is called afterwards, and post() does nothing.
    void stop();

    size_t threads() const { return threads_; }

 private:
    struct Job {
        std::function<void()> work;
        std::function<void()> done;
    };
    struct Queue {
        std::deque<Job> jobs;
        // The thread that has waited for the shortest time gets the next job: its CPU cache and malloc arena are warm.
        std::vector<ThreadCondition*> idle;
        std::deque<ThreadCondition> wakers;  // One for each thread.
        std::vector<std::thread> threads;
    };

    Task<> run_for_task(const std::function<void()>& work);
    void serve(Lane lane, ThreadCondition* waker);
    void deliver();

    const size_t threads_;
    FileDescriptor wake_;  // An eventfd: `finished_` is not empty.
    event* wake_event_ = nullptr;

    ThreadMutex mutex_;
    std::array<Queue, 3> queues_ GUARDED_BY(mutex_);
    std::vector<std::function<void()>> finished_ GUARDED_BY(mutex_);
    bool is_stopping_ GUARDED_BY(mutex_) = false;
};

}  // namespace sandstore::search
