// The scheduler on a clock that only the steps advance, and I/O jobs on real threads.
#include "runtime/loop_scheduler.h"

#include <gtest/gtest.h>

#include <atomic>
#include <future>

#include "runtime/event_runtime.h"
#include "runtime/io_pool.h"
#include "runtime/message_of.h"
#include "runtime/metrics.h"

namespace sandstore {
namespace {

constexpr WorkClass kHeavyClass{LoopService::kS3, true};
constexpr WorkClass kLightClass{LoopService::kEtcd};

class FairLoop : public ::testing::Test, public Clock {
 protected:
    uint64_t monotonic_us() const override { return now_us; }
    uint64_t wall_us() const override { return now_us; }

    void post(WorkClass work_class, char name, int count, uint64_t each_us) {
        for (int i = 0; i < count; ++i) {
            scheduler.post(work_class, [this, name, each_us] {
                order += name;
                now_us += each_us;
            });
        }
    }
    void run_slices(int count) {
        for (int i = 0; i < count; ++i) scheduler.run_slice();
    }
    void run_until(const std::function<bool()>& is_done) { ASSERT_TRUE(runtime.run_until(is_done, 60'000'000)); }

    uint64_t now_us = 1'000;
    std::string order;
    Logger logger;
    MetricsRegistry metrics;
    LoopScheduler scheduler{*this, metrics};
    EventRuntime runtime{{.node_id = "node-1"}, logger, metrics};
};

TEST_F(FairLoop, a_light_step_overtakes_a_long_queue) {
    post(kHeavyClass, 'h', 100, 200);
    run_slices(1);
    post(kLightClass, 'l', 1, 10);
    run_slices(2);
    EXPECT_EQ(order, "hhlhh");
    EXPECT_EQ(metrics.histogram_total("sandstore_loop_queue_delay_seconds").count(), 5);
}

TEST_F(FairLoop, classes_get_equal_time_and_an_idle_one_saves_no_credit) {
    post(kHeavyClass, 'h', 1'000, 1'000);
    run_slices(500);
    order.clear();
    post(kLightClass, 'l', 1'000, 250);
    run_slices(100);
    EXPECT_EQ(std::ranges::count(order, 'h'), 20);
}

Task<> note_class_after(const Awaited<bool>& event, size_t* index) {
    co_await event;
    co_await await_loop_turn();
    *index = current_work_class.index();
}

TEST_F(FairLoop, a_coroutine_keeps_its_class_and_can_be_destroyed_in_the_queue) {
    std::array<Awaited<bool>, 2> events;
    std::array<size_t, 2> seen{};
    std::array<std::optional<Task<>>, 2> tasks;
    for (size_t i = 0; i < tasks.size(); ++i) {
        const WorkClassScope scope(kHeavyClass);
        tasks[i].emplace(note_class_after(events[i], &seen[i]));
    }
    for (const Awaited<bool>& event : events) event.callback()(true);
    tasks[0].reset();
    run_slices(1);
    EXPECT_EQ(seen[0], 0);
    EXPECT_EQ(seen[1], kHeavyClass.index());
    EXPECT_EQ(current_work_class.index(), 0);
}

TEST_F(FairLoop, a_reply_waits_in_the_class_of_its_request) {
    post(kHeavyClass, 'h', 3, 1'000);
    for (const WorkClass work_class : {kHeavyClass, kLightClass}) {
        const WorkClassScope scope(work_class);
        runtime.dispatcher().ask(pb::ACTOR_FILES, message_of(pb::Flush()), 1'000'000,
                                 [this](const Message&) { order += current_work_class.is_bulk ? 'H' : 'L'; });
    }
    run_until([this] { return order.size() == 5; });
    EXPECT_EQ(order, "hLhhH");
}

TEST_F(FairLoop, a_job_runs_on_a_thread_and_throws_on_the_loop) {
    const IoPool pool(runtime.base(), 2, metrics);
    std::thread::id thread = std::this_thread::get_id();
    Task<> task = run_io_job([&] {
        thread = std::this_thread::get_id();
        throw std::length_error("from the job");
    });
    run_until([&] { return task.is_done(); });
    EXPECT_THROW(task.take(), std::length_error);
    EXPECT_NE(thread, std::this_thread::get_id());
}

TEST_F(FairLoop, a_cancelled_job_has_stopped_and_never_completes) {
    const IoPool pool(runtime.base(), 1, metrics);
    std::promise<void> started;
    std::promise<void> released;
    std::atomic<int> ended = 0;
    const IoJob::Done note = [this](const std::exception_ptr&) { order += 'd'; };
    IoJob running;
    IoJob queued;
    running.start(
        kHeavyClass,
        [&, release = released.get_future().share()] {
            started.set_value();
            release.wait();
            ++ended;
        },
        note);
    queued.start(
        kHeavyClass, [&] { ended += 10; }, note);
    started.get_future().wait();
    queued.cancel();
    released.set_value();
    running.cancel();
    EXPECT_EQ(ended, 1);
    queued.start(
        kHeavyClass, [] {}, note);
    run_until([&] { return !queued.is_active(); });
    EXPECT_EQ(order, "d");
    EXPECT_EQ(ended, 1);
}

TEST(IoPool, the_default_size_follows_the_cpus) {
    EXPECT_EQ(IoPool::default_threads(3), 0);
    EXPECT_EQ(IoPool::default_threads(4), 2);
    EXPECT_EQ(IoPool::default_threads(128), 16);
}

}  // namespace
}  // namespace sandstore
