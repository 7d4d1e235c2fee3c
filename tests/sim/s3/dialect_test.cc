// The parts of MinIO's dialect that delete data or depend on timing. tests/s3/dialect_test.py has the others.
#include <gtest/gtest.h>

#include "tests/sim/s3/s3_site.h"

namespace sandstore::s3 {
namespace {

class SimDialect : public testing::Test {
 protected:
    void SetUp() override {
        site_.pass(6);
        site_.must("PUT /bucket");
        site_.must("PUT /bucket?versioning", XmlWriter("VersioningConfiguration").add("Status", "Enabled").finish());
    }

    void put(const std::string& key, int versions) {
        for (int i = 1; i <= versions; ++i) site_.must("PUT /bucket/" + key, std::string(i, 'x'));
    }
    void set_rule(std::string_view rule) {
        site_.must("PUT /bucket?lifecycle",
                   XmlWriter("LifecycleConfiguration").open("Rule").add("Status", "Enabled").add_raw(rule).finish());
    }
    // Each key with the size of its version, which put() counts up.
    std::string listed(const std::string& target = "/bucket?versions") {
        const Element page = site_.must("GET " + target).xml("");
        std::string text;
        for (const Element& each : page.children) {
            if (each["Key"]) str_append(&text, text.empty() ? "" : " ", each["Key"].text, each["Size"].text);
        }
        return text;
    }

    S3Site site_{1, true};
};

TEST_F(SimDialect, a_rule_without_days_keeps_only_the_newest_versions) {
    put("a", 5);
    put("b", 2);
    set_rule(
        "<NoncurrentVersionExpiration><NewerNoncurrentVersions>2</NewerNoncurrentVersions></"
        "NoncurrentVersionExpiration>");
    site_.pass(2 * S3Site::kDayS);
    EXPECT_EQ(listed(), "a5 a4 a3 b2 b1");
}

TEST_F(SimDialect, all_versions_expire_with_the_current_one) {
    put("log/a", 135);
    for (const char* key : {"log/deleted", "log/renewed", "other"}) put(key, 1);
    site_.must("DELETE /bucket/log/deleted");
    site_.pass(4 * S3Site::kDayS);
    put("log/renewed", 1);
    set_rule(
        "<Prefix>log/</Prefix><Expiration><Days>3</Days><ExpiredObjectAllVersions>true</ExpiredObjectAllVersions></"
        "Expiration>");
    site_.pass(2 * S3Site::kDayS);
    EXPECT_EQ(listed(), "log/deleted log/deleted1 log/renewed1 log/renewed1 other1");
}

TEST_F(SimDialect, uploads_without_a_rule_are_aborted_after_a_day) {
    site_.must("PUT /plain");
    site_.must("PUT /?sandstore-dialect", "<Dialect>aws</Dialect>");
    site_.must("PUT /aws");
    set_rule(
        "<Prefix>slow</Prefix><AbortIncompleteMultipartUpload><DaysAfterInitiation>9</DaysAfterInitiation></"
        "AbortIncompleteMultipartUpload>");
    for (const char* path : {"bucket/slow", "bucket/a", "plain/a", "aws/a"})
        site_.must(str_cat("POST /", path, "?uploads"));
    site_.pass(S3Site::kDayS - 2);
    EXPECT_EQ(listed("/plain?uploads"), "a");
    site_.pass(3 * S3Site::kDayS);
    EXPECT_EQ(listed("/plain?uploads"), "");
    EXPECT_EQ(listed("/bucket?uploads"), "slow");
    EXPECT_EQ(listed("/aws?uploads"), "a");
}

TEST_F(SimDialect, a_forced_delete_spares_neighbours_and_never_revives_a_version) {
    put("dir/a", 135);
    for (const char* key : {"di", "dir", "dir-x", "dir/sub/b", "dirt"}) put(key, 1);
    Task<Reply> removal = site_.send("root", "DELETE /bucket/dir x-minio-force-delete:true");
    std::vector<Task<Reply>> reads;
    while (!removal.is_done()) {
        reads.push_back(site_.send("root", "GET /bucket/dir/a"));
        site_.worlds().finish(site_.worlds().sleep(2000));
    }
    EXPECT_EQ(removal.take().code, 204);
    for (Task<Reply>& read : reads) {
        const Reply reply = site_.worlds().finish(std::move(read));
        EXPECT_TRUE(reply.code == 404 || reply.body.size() == 135) << reply.body;
    }
    EXPECT_EQ(listed(), "di1 dir-x1 dirt1");
}

TEST(SimDialectStart, the_first_buckets_of_a_starting_server_all_follow_minio) {
    for (uint64_t seed = 1; seed <= 3; ++seed) {
        S3Site site(seed, true);
        std::map<std::string, Task<Reply>> creations;
        for (const std::string path : {"/one", "/two", "/three", "/four"}) {
            site.worlds().finish(site.worlds().sleep(300'000));
            creations.emplace(path, site.send("root", "PUT " + path));
        }
        for (auto& [path, creation] : creations) {
            EXPECT_EQ(site.worlds().finish(std::move(creation)).code, 200);
            EXPECT_EQ(site.must(str_cat("GET ", path, "?sandstore-dialect")).xml("Dialect").text, "minio");
        }
    }
}

}  // namespace
}  // namespace sandstore::s3
