#include "runtime/node_memory.h"

#include <gtest/gtest.h>

#include <future>
#include <optional>

#include "runtime/task.h"

namespace sandstore {
namespace {

constexpr uint64_t kAccountMiB = uint64_t{1} << 20;

class LimitedMemory : public testing::Test {
 protected:
    LimitedMemory() { memory.set_limit(256 * kAccountMiB); }
    MemoryReservation reservation(MemoryUse use, uint64_t mebibytes = 0) {
        return MemoryReservation(use, mebibytes * kAccountMiB, memory);
    }

    NodeMemory memory;
};

Task<bool> await_growth(MemoryReservation* reservation, uint64_t mebibytes, uint64_t timeout_us = 3'600'000'000) {
    co_return co_await reservation->grow_when_free(mebibytes * kAccountMiB, timeout_us);
}

TEST_F(LimitedMemory, shares_follow_the_limit_unless_they_are_set) {
    memory.set_share(MemoryUse::kS3Cache, 5);
    EXPECT_EQ(memory.share(MemoryUse::kSearchCache), 64 * kAccountMiB);
    memory.set_limit(128 * kAccountMiB);
    EXPECT_EQ(memory.share(MemoryUse::kSearchCache), 32 * kAccountMiB);
    EXPECT_EQ(memory.share(MemoryUse::kS3Cache), 5U);
}

TEST_F(LimitedMemory, every_share_keeps_growing_with_the_limit) {
    memory.set_limit(uint64_t{256} << 30);
    for (size_t use = 0; use < kMemoryUses; ++use)
        EXPECT_GE(memory.share(static_cast<MemoryUse>(use)), memory.limit() / 16) << use;
}

TEST_F(LimitedMemory, a_share_is_starved_from_a_refusal_until_a_large_grant) {
    const MemoryReservation held = reservation(MemoryUse::kTransfers, 30);
    MemoryReservation next = reservation(MemoryUse::kTransfers);
    EXPECT_FALSE(next.grow_or_refuse(100 * kAccountMiB));
    EXPECT_FALSE(memory.is_contended(MemoryUse::kTransfers)) << "that request could never fit";
    EXPECT_FALSE(next.grow_or_refuse(30 * kAccountMiB));
    EXPECT_TRUE(memory.is_contended(MemoryUse::kTransfers));
    EXPECT_TRUE(next.try_grow(100));
    EXPECT_TRUE(memory.is_starved(MemoryUse::kTransfers, 0));
    EXPECT_FALSE(memory.is_starved(MemoryUse::kTransfers, 60'000'000));
    EXPECT_TRUE(next.try_grow(kAccountMiB));
    EXPECT_FALSE(memory.is_starved(MemoryUse::kTransfers, 0));
}

TEST_F(LimitedMemory, a_stalled_client_is_disconnected_only_if_its_memory_cannot_be_set_aside) {
    const auto outlasts_a_stall = [](SlowClientMemory& client, bool has_moved) {
        for (uint64_t us = 0; us < SlowClientMemory::kStalledUs; us += SlowClientMemory::kCheckUs) {
            if (!client.may_wait(MemoryUse::kTransfers, 40 * kAccountMiB, has_moved)) return false;
        }
        return true;
    };
    MemoryReservation held = reservation(MemoryUse::kTransfers, 40);
    SlowClientMemory first(memory), second(memory);
    EXPECT_TRUE(outlasts_a_stall(first, false));
    EXPECT_TRUE(held.try_grow(40 * kAccountMiB));
    EXPECT_TRUE(outlasts_a_stall(second, false)) << "nobody needs its memory";
    EXPECT_FALSE(reservation(MemoryUse::kTransfers).grow_or_refuse(40 * kAccountMiB));
    EXPECT_TRUE(outlasts_a_stall(first, false));
    EXPECT_TRUE(outlasts_a_stall(second, true));
    EXPECT_FALSE(outlasts_a_stall(second, false));
}

TEST_F(LimitedMemory, a_reservation_must_fit_its_share_and_the_free_memory) {
    MemoryReservation work = reservation(MemoryUse::kSearchWork);
    EXPECT_FALSE(work.try_grow(81 * kAccountMiB));
    EXPECT_TRUE(work.try_grow(40 * kAccountMiB));
    memory.sample(200 * kAccountMiB);
    EXPECT_FALSE(work.grow_or_refuse(20 * kAccountMiB));
    EXPECT_EQ(work.bytes(), 40 * kAccountMiB);
    EXPECT_EQ(memory.refusals(MemoryUse::kSearchWork), 1U);
}

TEST_F(LimitedMemory, a_part_of_each_share_is_granted_when_memory_is_exhausted) {
    memory.sample(250 * kAccountMiB);
    ASSERT_TRUE(memory.is_exhausted());
    MemoryReservation transfers = reservation(MemoryUse::kTransfers);
    EXPECT_FALSE(transfers.try_grow_optional(kAccountMiB));
    EXPECT_TRUE(transfers.try_grow(6 * kAccountMiB));
    EXPECT_FALSE(transfers.try_grow(kAccountMiB));
}

TEST_F(LimitedMemory, caches_shrink_before_requests_are_refused_and_grow_again) {
    uint64_t cached = 64 * kAccountMiB;
    const MemoryProbe cache(
        MemoryUse::kSearchCache, [&](uint64_t allowance) { return cached = allowance; }, memory);
    for (int i = 0; i < 8; ++i) memory.sample(20 * kAccountMiB + cached);
    EXPECT_EQ(cached, 64 * kAccountMiB);
    memory.sample(130 * kAccountMiB + cached);
    EXPECT_LT(cached, 40 * kAccountMiB);
    EXPECT_TRUE(reservation(MemoryUse::kSearchWork).try_grow(30 * kAccountMiB));
    for (int i = 0; i < 8; ++i) memory.sample(20 * kAccountMiB + cached);
    EXPECT_EQ(cached, 64 * kAccountMiB);
}

TEST_F(LimitedMemory, a_blocking_reservation_is_refused_only_if_a_trim_frees_too_little) {
    for (const uint64_t trimmed_mebibytes : {100, 180}) {
        memory.sample(190 * kAccountMiB);
        MemoryReservation work = reservation(MemoryUse::kSearchWork);
        std::future<bool> is_granted =
            std::async(std::launch::async, [&] { return work.reclaim_or_refuse(60 * kAccountMiB); });
        while (is_granted.wait_for(std::chrono::milliseconds(1)) == std::future_status::timeout) {
            if (memory.has_denied()) memory.sample(trimmed_mebibytes * kAccountMiB, true);
        }
        EXPECT_EQ(is_granted.get(), trimmed_mebibytes == 100);
    }
    EXPECT_EQ(memory.refusals(MemoryUse::kSearchWork), 1U);
}

TEST_F(LimitedMemory, waiters_are_served_in_order_and_can_be_cancelled_or_time_out) {
    MemoryReservation holder = reservation(MemoryUse::kS3Requests, 15);
    MemoryReservation large = reservation(MemoryUse::kS3Requests);
    MemoryReservation small = reservation(MemoryUse::kS3Requests);
    std::optional<Task<bool>> cancelled(await_growth(&large, 16));
    Task<bool> late = await_growth(&large, 16, 0);
    Task<bool> first = await_growth(&large, 8);
    Task<bool> second = await_growth(&small, 1);
    cancelled.reset();
    memory.resume_waiters();
    ASSERT_TRUE(late.is_done());
    EXPECT_FALSE(late.take());
    EXPECT_FALSE(first.is_done() || second.is_done());
    holder.resize(0);
    memory.resume_waiters();
    ASSERT_TRUE(first.is_done() && second.is_done());
    EXPECT_TRUE(first.take() && second.take());
    EXPECT_EQ(memory.used(MemoryUse::kS3Requests), 9 * kAccountMiB);
    EXPECT_FALSE(memory.has_waiters());
}

}  // namespace
}  // namespace sandstore
