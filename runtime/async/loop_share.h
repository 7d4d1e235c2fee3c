// Keeps steps that take milliseconds, such as rendering a large value as JSON, from occupying the event loop.
#pragma once

#include <cstddef>

#include "runtime/async/waiting.h"

namespace sandstore {

// It must outlive its waiters.
class LoopShare {
 public:
    static constexpr size_t kSmallStepBytes = 64 << 10;

    // Returns when the caller may process `bytes`: at once if they are few. Large steps run in order of arrival, with
    // turns of the loop between them for Raft and the other services.
    Task<> await_turn(const AsyncClock& clock, size_t bytes) {
        if (bytes <= kSmallStepBytes) co_return;
        const Deadline never(clock);
        const Mutex::Lock turn = co_await turns_.lock(never);
        // A small request needs several turns, which cost microseconds if nothing else is due.
        for (int turns = 0; turns < kTurnsBetweenSteps; ++turns) co_await clock.sleep(0);
    }

 private:
    static constexpr int kTurnsBetweenSteps = 8;

    Mutex turns_;
};

}  // namespace sandstore
