#include "runtime/task_owner.h"

#include <gtest/gtest.h>

#include <optional>
#include <stdexcept>

#include "runtime/task.h"

namespace sandstore {
namespace {

class Waiter : public TaskOwner {
 public:
    Waiter() : TaskOwner("Waiter") {}

    Task<> wait_for(const Awaited<bool>& event) const {
        const bool fails = co_await event;
        if (fails) throw std::runtime_error("failed");
    }

    Errands errands;
};

Task<> wait_through(const Waiter& waiter, const Awaited<bool>& event) {
    co_await waiter.wait_for(event);
}

TEST(TaskOwnerTest, a_task_counts_until_it_returns_throws_or_is_destroyed) {
    const Waiter waiter;
    const Awaited<bool> success, failure, never;
    const Task<> returning = waiter.wait_for(success), throwing = waiter.wait_for(failure);
    std::optional<Task<>> nested = wait_through(waiter, never);
    EXPECT_EQ(waiter.unfinished_tasks(), 4U);
    EXPECT_EQ(Waiter().unfinished_tasks(), 0U);
    success.callback()(false);
    EXPECT_EQ(waiter.unfinished_tasks(), 3U);
    failure.callback()(true);
    EXPECT_EQ(waiter.unfinished_tasks(), 2U);
    nested.reset();
    EXPECT_EQ(waiter.unfinished_tasks(), 0U);
}

TEST(TaskOwnerTest, an_owner_may_end_before_a_finished_task_and_with_tasks_that_it_holds) {
    const Awaited<bool> success, never;
    std::optional<Waiter> waiter(std::in_place);
    Task<> finished = waiter->wait_for(success);
    waiter->errands.add(waiter->wait_for(never));
    success.callback()(false);
    EXPECT_EQ(waiter->unfinished_tasks(), 1U);
    waiter.reset();
    EXPECT_TRUE(finished.is_done());
}

TEST(TaskOwnerTest, an_owner_that_ends_before_a_waiting_task_stops_the_process) {
    GTEST_FLAG_SET(death_test_style, "threadsafe");  // Earlier tests may have left threads.
    const Awaited<bool> never;
    std::optional<Waiter> waiter(std::in_place);
    const Task<> waiting = waiter->wait_for(never);
    EXPECT_DEATH(waiter.reset(), "1 tasks outlive their Waiter");
}

}  // namespace
}  // namespace sandstore
