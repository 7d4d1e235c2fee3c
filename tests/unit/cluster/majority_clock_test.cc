#include "actors/peers/majority_clock.h"

#include <gtest/gtest.h>

namespace sandstore {
namespace {

constexpr int64_t kHourOffUs = 3'600'000'000;

TEST(MajorityClock, a_minority_moves_it_in_neither_direction) {
    MajorityClock clock;
    clock.update({0, 0, 0, 0, 0}, 5, std::nullopt);
    for (const int64_t wrong : {kHourOffUs, -kHourOffUs}) {
        for (const auto& known :
             std::vector<std::vector<int64_t>>{{wrong, wrong, 0, 0, 0}, {wrong, wrong, 0}, {wrong}}) {
            clock.update(known, 5, wrong);
            EXPECT_EQ(clock.base_us(), 0);
        }
    }
    clock.update({0, kHourOffUs, kHourOffUs, 2 * kHourOffUs}, 5, std::nullopt);
    EXPECT_EQ(clock.base_us(), kHourOffUs);
}

TEST(MajorityClock, a_tie_without_history_takes_the_earliest_until_it_is_decided) {
    MajorityClock clock;
    clock.update({kHourOffUs, 0}, 3, std::nullopt);
    EXPECT_TRUE(clock.is_disputed());
    EXPECT_EQ(clock.base_us(), 0);
    clock.update({kHourOffUs, 0}, 3, kHourOffUs);
    EXPECT_FALSE(clock.is_disputed());
    EXPECT_EQ(clock.base_us(), kHourOffUs);
}

}  // namespace
}  // namespace sandstore
