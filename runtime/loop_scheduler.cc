#include "runtime/loop_scheduler.h"

#include <algorithm>
#include <ctime>
#include <utility>

#include "runtime/check.h"
#include "runtime/dispatcher.h"
#include "runtime/metrics.h"

namespace sandstore {
namespace {

constexpr uint64_t kClassActiveUs = 20'000;  // After a step, while its request probably waits for a disk or a peer.
// A longer slice was probably preempted, which its class should not pay for.
constexpr uint64_t kSliceChargeMaxUs = 2'000;
constexpr std::array<const char*, WorkClass::kCount / 2> kLoopServiceNames = {"background", "native", "http",
                                                                              "s3",         "etcd",   "search"};

constinit thread_local LoopScheduler* thread_scheduler = nullptr;

// A step such as rendering a large value overruns its slice, and a small request needs several rounds. So the bulk
// queues then sit out some rounds, which cost microseconds if nothing else is due.
constexpr int kRoundsAfterLongStep = 16;
constinit thread_local int rounds_without_bulk = 0;

Gauge& busy_seconds_of(MetricsRegistry& metrics, const std::string& queue) {
    return metrics.measured_counter("sandstore_loop_busy_seconds_total",
                                    "Time that the event loop has spent on one queue, or on the actors.",
                                    {{"queue", queue}});
}

void add_microseconds(Gauge& seconds, uint64_t elapsed_us) {
    seconds.set(seconds.value() + static_cast<double>(elapsed_us) / 1e6);
}

}  // namespace

LoopScheduler::LoopScheduler(const Clock& clock, MetricsRegistry& metrics)
    : clock_(clock), metrics_(metrics), actor_seconds_(busy_seconds_of(metrics, "actors")) {
    SANDSTORE_CHECK(thread_scheduler == nullptr, "this thread already has a scheduler");
    thread_scheduler = this;
    rounds_without_bulk = 0;
    Gauge& cpu = metrics.measured_counter("sandstore_loop_cpu_seconds_total", "CPU time of the event loop's thread.");
    metrics.before_render([&cpu] {
        timespec time{};
        clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
        cpu.set(static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_nsec) / 1e9);
    });
}

LoopScheduler::~LoopScheduler() {
    thread_scheduler = nullptr;
    for (const Queue& queue : queues_) {
        for (const Entry& entry : queue.entries) {
            if (entry.owner != nullptr) entry.owner->entry_ = nullptr;
        }
    }
}

LoopScheduler* LoopScheduler::current() {
    return thread_scheduler;
}

LoopScheduler::Entry& LoopScheduler::enqueue(WorkClass work_class, std::function<void()> run) {
    Queue& queue = queues_[work_class.index()];
    if (queue.delay == nullptr) {
        const std::string name = std::string(kLoopServiceNames[static_cast<size_t>(work_class.service)]) +
                                 (work_class.is_bulk ? "_bulk" : "");
        queue.work_class = {work_class.service, work_class.is_bulk};
        queue.busy_seconds = &busy_seconds_of(metrics_, name);
        queue.delay =
            &metrics_.histogram("sandstore_loop_queue_delay_seconds",
                                "Time that a step of a request waited for the event loop.", {{"queue", name}});
    }
    if (queue.entries.empty()) queue.virtual_us = std::max(queue.virtual_us, virtual_us_);
    const uint64_t now_us = clock_.monotonic_us();
    if (work_class.service != LoopService::kBackground) queue.active_until_us = now_us + kClassActiveUs;
    ++queued_;
    return queue.entries.emplace_back(Entry{std::move(run), now_us, nullptr});
}

uint64_t LoopScheduler::slice_us(const Queue& queue, uint64_t now_us) const {
    const auto competes = [&](const Queue& other) {
        return &other != &queue && (!other.entries.empty() || other.active_until_us > now_us);
    };
    return queue.work_class.is_bulk || std::ranges::any_of(queues_, competes) ? kSliceUs : kSoleSliceUs;
}

void LoopScheduler::run_slice() {
    if (queued_ == 0) return;
    const bool skips_bulk = rounds_without_bulk > 0;
    if (skips_bulk) --rounds_without_bulk;
    const auto rank = [skips_bulk](const Queue& one) {
        return one.entries.empty() || (skips_bulk && one.work_class.is_bulk) ? UINT64_MAX : one.virtual_us;
    };
    Queue& queue = *std::ranges::min_element(queues_, {}, rank);
    if (rank(queue) == UINT64_MAX) return;
    virtual_us_ = queue.virtual_us;
    const uint64_t started_us = clock_.monotonic_us();
    uint64_t now_us = started_us;
    const uint64_t length_us = slice_us(queue, started_us);
    slice_end_us_ = started_us + length_us;
    actors_us_ = length_us == kSoleSliceUs ? kActorsBudgetUs : 0;  // A sole class feeds the actors in every round.
    for (size_t left = queue.entries.size(); left > 0 && now_us < slice_end_us_; --left) {
        const Entry entry = std::move(queue.entries.front());
        queue.entries.pop_front();
        --queued_;
        if (!entry.run) continue;
        if (entry.owner != nullptr) entry.owner->entry_ = nullptr;
        queue.delay->observe_us(now_us - entry.queued_us);
        const WorkClassScope scope(queue.work_class);
        entry.run();
        now_us = clock_.monotonic_us();
    }
    slice_end_us_ = 0;
    if (queue.work_class.is_bulk && now_us - started_us > kSliceChargeMaxUs) rounds_without_bulk = kRoundsAfterLongStep;
    queue.virtual_us += std::clamp<uint64_t>(now_us - started_us, 1, kSliceChargeMaxUs);
    add_microseconds(*queue.busy_seconds, now_us - started_us);
}

bool LoopScheduler::is_slice_over() const {
    return clock_.monotonic_us() >= slice_end_us_;
}

void LoopScheduler::charge_actors(uint64_t elapsed_us) {
    actors_us_ += elapsed_us;
    add_microseconds(actor_seconds_, elapsed_us);
}

void LoopStep::post(WorkClass work_class, std::function<void()> run) {
    cancel();
    if (thread_scheduler == nullptr) {
        const WorkClassScope scope(work_class);
        return run();
    }
    entry_ = &thread_scheduler->enqueue(work_class, std::move(run));
    entry_->owner = this;
}

void LoopStep::cancel() {
    if (entry_ != nullptr) *std::exchange(entry_, nullptr) = {};
}

Task<> await_loop_turn() {
    struct Turn : std::suspend_always {
        void await_suspend(std::coroutine_handle<> waiter) const {
            step->post(current_work_class, [waiter, request = current_work_class.request] {
                current_work_class.request = request;
                waiter.resume();
            });
        }
        LoopStep* step;
    };
    if (thread_scheduler == nullptr) co_return;
    LoopStep step;
    const Turn turn{{}, &step};
    co_await turn;
}

Task<> yield_if_slice_is_over() {
    if (thread_scheduler != nullptr && thread_scheduler->is_slice_over()) co_await await_loop_turn();
}

Task<> await_turn_for_bytes(size_t bytes) {
    if (bytes < kBulkBytes) co_return;
    current_work_class.is_bulk = true;
    co_await await_loop_turn();
}

}  // namespace sandstore
