// Directory buckets, where a running cluster cannot show it: a clock that steps back, bounded listings, stored bytes.
#include <set>

#include "actors/directory_bucket/object_reads.h"
#include "actors/objects/object_keys.h"
#include "actors/root/validate.h"
#include "runtime/hex.h"
#include "runtime/text.h"
#include "tests/unit/fs/fs_fixture.h"

namespace sandstore {
namespace {

class DirectoryBucketTest : public NamespaceTest {
 protected:
    void SetUp() override {
        level_ = kDirectoryBucketsLevel;
        mkdir("/lake");
        create("/lake/file");
        apply(commit("/lake/file", 0, {inline_extent(0, "abc")}));
    }

    pb::ObjectsRead ask(const pb::ReadObjects& question) {
        pb::ReadFileObjects query;
        query.mutable_directory()->set_inode(stat("/lake").inode());
        query.mutable_directory()->set_birth_time_us(stat("/lake").birth_time_us());
        *query.mutable_read() = question;
        pb::ObjectsRead found;
        EXPECT_TRUE(read_file_objects(files_, query, &found).ok());
        return found;
    }

    pb::ObjectVersion object() {
        pb::ReadObjects question;
        question.set_key("file");
        return ask(question).object();
    }

    pb::StatusCode restore(const std::string& name, std::string_view hex) {
        pb::SetExtendedAttribute request;
        *request.mutable_at() = at("/lake/file");
        request.set_name(name);
        request.set_value(from_hex(hex).value());
        return done(files_.set_extended_attribute(request, next_moment()));
    }
};

TEST_F(DirectoryBucketTest, every_write_changes_the_etag_although_the_clock_is_behind) {
    set_clock_back(60'000'000);
    std::set<std::string> etags = {etag_of(object())};
    const auto expect_new_etag = [&](pb::StatusCode code) {
        EXPECT_EQ(code, pb::STATUS_OK);
        EXPECT_TRUE(etags.insert(etag_of(object())).second);
    };
    expect_new_etag(apply(commit("/lake/file", 0, {inline_extent(1, "x")})));
    expect_new_etag(truncate("/lake/file", 2));
    expect_new_etag(truncate("/lake/file", 3));
    pb::ChangeRange hole;
    *hole.mutable_at() = at("/lake/file");
    hole.set_length(1);
    hole.set_change(pb::RANGE_PUNCH);
    expect_new_etag(done(files_.change_range(hole, next_moment(), fresh_result())));
}

TEST_F(DirectoryBucketTest, earlier_feature_levels_are_unaffected) {
    level_ = kDirectoryBucketsLevel - 1;
    set_clock_back(60'000'000);
    const uint64_t before_us = stat("/lake/file").change_time_us();
    truncate("/lake/file", 2);
    EXPECT_EQ(stat("/lake/file").change_time_us(), before_us);
    EXPECT_EQ(restore("sandstore.s3.sums", "2802"), pb::STATUS_EOPNOTSUPP);
    pb::Mutation mutation;
    mutation.mutable_commit_extents()->mutable_object();
    EXPECT_EQ(level_needed(mutation), kDirectoryBucketsLevel);
}

// These bytes are the fixture of the format. They must stay readable.
TEST_F(DirectoryBucketTest, reads_the_attributes_of_level_13_and_ignores_invalid_ones) {
    const std::string md5 = "900150983cd24fb0d6963f7d28e17f72";
    restore("sandstore.s3.sums", "28033210" + md5);
    restore("sandstore.s3.settings", "72060a0161120162980101");
    EXPECT_EQ(etag_of(object()), md5);
    EXPECT_EQ(object().tags_size(), 1);
    EXPECT_EQ(object().acl(), pb::ACL_PUBLIC_READ);
    for (const std::string& invalid : {"28043210" + md5, "28033210" + md5 + "380162021009", std::string("ff")}) {
        restore("sandstore.s3.sums", invalid);
        EXPECT_FALSE(etag_of(object()).starts_with(md5)) << invalid;
    }
}

TEST_F(DirectoryBucketTest, a_listing_passes_names_that_are_no_keys_in_bounded_steps) {
    mkdir("/lake/a");
    create("/lake/a/b");
    for (int i = 0; i < 10'000; ++i) {
        pb::CreateFile request;
        *request.mutable_at() = at(str_cat("/lake/a-", i, "\xff"));
        ASSERT_TRUE(files_.create_file(request, next_moment(), fresh_result()).ok());
    }
    pb::ReadObjects question;
    question.mutable_list()->set_limit(10);
    std::vector<std::string> keys;
    int pages = 0;
    do {
        const pb::ObjectsRead page = ask(question);
        for (const pb::ObjectEntry& entry : page.entries()) keys.push_back(entry.key());
        question.set_key(page.next());
    } while (++pages < 10 && !question.key().empty());
    EXPECT_EQ(pages, 3);
    EXPECT_EQ(keys, (std::vector<std::string>{"a/b", "file"}));
}

}  // namespace
}  // namespace sandstore
