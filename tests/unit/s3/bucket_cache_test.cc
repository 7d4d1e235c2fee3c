#include "services/objects/bucket_cache.h"

#include <gtest/gtest.h>

#include <functional>

namespace sandstore::s3 {
namespace {

TEST(BucketCache, buckets_that_are_no_longer_read_leave_it) {
    std::map<std::string, uint64_t> cache;
    for (uint64_t second = 1; second <= 1000; ++second) {
        const uint64_t now_us = second * 1'000'000;
        cache_entry(&cache, "live", now_us, std::identity()) = now_us;
        cache_entry(&cache, std::to_string(second), now_us, std::identity()) = now_us;
        ASSERT_TRUE(cache.contains("live"));
        ASSERT_LT(cache.size(), 100U);
    }
}

}  // namespace
}  // namespace sandstore::s3
