// Content that stands in the namespace itself: it behaves like content in chunks, and takes no room once nobody needs
// it.
#include "actors/fs/limits.h"
#include "actors/root/validate.h"
#include "fs_fixture.h"

namespace sandstore {
namespace {

class InlineContentTest : public NamespaceTest {
 protected:
    InlineContentTest() { EXPECT_EQ(create("/f"), pb::STATUS_OK); }

    pb::StatusCode write(uint64_t offset, std::string bytes, std::string_view path = "/f") {
        return apply(commit(path, offset, {inline_extent(0, std::move(bytes))}));
    }
    // As a reader sees it; what is in a chunk as '#', holes as '.'.
    std::string content(std::string_view path = "/f", uint64_t offset = 0, uint64_t length = 1000) const {
        const pb::QueryResult result = read(path, offset, length);
        std::string bytes(std::min(length, result.attributes().size() - offset), '.');
        for (const pb::Extent& extent : result.extents()) {
            const std::string data = extent.data().empty() ? std::string(extent.length(), '#') : extent.data();
            EXPECT_EQ(data.size(), extent.length());
            bytes.replace(extent.offset() - offset, data.size(), data);
        }
        return bytes;
    }
    uint64_t inline_bytes() const { return files_.inline_contents().bytes(); }
    void reclaim() {
        files_.reclaim(1000);
        files_.check_invariants();
    }
    static pb::StatusCode judged(const pb::Extent& extent) {
        pb::Mutation mutation;
        *mutation.mutable_commit_extents() = commit("/f", 0, {extent});
        return check_operation(mutation).code;
    }
};

TEST_F(InlineContentTest, is_read_with_the_extents) {
    ASSERT_EQ(write(3, "hello"), pb::STATUS_OK);
    EXPECT_EQ(content(), "...hello");
    EXPECT_EQ(content("/f", 4, 3), "ell");
    EXPECT_EQ(stat("/f").stored_bytes(), 5u);
    EXPECT_EQ(files_.chunk_count(), 0u);
}

TEST_F(InlineContentTest, is_written_over_in_part_by_more_of_it_and_by_chunks) {
    ASSERT_EQ(write(0, "0123456789"), pb::STATUS_OK);
    ASSERT_EQ(write(2, "ab"), pb::STATUS_OK);
    ASSERT_EQ(apply(commit("/f", 6, {extent(0, 2, 1)})), pb::STATUS_OK);
    EXPECT_EQ(content(), "01ab45##89");
    EXPECT_EQ(inline_bytes(), 12u) << "what is left of the first write stands there whole";
    ASSERT_EQ(truncate("/f", 3), pb::STATUS_OK);
    EXPECT_EQ(content(), "01a");
}

TEST_F(InlineContentTest, goes_with_the_last_extent_that_needs_it) {
    ASSERT_EQ(write(0, "0123456789"), pb::STATUS_OK);
    ASSERT_EQ(write(0, "abcdefgh"), pb::STATUS_OK);
    EXPECT_EQ(inline_bytes(), 18u);
    ASSERT_EQ(write(8, "ij"), pb::STATUS_OK);
    EXPECT_EQ(inline_bytes(), 10u);
    ASSERT_EQ(remove("/f"), pb::STATUS_OK);
    reclaim();
    EXPECT_EQ(inline_bytes(), 0u);
    EXPECT_TRUE(files_.inline_contents().empty());
}

TEST_F(InlineContentTest, stays_readable_under_a_lease_though_the_file_is_replaced) {
    ASSERT_EQ(write(0, "old"), pb::STATUS_OK);
    pb::LeaseFile lease;
    *lease.mutable_at() = at("/f");
    Occasion when = next_moment();
    when.index = 7;
    ASSERT_EQ(done(files_.lease_file(lease, when, fresh_result())), pb::STATUS_OK);
    const pb::MutationResult leased = result_;
    pb::CommitExtents replacement = commit("/f", 0, {inline_extent(0, "new")});
    replacement.set_truncate(true);
    ASSERT_EQ(apply(replacement), pb::STATUS_OK);
    pb::ReadExtents query;
    query.mutable_at()->set_inode(leased.attributes().inode());
    query.set_content(leased.content());
    query.set_length(100);
    pb::QueryResult result;
    ASSERT_TRUE(files_.read_extents(query, &result).ok());
    ASSERT_EQ(result.extents_size(), 1);
    EXPECT_EQ(result.extents(0).data(), "old");
    EXPECT_EQ(content(), "new");
}

TEST_F(InlineContentTest, is_refused_when_there_is_too_much_of_it_and_nothing_changes) {
    const std::string much(kInlineExtentBytesMax, 'x');
    const Occasion when = next_moment();
    uint64_t offset = 0;
    for (; inline_bytes() + much.size() <= kInlineBytesMax; offset += much.size()) {
        ASSERT_TRUE(files_.commit_extents(commit("/f", offset, {inline_extent(0, much)}), when, &result_).ok());
    }
    EXPECT_EQ(write(0, "x", "/f"), pb::STATUS_ESTALE);
    EXPECT_EQ(stat("/f").size(), offset);
    ASSERT_EQ(apply(commit("/f", 0, {extent(0, much.size(), 1)})), pb::STATUS_OK) << "chunks always have a place";
    EXPECT_EQ(write(0, "x"), pb::STATUS_OK) << "what a chunk replaced has made room";
}

TEST_F(InlineContentTest, an_answer_holds_a_bounded_part_of_it) {
    const std::string piece(kInlineExtentBytesMax, 'x');
    for (uint64_t i = 0; i < 2 * kInlineBytesPerAnswerMax / piece.size(); ++i) {
        ASSERT_EQ(write(i * piece.size(), piece), pb::STATUS_OK);
    }
    const pb::QueryResult first = read("/f", 0, UINT64_MAX);
    EXPECT_TRUE(first.more());
    EXPECT_EQ(first.extents_size() * piece.size(), kInlineBytesPerAnswerMax);
}

TEST_F(InlineContentTest, comes_with_its_bytes_or_with_a_chunk_but_not_with_both) {
    EXPECT_EQ(judged(inline_extent(0, "abc")), pb::STATUS_OK);
    pb::Extent longer = inline_extent(0, "abc");
    longer.set_length(4);
    EXPECT_EQ(judged(longer), pb::STATUS_EINVAL);
    pb::Extent both = extent(0, 3, 1);
    both.set_data("abc");
    EXPECT_EQ(judged(both), pb::STATUS_EINVAL);
    EXPECT_EQ(judged(inline_extent(0, std::string(kInlineExtentBytesMax + 1, 'x'))), pb::STATUS_EINVAL);
    pb::Extent chunk_of_term_0 = extent(0, 3, 1);
    chunk_of_term_0.mutable_chunk()->mutable_id()->set_term(0);
    EXPECT_EQ(judged(chunk_of_term_0), pb::STATUS_EINVAL) << "nobody can name content that is there already";
}

TEST(InlineContentLevel, may_stand_in_logs_of_level_3) {
    pb::Mutation mutation;
    *mutation.mutable_commit_extents() = commit("/f", 0, {extent(0, 3, 1)});
    EXPECT_EQ(level_needed(mutation), 1u);
    *mutation.mutable_commit_extents() = commit("/f", 0, {inline_extent(0, "abc")});
    EXPECT_EQ(level_needed(mutation), 3u);
}

}  // namespace
}  // namespace sandstore
