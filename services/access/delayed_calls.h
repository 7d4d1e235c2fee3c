// Runs callbacks after a delay, on the clock of the node or of the simulator. Destroying it cancels them.
#pragma once

#include <functional>
#include <list>

#include "runtime/task.h"

namespace sandstore {

class DelayedCalls {
 public:
    using Sleep = std::function<Task<>(uint64_t delay_us)>;  // As cluster::World::sleep.

    explicit DelayedCalls(Sleep sleep) : sleep_(std::move(sleep)) {}

    void after(uint64_t delay_us, std::function<void()> work) {
        if (tasks_.size() > 2 * waiting_) tasks_.remove_if([](const Task<>& task) { return task.is_done(); });
        tasks_.push_back(run(delay_us, std::move(work)));
    }
    size_t waiting() const { return waiting_; }

 private:
    Task<> run(uint64_t delay_us, std::function<void()> work) {
        ++waiting_;
        co_await sleep_(delay_us);
        --waiting_;
        [&work]() noexcept { std::exchange(work, nullptr)(); }();  // The task would hide an exception.
    }

    const Sleep sleep_;
    size_t waiting_ = 0;
    std::list<Task<>> tasks_;
};

}  // namespace sandstore
