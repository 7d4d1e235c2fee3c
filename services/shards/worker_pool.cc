#include "services/shards/worker_pool.h"

#include <event2/event.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <utility>

#include "runtime/check.h"
#include "runtime/loop_scheduler.h"
#include "runtime/thread_mutex.h"
#include "search/base/json_memory.h"

namespace sandstore::search {
namespace {

// Search's threads yield to the event loop and the disk threads, which all services need.
constexpr int kForegroundNiceness = 2;
constexpr int kBackgroundNiceness = 7;

// What a task shares with the worker that runs its function.
struct Borrowed {
    ThreadMutex mutex;  // Held while the function runs.
    const std::function<void()>* work GUARDED_BY(mutex) = nullptr;
    std::exception_ptr failure GUARDED_BY(mutex);
};

// Takes the function back when its task ends.
struct Lender {
    explicit Lender(const std::function<void()>& work) {
        const MutexLock lock(borrowed->mutex);
        borrowed->work = &work;
    }
    ~Lender() {
        const MutexLock lock(borrowed->mutex);
        borrowed->work = nullptr;
    }
    std::exception_ptr take_failure() const {
        const MutexLock lock(borrowed->mutex);
        return std::exchange(borrowed->failure, nullptr);
    }
    std::shared_ptr<Borrowed> borrowed = std::make_shared<Borrowed>();
};

}  // namespace

WorkerPool::WorkerPool(event_base* base, size_t threads)
    : threads_(std::max<size_t>(threads, 1)), wake_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
    if (base == nullptr) return;
    SANDSTORE_CHECK(wake_.open(), "cannot create an eventfd: errno ", errno);
    const auto on_wake = [](evutil_socket_t, short, void* pool) { static_cast<WorkerPool*>(pool)->deliver(); };
    wake_event_ = event_new(base, wake_.number(), EV_READ | EV_PERSIST, on_wake, this);
    event_add(wake_event_, nullptr);
}

WorkerPool::~WorkerPool() {
    stop();
    if (wake_event_ != nullptr) event_free(wake_event_);
}

void WorkerPool::stop() {
    std::vector<std::thread> threads;
    MutexLock lock(mutex_);
    is_stopping_ = true;
    for (Queue& queue : queues_) {
        for (ThreadCondition& waker : queue.wakers) waker.notify_one();
        for (std::thread& thread : std::exchange(queue.threads, {})) threads.push_back(std::move(thread));
    }
    lock.unlock();
    for (std::thread& thread : threads) thread.join();
    // The functions are destroyed without the lock, because a destructor of what they own may call post().
    lock.lock();
    const auto dropped = std::exchange(queues_, {});
    const auto undelivered = std::exchange(finished_, {});
    lock.unlock();
}

void WorkerPool::post(Lane lane, std::function<void()> work, std::function<void()> done) {
    ThreadCondition* waker = nullptr;
    {
        const MutexLock lock(mutex_);
        if (is_stopping_) return;
        Queue& queue = queues_[static_cast<size_t>(lane)];
        queue.jobs.push_back({std::move(work), std::move(done)});
        const size_t threads_max = lane == Lane::kBackground ? threads_ / 2 + 1 : threads_;
        if (!queue.idle.empty()) {
            waker = queue.idle.back();
            queue.idle.pop_back();
        } else if (queue.threads.size() < threads_max) {
            queue.threads.emplace_back([this, lane, own = &queue.wakers.emplace_back()] { serve(lane, own); });
        }
    }
    if (waker != nullptr) waker->notify_one();
}

Task<> WorkerPool::run_for_task(const std::function<void()>& work) {
    if (wake_event_ == nullptr) co_return work();
    const Lender lender(work);
    const auto call = [borrowed = lender.borrowed] {
        const MutexLock lock(borrowed->mutex);
        try {
            const JsonMemory memory(JsonMemory::Work::kRefusable);
            if (borrowed->work != nullptr) (*borrowed->work)();
        } catch (...) {
            borrowed->failure = std::current_exception();
        }
    };
    Awaited<bool> finished;
    post(Lane::kRequests, call, [callback = finished.callback()] { callback(true); });
    co_await finished;
    co_await await_loop_turn();
    if (const std::exception_ptr failure = lender.take_failure()) std::rethrow_exception(failure);
}

void WorkerPool::serve(Lane lane, ThreadCondition* waker) {
    sigset_t signals;
    sigfillset(&signals);
    pthread_sigmask(SIG_BLOCK, &signals, nullptr);
    const int niceness = lane == Lane::kBackground ? kBackgroundNiceness : kForegroundNiceness;
    setpriority(PRIO_PROCESS, gettid(), getpriority(PRIO_PROCESS, gettid()) + niceness);
    MutexLock lock(mutex_);
    Queue& queue = queues_[static_cast<size_t>(lane)];
    for (bool must_wake_loop = false;;) {
        while (!is_stopping_ && queue.jobs.empty()) {
            queue.idle.push_back(waker);
            // The loop is woken only now, so that the job with which it answers goes to this thread again.
            if (std::exchange(must_wake_loop, false)) {
                lock.unlock();
                eventfd_write(wake_.number(), 1);
                lock.lock();
            }
            waker->wait(lock,
                        [&]() REQUIRES(mutex_) { return is_stopping_ || std::ranges::count(queue.idle, waker) == 0; });
        }
        if (is_stopping_) return;
        Job job = std::move(queue.jobs.front());
        queue.jobs.pop_front();
        lock.unlock();
        if (must_wake_loop) eventfd_write(wake_.number(), 1);
        job.work();
        job.work = nullptr;
        lock.lock();
        finished_.push_back(std::move(job.done));
        must_wake_loop = finished_.size() == 1;
    }
}

void WorkerPool::deliver() {
    eventfd_t count = 0;
    eventfd_read(wake_.number(), &count);
    std::vector<std::function<void()>> finished;
    {
        const MutexLock lock(mutex_);
        finished.swap(finished_);
    }
    for (const std::function<void()>& done : finished) done();
}

}  // namespace sandstore::search
