// Lets coroutines of one thread wait for each other without polling. A waiter continues in a later turn of the loop,
// never inside the call that wakes it, and may be destroyed while it waits.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <vector>

#include "runtime/async/deadline.h"

namespace sandstore {

class ConditionVariable {
 public:
    // Waits for the next notify_all(). Returns false if the deadline comes first.
    Task<bool> wait(Deadline deadline);
    void notify_all();

 private:
    std::vector<std::function<void(bool)>> waiters_;
};

// Grants the lock in the order of the requests. It must outlive its locks and waiters.
class Mutex {
 public:
    using Lock = std::shared_ptr<void>;  // Destroying it unlocks.

    Task<Lock> lock(Deadline deadline);             // Returns null if the deadline comes first.
    size_t users() const { return queue_.size(); }  // The holder and the waiters.

 private:
    std::list<ConditionVariable> queue_;  // The first one holds the lock.
};

// Grants units, such as bytes, in the order of the requests. It must outlive its permits and waiters.
class Semaphore {
 public:
    using Permit = std::shared_ptr<void>;  // Destroying it returns the units.

    explicit Semaphore(uint64_t capacity) : capacity_(capacity) {}

    // Returns null if the deadline comes first. More than the capacity is granted when nothing else is.
    Task<Permit> acquire(uint64_t units, Deadline deadline);

 private:
    const uint64_t capacity_;
    uint64_t used_ = 0;
    Mutex waiters_;
    ConditionVariable released_;
};

// Waits until all tasks have ended, then throws the failure of the first that has one.
Task<> when_all(std::vector<Task<>> tasks);
// Returns true or throws if `work` ends in time. Otherwise destroys it and returns false.
Task<bool> ends_before(Deadline deadline, Task<> work);

}  // namespace sandstore
