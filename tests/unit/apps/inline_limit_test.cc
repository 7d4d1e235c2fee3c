#include "apps/gateways/inline_limit.h"

#include <gtest/gtest.h>

namespace sandstore {
namespace {

TEST(InlineLimit, follows_the_disk_while_memory_has_a_limit_of_its_own) {
    EXPECT_EQ(default_inline_limit(uint64_t{16} << 40, true), uint64_t{512} << 30);
    EXPECT_EQ(default_inline_limit(uint64_t{16} << 40, false), uint64_t{256} << 20);
    EXPECT_EQ(default_inline_limit(0, true), uint64_t{256} << 20);
}

TEST(InlineLimit, a_missing_data_directory_is_on_the_disk_of_its_parent) {
    EXPECT_GT(disk_capacity("."), 0u);
    EXPECT_EQ(disk_capacity("not/created/yet"), disk_capacity("."));
}

}  // namespace
}  // namespace sandstore
