#include "net/curl/outside_client.h"

#include <event2/event.h>
#include <sys/eventfd.h>

#include <atomic>
#include <csignal>

#include "runtime/async/scope_exit.h"
#include "runtime/check.h"

namespace sandstore {

struct OutsideClient::Job {
    OutsideCall call;
    ServiceResponse response;
    std::function<void(bool)> done;
    std::atomic<bool> is_cancelled = false;
};

OutsideClient::OutsideClient(event_base* loop, size_t threads_max)
    : TaskOwner("OutsideClient"), threads_max_(threads_max), wake_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
    SANDSTORE_CHECK(wake_.open(), "cannot create an eventfd: errno ", errno);
    const auto on_wake = [](evutil_socket_t, short, void* self) { static_cast<OutsideClient*>(self)->complete_jobs(); };
    wake_event_ = event_new(loop, wake_.number(), EV_READ | EV_PERSIST, on_wake, this);
    event_add(wake_event_, nullptr);
}

OutsideClient::~OutsideClient() {
    {
        const MutexLock lock(mutex_);
        is_stopping_ = true;
    }
    submitted_.notify_all();
    for (std::thread& thread : threads_) thread.join();
    event_free(wake_event_);
}

Task<ServiceResponse> OutsideClient::send(OutsideCall call) {
    const Awaited<bool> ended;
    const auto job = std::make_shared<Job>();
    job->call = std::move(call);
    job->done = ended.callback();
    const ScopeExit cancel([job] { job->is_cancelled = true; });
    if (threads_.size() < std::min(unfinished_ + 1, threads_max_)) threads_.emplace_back(&OutsideClient::serve, this);
    ++unfinished_;
    {
        const MutexLock lock(mutex_);
        waiting_.push_back(job);
    }
    submitted_.notify_one();
    co_await ended;
    co_return std::move(job->response);
}

void OutsideClient::run(Job* job) {
    OutsideCall& call = job->call;
    try {
        if (call.sign) call.sign(&call);
    } catch (const std::exception& error) {
        job->response = {0, ServiceResponse::Failure::kInvalidRequest, error.what()};
        return;
    }
    if (!call.body.empty()) call.request.body = call.body;
    call.request.only_ca = call.ca;
    call.request.is_cancelled = [job] { return job->is_cancelled.load(); };
    job->response = client_.send(call.request);
    if (call.parse && !job->is_cancelled) call.parse(&job->response);
}

void OutsideClient::serve() {
    sigset_t signals;
    sigfillset(&signals);
    pthread_sigmask(SIG_BLOCK, &signals, nullptr);
    for (MutexLock lock(mutex_);;) {
        submitted_.wait(lock, [this]() REQUIRES(mutex_) { return is_stopping_ || !waiting_.empty(); });
        if (is_stopping_) return;
        std::shared_ptr<Job> job = std::move(waiting_.front());
        waiting_.pop_front();
        lock.unlock();
        if (!job->is_cancelled) run(job.get());
        lock.lock();
        finished_.push_back(std::move(job));
        if (finished_.size() == 1) eventfd_write(wake_.number(), 1);
    }
}

void OutsideClient::complete_jobs() {
    eventfd_t ignored = 0;
    eventfd_read(wake_.number(), &ignored);
    MutexLock lock(mutex_);
    const std::vector<std::shared_ptr<Job>> jobs = std::exchange(finished_, {});
    lock.unlock();
    unfinished_ -= jobs.size();
    for (const std::shared_ptr<Job>& job : jobs) job->done(true);
}

}  // namespace sandstore
