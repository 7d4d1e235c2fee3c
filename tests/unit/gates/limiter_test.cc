#include "services/access/limiter.h"

#include <gtest/gtest.h>

#include "tests/unit/gates/api_kit.h"

namespace sandstore {
namespace {

struct Limits : testing::Test, ApiKit {
    bool passes(std::string_view user, uint64_t bytes = 0, std::string_view api = "fs") {
        last = limiter.admit(directory, user, "10.0.0.7", api, bytes, now_us);
        return last.exceeded.empty();
    }
    int burst(std::string_view user) {
        int count = 0;
        while (count < 1000 && passes(user)) count++;
        return count;
    }
    Limiter limiter;
    Limiter::Admission last;
    uint64_t now_us = 1;
};

TEST_F(Limits, a_second_s_worth_passes_and_the_next_one_when_it_was_told) {
    call("PUT", "limits/user", R"({"requests": 10})");
    EXPECT_EQ(burst("ada"), 10);
    EXPECT_NEAR(last.retry_after_us, 100'000, 2);
    now_us += last.retry_after_us;
    EXPECT_EQ(burst("ada"), 1);
    EXPECT_EQ(burst("bob"), 10);
    call("PUT", "users/ada");
    call("PUT", "limits/user:ada");
    EXPECT_EQ(burst("ada"), 1000);
}

TEST_F(Limits, a_large_request_passes_and_is_paid_off) {
    call("PUT", "limits/source:10.0.0.7", R"({"bytes": 1000})");
    EXPECT_TRUE(passes("ada", 3000));
    limiter.finish(last.buckets, 2000);
    EXPECT_FALSE(passes("bob"));
    EXPECT_NEAR(last.retry_after_us, 4'000'000, 2);
    last = limiter.admit(directory, "ada", "10.0.0.7", "fs", 0, now_us, true);
    EXPECT_EQ(last.exceeded, "") << "a lease renewal does not wait";
    EXPECT_NEAR(limiter.debt_us(last.buckets, now_us), 4'000'000, 2);
}

TEST_F(Limits, what_one_limit_refuses_counts_for_no_other_and_idle_buckets_go) {
    call("PUT", "limits/user", R"({"requests": 2})");
    call("PUT", "limits/api:kv", R"({"in_flight": 1})");
    ASSERT_TRUE(passes("ada", 0, "kv"));
    const auto first = last;
    EXPECT_FALSE(passes("ada", 0, "kv"));
    EXPECT_EQ(last.exceeded, "api:kv");
    limiter.finish(first.buckets, 0);
    ASSERT_TRUE(passes("ada", 0, "kv"));
    limiter.finish(last.buckets, 0);
    now_us += 60'000'000;
    EXPECT_TRUE(passes("bob"));
    EXPECT_EQ(limiter.size(), 1u);
}

TEST_F(Limits, a_transfer_gets_one_second_at_once_and_then_the_rate) {
    const auto pace = [this](uint64_t bytes) {
        return limiter.pace(directory, "ada", "10.0.0.7", "s3", bytes, now_us);
    };
    EXPECT_EQ(pace(1 << 30).bytes, 1u << 30);
    call("PUT", "limits/user", R"({"bytes": 64000})");
    call("PUT", "limits/api:s3", R"({"bytes": 16000})");
    const uint64_t began_us = now_us;
    for (uint64_t left = 80'000; left > 0;) {
        const Limiter::Grant grant = pace(left);
        EXPECT_LE(grant.bytes, 1000u);
        left -= grant.bytes;
        now_us += grant.wait_us;
    }
    EXPECT_NEAR(now_us - began_us, 4'000'000, 1000);
}

TEST_F(Limits, paced_transfers_take_turns_and_refuse_new_requests_only_behind_a_long_queue) {
    call("PUT", "limits/user", R"({"bytes": 16000})");
    const auto queue_up = [this](int transfers) {
        uint64_t wait_us = 0;
        for (int i = 0; i < transfers; ++i) wait_us = limiter.pace(directory, "ada", "", "s3", 1 << 20, now_us).wait_us;
        return wait_us;
    };
    EXPECT_NEAR(queue_up(48), 2'000'000, 2);
    EXPECT_TRUE(passes("ada", 0, "s3"));
    EXPECT_NEAR(queue_up(160), 12'000'000, 2);
    EXPECT_FALSE(passes("ada", 0, "s3"));
    EXPECT_TRUE(passes("bob", 0, "s3"));
}

TEST(LoginFailures, each_failure_of_a_source_waits_longer_up_to_a_second_and_is_forgotten) {
    LoginFailures failures;
    const uint64_t first_us = failures.note("a", 1);
    EXPECT_EQ(failures.note("a", 1), 2 * first_us);
    EXPECT_EQ(failures.note("b", 1), first_us);
    for (int i = 0; i < 50; i++) EXPECT_LE(failures.note("a", 1), 1'000'000u);
    for (int i = 0; i < 4200; i++) failures.note(std::to_string(i), 1);
    EXPECT_EQ(failures.note("a", 1), 1'000'000u);
    EXPECT_EQ(failures.note("a", 1 + LoginFailures::kForgottenAfterUs), first_us);
}

}  // namespace
}  // namespace sandstore
