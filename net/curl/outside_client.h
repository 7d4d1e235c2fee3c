// How coroutines of the event loop call outside services: a ServiceClient on a pool of threads. It implements
// cluster::World::send.
#pragma once

#include <deque>
#include <thread>
#include <vector>

#include "net/curl/outside_call.h"
#include "runtime/disk/disk_files.h"
#include "runtime/task.h"
#include "runtime/task_owner.h"
#include "runtime/thread_mutex.h"

struct event;
struct event_base;

namespace sandstore {

// Threads start as they are needed. The loop must outlive this, and this its tasks.
class OutsideClient : public TaskOwner {
 public:
    explicit OutsideClient(event_base* loop, size_t threads_max = 256);  // Further calls wait for a thread.
    OutsideClient(const OutsideClient&) = delete;
    ~OutsideClient();

    Task<ServiceResponse> send(OutsideCall call);  // Destroying the task cancels the call, and does not wait for it.

 private:
    struct Job;

    void serve();
    void run(Job* job);
    void complete_jobs();

    const size_t threads_max_;
    ServiceClient client_;
    FileDescriptor wake_;
    event* wake_event_;
    std::vector<std::thread> threads_;
    size_t unfinished_ = 0;

    ThreadMutex mutex_;
    ThreadCondition submitted_;
    std::deque<std::shared_ptr<Job>> waiting_ GUARDED_BY(mutex_);
    std::vector<std::shared_ptr<Job>> finished_ GUARDED_BY(mutex_);
    bool is_stopping_ GUARDED_BY(mutex_) = false;
};

}  // namespace sandstore
