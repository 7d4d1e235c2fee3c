#include "runtime/async/waiting.h"

#include "runtime/async/scope_exit.h"

namespace sandstore {
namespace {

Task<> wake_at(Deadline deadline, std::function<void(bool)> wake) {
    if (deadline.is_never()) co_return;
    co_await deadline.clock().sleep(deadline.left_us());
    wake(false);
}

Task<> notify_at_end(Task<> given, ConditionVariable* ended) {
    const Task<> work = std::move(given);
    const ScopeExit notify([ended] { ended->notify_all(); });
    co_await work;
}

}  // namespace

Task<bool> ConditionVariable::wait(Deadline deadline) {
    const Awaited<bool> woken;
    waiters_.emplace_back(woken.callback());
    const Task<> timer = wake_at(deadline, woken.callback());
    const bool is_notified = co_await woken;
    co_await deadline.clock().sleep(0);  // The timer or the notifier is still on the stack.
    co_return is_notified;
}

void ConditionVariable::notify_all() {
    for (const auto& wake : std::exchange(waiters_, {})) wake(true);
}

Task<Mutex::Lock> Mutex::lock(Deadline deadline) {
    const auto place = queue_.emplace(queue_.end());
    Lock held(&*place, [this, place](void*) {
        const bool was_first = place == queue_.begin();
        queue_.erase(place);
        if (was_first && !queue_.empty()) queue_.front().notify_all();
    });
    if (place != queue_.begin()) co_await place->wait(deadline);
    if (place != queue_.begin()) held.reset();
    co_return held;
}

Task<Semaphore::Permit> Semaphore::acquire(uint64_t units, Deadline deadline) {
    const Mutex::Lock turn = co_await waiters_.lock(deadline);
    if (!turn) co_return nullptr;
    while (used_ != 0 && used_ + units > capacity_) {
        const bool is_notified = co_await released_.wait(deadline);
        if (!is_notified) co_return nullptr;
    }
    used_ += units;
    co_return Permit(this, [this, units](void*) {
        used_ -= units;
        released_.notify_all();
    });
}

Task<> when_all(std::vector<Task<>> tasks) {
    std::exception_ptr failure;
    for (const Task<>& task : tasks) {
        try {
            co_await task;
        } catch (...) {
            if (!failure) failure = std::current_exception();
        }
    }
    if (failure) std::rethrow_exception(failure);
}

Task<bool> ends_before(Deadline deadline, Task<> work) {
    ConditionVariable ended;
    Task<> watched = notify_at_end(std::move(work), &ended);
    if (!watched.is_done()) co_await ended.wait(deadline);
    if (watched.is_done()) watched.take();
    co_return watched.is_done();
}

}  // namespace sandstore
