// The stamps of each release, as they are stored at second sites, against the ETags of the objects that carry them.
#include <gtest/gtest.h>

#include "runtime/text.h"
#include "services/feed/jobs/replica.h"

namespace sandstore::feed {
namespace {

constexpr uint64_t kStampedSmallBytes = 5, kStampedLargeBytes = 9 << 20;
constexpr const char* kStampedMd5 = "5d41402abc4b2a76b9719d911017c592";
constexpr const char* kRewrittenMd5 = "7d793037a0760186574b0282f2f435e7";

Replica stamped_replica(const char* stamp, uint64_t size, const std::string& etag, const char* encryption = nullptr) {
    ServiceHeaders head = {{kStampHeader, stamp}, {"content-length", str_cat(size)}, {"etag", '"' + etag + '"'}};
    if (encryption != nullptr) head["x-amz-server-side-encryption"] = encryption;
    return {"ledger", std::move(head)};
}

std::string verdict_on(const char* stamp, uint64_t size, const std::string& etag, const char* encryption = nullptr) {
    const Stamp found = stamped_replica(stamp, size, etag, encryption).stamp;
    return found.rule.empty() ? "foreign" : found.is_proven ? "proven" : "unproven";
}

TEST(Stamps, that_of_a_small_replica_is_proven_by_its_md5) {
    for (const char* stamp :
         {"0a1b2c3d-9f8e-00112233445566778899aabb-1700000000000000-5-1700000000123-5d41402a",  // 0.5
          "0a1b2c3d-9f8e-00112233445566778899aabb.e2e38d0d.42-1700000000000000-5-1700000000123-5d41402a"}) {
        EXPECT_EQ(verdict_on(stamp, kStampedSmallBytes, kStampedMd5), "proven");
        EXPECT_EQ(verdict_on(stamp, kStampedSmallBytes, kStampedMd5, "AES256"), "proven");
        EXPECT_EQ(verdict_on(stamp, kStampedSmallBytes + 1, kStampedMd5), "foreign");
        EXPECT_EQ(verdict_on(stamp, kStampedSmallBytes, kRewrittenMd5), "foreign");
        EXPECT_EQ(verdict_on(stamp, kStampedSmallBytes, kRewrittenMd5, "AES256"), "foreign");
        EXPECT_EQ(verdict_on(stamp, kStampedSmallBytes, str_cat(kRewrittenMd5, "-1")), "foreign");
        EXPECT_EQ(verdict_on(stamp, kStampedSmallBytes, kRewrittenMd5, "aws:kms"), "unproven");
        EXPECT_EQ(verdict_on(stamp, kStampedSmallBytes, "0x8DC1F2"), "unproven");
    }
}

TEST(Stamps, that_of_a_large_replica_of_release_0_5_or_0_6_proves_nothing) {
    for (const char* stamp :
         {"0a1b2c3d-9f8e-00112233445566778899aabb-1700000000000000-9437184-1700000000123",
          "0a1b2c3d-9f8e-00112233445566778899aabb.e2e38d0d.42-1700000000000000-9437184-1700000000123"}) {
        EXPECT_EQ(verdict_on(stamp, kStampedLargeBytes, str_cat(kStampedMd5, "-2")), "unproven");
        EXPECT_EQ(verdict_on(stamp, kStampedLargeBytes, str_cat(kStampedMd5, "-1")), "foreign");
        EXPECT_EQ(verdict_on(stamp, kStampedLargeBytes, kStampedMd5), "foreign");
    }
}

TEST(Stamps, that_of_a_large_replica_is_proven_by_its_multipart_etag) {
    const char* stamp =
        "0a1b2c3d-9f8e-00112233445566778899aabb.e2e38d0d.42-1700000000000000-9437184-1700000000123-5d41402a.2";
    const Replica replica = stamped_replica(stamp, kStampedLargeBytes, str_cat(kStampedMd5, "-2"));
    EXPECT_TRUE(replica.stamp.is_proven);
    EXPECT_EQ(replica.stamp.inode, 42U);
    EXPECT_EQ(replica.data.md5_start, "");
    EXPECT_EQ(replica.stamp.text("ledger", kStampedLargeBytes) + Stamp::etag_suffix(replica.etag), stamp);
    EXPECT_EQ(verdict_on(stamp, kStampedLargeBytes, str_cat(kRewrittenMd5, "-2")), "foreign");
    EXPECT_EQ(verdict_on(stamp, kStampedLargeBytes, kStampedMd5), "foreign");
    EXPECT_EQ(verdict_on(stamp, kStampedLargeBytes, str_cat(kRewrittenMd5, "-2"), "aws:kms"), "unproven");
}

}  // namespace
}  // namespace sandstore::feed
