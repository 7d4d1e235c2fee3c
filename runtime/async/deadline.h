// Time limits and exponential backoff for coroutines (runtime/task.h), on a clock that a simulator can replace.
#pragma once

#include <algorithm>
#include <cstdint>

#include "runtime/task.h"

namespace sandstore {

class AsyncClock {
 public:
    virtual ~AsyncClock() = default;
    virtual uint64_t now_us() const = 0;                // Monotonic.
    virtual Task<> sleep(uint64_t delay_us) const = 0;  // Always suspends, so 0 yields to the loop.
};

// The time by which a request must end. All of its steps and retries share one. The clock must outlive it.
class Deadline {
 public:
    static constexpr uint64_t kNever = UINT64_MAX;

    explicit Deadline(const AsyncClock& clock, uint64_t timeout_us = kNever)
        : clock_(&clock), at_us_(timeout_us > kNever / 2 ? kNever : clock.now_us() + timeout_us) {}

    const AsyncClock& clock() const { return *clock_; }
    bool is_never() const { return at_us_ == kNever; }
    bool has_passed() const { return left_us() == 0; }
    uint64_t left_us() const { return at_us_ - std::min(at_us_, clock_->now_us()); }

 private:
    const AsyncClock* clock_;
    uint64_t at_us_;
};

// The pauses between attempts. Each is twice as long as the last, up to `longest_us`.
class Backoff {
 public:
    Backoff(Deadline until, uint64_t first_us, uint64_t longest_us)
        : deadline(until), next_us_(first_us), longest_us_(longest_us) {}

    // Sleeps for `least_us` plus next_us(), but not beyond the deadline. Returns whether time is left afterwards.
    Task<bool> pause(uint64_t least_us = 0) {
        const uint64_t pause_us = std::min(least_us + next_us_, deadline.left_us());
        next_us_ = std::min(2 * next_us_, longest_us_);
        co_await deadline.clock().sleep(pause_us);
        co_return !deadline.has_passed();
    }
    uint64_t next_us() const { return next_us_; }

    Deadline deadline;

 private:
    uint64_t next_us_;
    uint64_t longest_us_;
};

}  // namespace sandstore
