// Shares a node's event loop between work classes (work_class.h), by fair queueing on the time that each has used.
// Socket callbacks, timers and replies only queue a step. The EventRuntime alternates between one slice of steps, the
// actors, and polling. An idle class saves no credit.
//
// Only nodes have a scheduler. On other threads, and in the simulator, every step runs at once.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>

#include "runtime/task.h"
#include "runtime/work_class.h"

namespace sandstore {

class Clock;
class Gauge;
class Histogram;
class LoopStep;
class MetricsRegistry;

// It serves the thread that constructs it. Steps that are still queued at its destruction are dropped.
class LoopScheduler {
 public:
    static constexpr uint64_t kSliceUs = 250;
    // While only one class is in use, its small requests get longer slices, which makes for larger batches.
    static constexpr uint64_t kSoleSliceUs = 2'000;
    static constexpr uint64_t kActorsBudgetUs = 1'000;  // Between two slices.

    LoopScheduler(const Clock& clock, MetricsRegistry& metrics);
    LoopScheduler(const LoopScheduler&) = delete;
    LoopScheduler& operator=(const LoopScheduler&) = delete;
    ~LoopScheduler();

    static LoopScheduler* current();  // Of this thread, or null.

    // The steps of one class run in order. Each waiting request has at most a few, which bounds the queues.
    void post(WorkClass work_class, std::function<void()> run) { enqueue(work_class, std::move(run)); }
    bool has_work() const { return queued_ != 0; }
    // Runs steps of the class that has used the least time: at least one, and none that is posted during the call.
    void run_slice();
    bool is_slice_over() const;  // Also true outside a slice.

    void charge_actors(uint64_t elapsed_us);
    bool have_actors_time_left() const { return actors_us_ < kActorsBudgetUs; }

 private:
    friend class LoopStep;

    struct Entry {
        std::function<void()> run;  // Null: cancelled.
        uint64_t queued_us = 0;
        LoopStep* owner = nullptr;
    };
    struct Queue {
        WorkClass work_class;
        std::deque<Entry> entries;
        uint64_t virtual_us = 0;
        uint64_t active_until_us = 0;
        Gauge* busy_seconds = nullptr;  // Both from the first step on.
        Histogram* delay = nullptr;
    };

    Entry& enqueue(WorkClass work_class, std::function<void()> run);
    uint64_t slice_us(const Queue& queue, uint64_t now_us) const;

    const Clock& clock_;
    MetricsRegistry& metrics_;
    Gauge& actor_seconds_;
    std::array<Queue, WorkClass::kCount> queues_;
    size_t queued_ = 0;
    uint64_t virtual_us_ = 0;  // Of the queue that ran last, before its slice.
    uint64_t slice_end_us_ = 0;
    uint64_t actors_us_ = 0;  // Since the last slice.
};

// A queued step that its destruction cancels. It may be posted again or destroyed from its own function.
class LoopStep {
 public:
    LoopStep() = default;
    LoopStep(const LoopStep&) = delete;
    LoopStep& operator=(const LoopStep&) = delete;
    ~LoopStep() { cancel(); }

    // Replaces a step that is still queued. Without a scheduler it calls `run` at once.
    void post(WorkClass work_class, std::function<void()> run);
    void cancel();
    bool is_queued() const { return entry_ != nullptr; }

 private:
    friend class LoopScheduler;

    LoopScheduler::Entry* entry_ = nullptr;
};

// Waits at the end of the current class's queue.
Task<> await_loop_turn();
// For long computations: does so only if the slice is used up.
Task<> yield_if_slice_is_over();

// From this size on, a body or a result is bulk work.
inline constexpr size_t kBulkBytes = 128 << 10;
// Before `bytes` are parsed or rendered: if they are many, moves the request to its service's bulk class and waits
// there.
Task<> await_turn_for_bytes(size_t bytes);

}  // namespace sandstore
