// Operations on many files request their pages together.
#include "runtime/random.h"
#include "runtime/text.h"
#include "tests/kit/cold_attempts.h"
#include "tests/unit/fs/fs_fixture.h"

namespace sandstore {
namespace {

class ColdNamespace : public NamespaceTest {
 protected:
    static constexpr size_t kFiles = 2000;

    // The order of the names is not that of the inodes.
    void SetUp() override {
        level_ = kDirectoryBucketsLevel;
        ASSERT_EQ(mkdir("/d"), pb::STATUS_OK);
        for (uint64_t file = 0; file < kFiles; ++file) {
            pb::CommitExtents request =
                commit(str_cat("/d/", mix64(file)), 0, {inline_extent(0, std::string(500, 'x'))});
            request.set_create(true);
            ASSERT_TRUE(files_.commit_extents(request, next_moment(), fresh_result()).ok());
            pb::SetExtendedAttribute attribute;
            *attribute.mutable_at() = request.at();
            attribute.set_name("user.tag");
            attribute.set_value("value");
            ASSERT_TRUE(files_.set_extended_attribute(attribute, next_moment()).ok());
        }
    }
};

TEST_F(ColdNamespace, deleting_a_tree_takes_few_attempts) {
    pb::RemoveTree request;
    *request.mutable_at() = at("/d");
    ASSERT_TRUE(files_.remove_tree(request, next_moment()).ok());
    const size_t attempts = cold_attempts(std::move(files_), [](Namespace& files) {
        files.take_removed_apart(2 * kFiles);
        files.reclaim(2 * kFiles);
        EXPECT_TRUE(files.inline_contents().empty());
    });
    EXPECT_LT(attempts, 80U);
}

TEST_F(ColdNamespace, listing_files_with_attributes_takes_few_attempts) {
    pb::ListDirectory query;
    *query.mutable_at() = at("/d");
    const size_t attempts = cold_attempts(std::move(files_), [&query](const Namespace& files) {
        pb::QueryResult result;
        EXPECT_TRUE(files.list_directory(query, &result).ok());
    });
    EXPECT_LT(attempts, 50U);
}

TEST_F(ColdNamespace, a_snapshot_takes_few_attempts) {
    pb::SnapshotDirectory request;
    *request.mutable_at() = at("/d");
    request.set_name("one");
    const size_t attempts = cold_attempts(std::move(files_), [&](Namespace& files) {
        EXPECT_TRUE(files.snapshot_directory(request, next_moment(), fresh_result()).ok());
        while (files.is_copying()) files.go_on_copying();
    });
    EXPECT_LT(attempts, 80U);
}

}  // namespace
}  // namespace sandstore
