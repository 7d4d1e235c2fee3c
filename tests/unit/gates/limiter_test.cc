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

TEST(LoginFailures, each_waits_longer_and_many_bar_one_key_at_one_source_for_a_while) {
    LoginFailures failures;
    const uint64_t first_us = failures.note("a", "key", 1);
    EXPECT_EQ(failures.note("a", "other", 1), 2 * first_us);
    EXPECT_EQ(failures.note("b", "key", 1), first_us);
    for (uint32_t i = 1; i < LoginFailures::kGuessesMax; i++) {
        EXPECT_FALSE(failures.is_barred("a", "key", 1));
        EXPECT_LE(failures.note("a", "key", 1), 1'000'000u);
    }
    for (int i = 0; i < 4200; i++) failures.note("a", std::to_string(i), 1);
    EXPECT_TRUE(failures.is_barred("a", "key", 1));
    EXPECT_FALSE(failures.is_barred("a", "other", 1));
    EXPECT_FALSE(failures.is_barred("b", "key", 1));
    EXPECT_FALSE(failures.is_barred("a", "key", 1 + LoginFailures::kForgottenAfterUs));
}

}  // namespace
}  // namespace sandstore
