// When a range counts as busy, and where it is split then.
#include "actors/state/range_load.h"

#include <gtest/gtest.h>

#include <functional>

namespace sandstore {
namespace {

constexpr uint64_t kBusy = RangeLoad::kBusyChanges + 1;

void work(RangeLoad* load, size_t periods, uint64_t changes, const std::function<std::string(uint64_t)>& key) {
    for (size_t period = 0; period < periods; ++period) {
        for (uint64_t i = 0; i < changes; ++i) load->note(key(i));
        load->end_period();
    }
}

// "000" to "999".
std::string spread(uint64_t i) {
    return std::to_string(1000 + i * 7919 % 1000).substr(1);
}

TEST(RangeLoad, a_range_that_is_busy_for_long_is_halved) {
    RangeLoad load;
    work(&load, RangeLoad::kBusyPeriods - 1, kBusy, spread);
    EXPECT_EQ(load.middle(), "");
    work(&load, 1, kBusy, spread);
    EXPECT_EQ(load.changes(), kBusy);
    EXPECT_GT(load.middle(), "350");
    EXPECT_LT(load.middle(), "650");
    work(&load, 1, 10, spread);
    EXPECT_EQ(load.middle(), "");
}

TEST(RangeLoad, a_range_that_is_busy_with_reads_is_halved) {
    RangeLoad load;
    EXPECT_FALSE(load.note_read("500"));
    for (size_t period = 0; period < RangeLoad::kBusyPeriods; ++period) {
        EXPECT_EQ(load.middle(), "");
        for (uint64_t i = 0; i < kBusy * RangeLoad::kReadsPerChange; ++i) load.note_read(spread(i));
        load.end_period();
    }
    EXPECT_GT(load.middle(), "350");
    EXPECT_LT(load.middle(), "650");
    load.note_read("500");
    load.end_period();
    EXPECT_EQ(load.reads(), 0);
    EXPECT_EQ(load.middle(), "");
}

TEST(RangeLoad, the_work_is_halved_and_not_the_keys) {
    RangeLoad load;
    work(&load, RangeLoad::kBusyPeriods, kBusy, [](uint64_t i) { return i % 10 == 0 ? spread(i) : "9" + spread(i); });
    EXPECT_GT(load.middle(), "9");
}

TEST(RangeLoad, one_busy_key_is_no_reason_to_split) {
    RangeLoad load;
    work(&load, 2 * RangeLoad::kBusyPeriods, kBusy, [](uint64_t i) { return i % 10 == 0 ? spread(i) : "500"; });
    EXPECT_EQ(load.middle(), "");
}

TEST(RangeLoad, after_a_split_it_is_counted_anew) {
    RangeLoad load;
    work(&load, RangeLoad::kBusyPeriods, kBusy, spread);
    load.begin_anew();
    EXPECT_EQ(load.middle(), "");
    work(&load, 1, kBusy, spread);
    EXPECT_EQ(load.middle(), "");
}

}  // namespace
}  // namespace sandstore
