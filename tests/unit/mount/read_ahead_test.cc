#include "actors/mount/read_ahead.h"

#include <gtest/gtest.h>

#include <string>

namespace sandstore {
namespace {

constexpr uint64_t kBlock = ReadAhead::kBlockBytes;
using Offsets = std::vector<uint64_t>;

TEST(ReadAhead, is_earned_by_reading_in_sequence) {
    constexpr uint64_t kRead = kBlock / 8;
    ReadAhead ahead;
    for (const uint64_t start : {uint64_t{0}, 50 * kBlock}) {
        for (uint64_t at = 0; at < 8; ++at) EXPECT_EQ(ahead.goes_on(start + at * kRead, kRead), at >= 4);
        EXPECT_TRUE(ahead.goes_on(start + 9 * kRead, kRead)) << "one before it is still on its way";
        EXPECT_TRUE(ahead.goes_on(start + 8 * kRead, kRead));
        EXPECT_EQ(ahead.earned_bytes(), 9 * kRead);
    }
    ahead.forget();
    EXPECT_FALSE(ahead.goes_on(50 * kBlock + 10 * kRead, kRead)) << "a change has wasted what was read ahead";
    for (uint64_t at = 0; at < 1000; ++at) EXPECT_FALSE(ahead.goes_on(at * 16384, 4096));
}

TEST(ReadAhead, asks_once_for_each_block_and_stops_at_the_end) {
    ReadAhead ahead;
    EXPECT_EQ(ahead.wanted(100, 50, 2 * kBlock), (Offsets{0, kBlock, 2 * kBlock}));
    EXPECT_EQ(ahead.wanted(100, 50, 2 * kBlock), Offsets{});
    EXPECT_FALSE(ahead.get(100, 50)) << "not here yet";
    ahead.put(0, ahead.generation(), Payload(std::string(kBlock, 'a')));
    ahead.put(kBlock, ahead.generation(), Payload(std::string("end")));
    EXPECT_EQ(ahead.get(100, 50)->to_string(), std::string(50, 'a'));
    EXPECT_EQ(ahead.get(kBlock - 2, 100)->to_string(), "aaend");
    EXPECT_EQ(ahead.get(kBlock + 3, 100)->size(), 0u);
}

TEST(ReadAhead, asks_for_the_block_of_a_read_beyond_the_end) {
    ReadAhead ahead;
    ahead.wanted(0, 50, 0);
    ahead.put(0, ahead.generation(), Payload(std::string("end")));
    EXPECT_EQ(ahead.wanted(0, 50, 2 * kBlock), Offsets{});
    EXPECT_EQ(ahead.wanted(kBlock, 50, 0), Offsets{kBlock});
    ahead.put(kBlock, ahead.generation(), Payload());
    EXPECT_EQ(ahead.get(kBlock, 50)->size(), 0u);
}

TEST(ReadAhead, forgets_what_is_out_of_date_or_passed) {
    ReadAhead ahead;
    ahead.wanted(0, 1, 0);
    const uint64_t before = ahead.generation();
    ahead.forget();
    ahead.wanted(0, 1, 0);
    ahead.put(0, before, Payload(std::string("old")));
    EXPECT_FALSE(ahead.get(0, 1));
    ahead.wanted(0, 1, 5 * kBlock);
    for (uint64_t block = 0; block < 5; ++block) {
        ahead.put(block * kBlock, ahead.generation(), Payload(std::string(kBlock, 'a')));
    }
    EXPECT_TRUE(ahead.get(4 * kBlock, 10));
    EXPECT_TRUE(ahead.get(2 * kBlock, 10)) << "reads may come out of order";
    EXPECT_FALSE(ahead.get(0, 10));
    EXPECT_EQ(ahead.wanted(0, 10, 0), Offsets{0}) << "whoever wants it all the same asks again";
}

}  // namespace
}  // namespace sandstore
