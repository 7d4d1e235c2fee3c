#include "runtime/io_pool.h"

#include <event2/event.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <stdexcept>
#include <system_error>
#include <utility>

#include "runtime/check.h"
#include "runtime/event_runtime.h"
#include "runtime/metrics.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr size_t kJobBytesOnThread = 1 << 20;
constexpr size_t kJobBytesOnLoop = 256 << 10;
constexpr size_t kJobBytesMin = 32 << 10;

constinit thread_local IoPool* thread_io_pool = nullptr;

}  // namespace

size_t IoPool::default_threads(size_t cpus) {
    return cpus < 4 ? 0 : std::min<size_t>(cpus / 2, 16);
}

IoPool::IoPool(event_base* base, size_t threads, MetricsRegistry& metrics)
    : busy_seconds_(
          metrics.measured_counter("sandstore_io_busy_seconds_total", "Time that the I/O threads have spent on jobs.")),
      delay_(metrics.histogram("sandstore_io_queue_delay_seconds", "Time that a job waited for an I/O thread.")),
      wake_(threads == 0 ? -1 : eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)) {
    metrics.gauge("sandstore_io_threads", "Number of I/O threads.").set(static_cast<double>(threads));
    if (threads == 0) return;
    if (wake_ < 0) throw std::runtime_error("cannot create an eventfd for the I/O threads");
    SANDSTORE_CHECK(thread_io_pool == nullptr && LoopScheduler::current() != nullptr, "a scheduler has one pool");
    const auto on_wake = [](evutil_socket_t, short, void* pool) { static_cast<IoPool*>(pool)->complete_jobs(); };
    wake_event_ = event_new(base, wake_, EV_READ | EV_PERSIST, on_wake, this);
    event_add(wake_event_, nullptr);
    try {
        while (threads_.size() < threads) threads_.emplace_back([this] { serve(); });
    } catch (const std::system_error& error) {
        stop();
        throw std::runtime_error(
            str_cat("cannot start ", threads, " I/O threads: ", error.what(), ". Lower --io-threads."));
    }
    thread_io_pool = this;
}

IoPool::~IoPool() {
    if (wake_event_ != nullptr) stop();
}

void IoPool::stop() {
    {
        const MutexLock lock(mutex_);
        is_stopping_ = true;
    }
    submitted_.notify_all();
    for (std::thread& thread : threads_) thread.join();
    const MutexLock lock(mutex_);
    while (IoJob* job = take_next()) job->is_in_pool_ = false;
    for (IoJob* job : finished_) job->is_in_pool_ = false;
    thread_io_pool = nullptr;
    event_free(wake_event_);
    ::close(wake_);
}

void IoPool::submit(IoJob* job) {
    job->is_in_pool_ = true;
    job->submitted_us_ = SystemClock().monotonic_us();
    {
        const MutexLock lock(mutex_);
        queues_[job->work_class_.index()].push_back(job);
    }
    submitted_.notify_one();
}

void IoPool::withdraw(IoJob* job) {
    MutexLock lock(mutex_);
    ended_.wait(lock, [job] { return !job->is_running_; });
    std::erase(queues_[job->work_class_.index()], job);
    std::erase(finished_, job);
    job->is_in_pool_ = false;
}

IoJob* IoPool::take_next() {
    for (size_t tried = 0; tried < queues_.size(); ++tried) {
        std::deque<IoJob*>& queue = queues_[next_queue_++ % queues_.size()];
        if (queue.empty()) continue;
        IoJob* job = queue.front();
        queue.pop_front();
        return job;
    }
    return nullptr;
}

void IoPool::serve() {
    sigset_t signals;
    sigfillset(&signals);
    pthread_sigmask(SIG_BLOCK, &signals, nullptr);
    pthread_setname_np(pthread_self(), "io");
    // A thread of this policy does not preempt the loop that wakes it.
    const sched_param no_priority{};
    pthread_setschedparam(pthread_self(), SCHED_BATCH, &no_priority);
    for (MutexLock lock(mutex_); !is_stopping_;) {
        IoJob* job = take_next();
        if (job == nullptr) {
            submitted_.wait(lock);
            continue;
        }
        job->is_running_ = true;
        lock.unlock();
        job->started_us_ = SystemClock().monotonic_us();
        job->run();
        job->ended_us_ = SystemClock().monotonic_us();
        lock.lock();
        job->is_running_ = false;
        finished_.push_back(job);
        ended_.notify_one();
        if (finished_.size() > 1) continue;  // The loop has been woken, and takes all.
        lock.unlock();
        eventfd_write(wake_, 1);
        lock.lock();
    }
}

void IoPool::complete_jobs() {
    eventfd_t count = 0;
    eventfd_read(wake_, &count);
    std::vector<IoJob*> finished;
    {
        const MutexLock lock(mutex_);
        finished.swap(finished_);
    }
    for (IoJob* job : finished) {
        delay_.observe_us(job->started_us_ - job->submitted_us_);
        busy_seconds_.set(busy_seconds_.value() + static_cast<double>(job->ended_us_ - job->started_us_) / 1e6);
        job->is_in_pool_ = false;
        job->step_.post(job->work_class_, [job] { job->complete(); });
    }
}

size_t IoJob::bytes_max() {
    return thread_io_pool == nullptr ? kJobBytesOnLoop : kJobBytesOnThread;
}

void IoJob::start(WorkClass work_class, std::function<void()> work, Done done) {
    SANDSTORE_CHECK(!is_active(), "the previous job has not completed");
    work_class_ = work_class;
    work_ = std::move(work);
    done_ = std::move(done);
    if (thread_io_pool != nullptr) return thread_io_pool->submit(this);
    step_.post(work_class, [this] {
        run();
        complete();
    });
}

void IoJob::cancel() {
    if (is_in_pool_) thread_io_pool->withdraw(this);
    step_.cancel();
    work_ = nullptr;
    done_ = nullptr;
    failure_ = nullptr;
}

void IoJob::run() {
    try {
        work_();
    } catch (...) {
        failure_ = std::current_exception();
    }
}

void IoJob::complete() {
    work_ = nullptr;
    std::exchange(done_, nullptr)(std::exchange(failure_, nullptr));
}

Task<> run_io_job(std::function<void()> work) {
    const Awaited<std::exception_ptr> ended;
    IoJob job;
    job.start(current_work_class, std::move(work), ended.callback());
    const std::exception_ptr failure = co_await ended;
    if (failure) std::rethrow_exception(failure);
}

Task<> run_byte_work(size_t bytes, std::function<void()> work) {
    if (bytes >= kBulkBytes) current_work_class.is_bulk = true;
    if (bytes < kJobBytesMin || !current_work_class.is_bulk) co_return work();
    co_await run_io_job(std::move(work));
}

}  // namespace sandstore
