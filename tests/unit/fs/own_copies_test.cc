// Files and directories for which somebody said how many copies there shall be: who goes by which number, what becomes
// of it, and snapshots.
#include <functional>

#include "actors/fs/extent_digest.h"
#include "actors/fs/file_state_format.h"
#include "actors/root/file_state_restorer.h"
#include "actors/root/file_state_writer.h"
#include "replica.h"

namespace sandstore {
namespace {

class OwnCopiesTest : public testing::Test {
 protected:
    void SetUp() override {
        state_.configure(test_settings());
        session_ = apply([](pb::Mutation& m) { m.mutable_open_session(); }).session_id();
        for (const char* path : {"/a", "/a/b", "/c"}) {
            apply([&](pb::Mutation& m) { *m.mutable_make_directory()->mutable_at() = at(path); });
        }
    }

    pb::MutationResult apply(const std::function<void(pb::Mutation&)>& fill) {
        pb::Command command;
        command.set_time_us(kStartUs);
        pb::Mutation& mutation = *command.mutable_mutation();
        fill(mutation);
        mutation.set_session_id(session_);
        if (session_ != 0) mutation.set_sequence(++sequence_);
        pb::MutationResult result;
        EXPECT_TRUE(result.ParseFromString(state_.apply(state_.applied_index() + 1, command.SerializeAsString())));
        state_.files().check_invariants();
        return result;
    }
    pb::StatusCode set_copies(std::string_view path, uint32_t copies) {
        const pb::MutationResult result = apply([&](pb::Mutation& m) {
            *m.mutable_set_attributes()->mutable_at() = at(path);
            m.mutable_set_attributes()->set_copies(copies);
        });
        EXPECT_EQ(result.attributes().copies(), result.status().code() == pb::STATUS_OK ? copies : 0);
        return result.status().code();
    }
    // A file of one chunk that was placed with so many copies.
    uint64_t put(std::string_view path, uint64_t chunk, uint32_t copies = 0) {
        const pb::MutationResult result = apply([&](pb::Mutation& m) {
            *m.mutable_commit_extents() = commit(path, 0, {extent(0, 100, chunk)});
            m.mutable_commit_extents()->set_create(true);
            m.mutable_commit_extents()->mutable_extents(0)->mutable_chunk()->set_copies(copies);
        });
        EXPECT_EQ(result.status().code(), pb::STATUS_OK) << result.status().message();
        return result.attributes().inode();
    }
    uint32_t copies_at(std::string_view path, uint64_t inode = 0) const {
        pb::Query query;
        *query.mutable_copies_at()->mutable_at() = at(path, inode);
        pb::QueryResult result;
        state_.answer(query, &result);
        EXPECT_EQ(result.status().code(), pb::STATUS_OK);
        return result.copies();
    }
    // What the Mover is told of the chunk.
    uint32_t copies_of_chunk(uint64_t number) const {
        pb::Query query;
        query.mutable_chunks_of_node()->set_every_node(true);
        pb::QueryResult result;
        state_.answer(query, &result);
        for (const pb::ChunkPlace& place : result.chunks()) {
            if (place.id().number() == number) return place.copies();
        }
        ADD_FAILURE() << "no chunk " << number;
        return 0;
    }
    pb::StatusCode relabel(uint64_t inode, pb::Extent old, uint32_t copies) {
        return apply([&](pb::Mutation& m) {
                   m.mutable_replace_extents()->mutable_at()->set_inode(inode);
                   m.mutable_replace_extents()->set_digest(digest_of(old));
                   old.mutable_chunk()->set_copies(copies);
                   *m.mutable_replace_extents()->mutable_extent() = old;
               })
            .status()
            .code();
    }
    uint64_t begin_upload(std::string_view target, uint64_t* lease) {
        const pb::MutationResult result = apply([&](pb::Mutation& m) {
            m.mutable_lease_file()->set_upload(true);
            *m.mutable_lease_file()->mutable_at() = at(target);
        });
        *lease = result.lease_id();
        return result.attributes().inode();
    }

    FileState state_;
    uint64_t session_ = 0;
    uint64_t sequence_ = 0;
};

TEST_F(OwnCopiesTest, the_nearest_number_on_the_way_up_counts_for_files_there_or_not) {
    EXPECT_FALSE(state_.has_own_copies());
    EXPECT_EQ(copies_at("/a/b/new"), 0u);
    EXPECT_EQ(set_copies("/a", 2), pb::STATUS_OK);
    EXPECT_TRUE(state_.has_own_copies());
    EXPECT_EQ(copies_at("/a/b/new"), 2u);
    EXPECT_EQ(copies_at("/a/b"), 2u);
    EXPECT_EQ(copies_at("/c/new"), 0u);
    put("/a/b/f", 1);
    EXPECT_EQ(set_copies("/a/b/f", 5), pb::STATUS_OK);
    EXPECT_EQ(copies_at("/a/b/f"), 5u);
    EXPECT_EQ(copies_at("/a/b/g"), 2u);
    EXPECT_EQ(set_copies("/", 4), pb::STATUS_OK);
    EXPECT_EQ(copies_at("/c/new"), 4u);
    EXPECT_EQ(copies_at("/nowhere/new"), 4u) << "a put into a directory bucket creates the parents";
    for (const char* path : {"/", "/a", "/a/b/f"}) EXPECT_EQ(set_copies(path, 0), pb::STATUS_OK);
    EXPECT_FALSE(state_.has_own_copies());
}

TEST_F(OwnCopiesTest, numbers_beyond_five_are_refused) {
    EXPECT_EQ(set_copies("/a", 6), pb::STATUS_EINVAL);
    EXPECT_EQ(copies_at("/a/f"), 0u);
    const pb::MutationResult result = apply([&](pb::Mutation& m) {
        *m.mutable_commit_extents() = commit("/a/f", 0, {extent(0, 100, 1)});
        m.mutable_commit_extents()->mutable_extents(0)->mutable_chunk()->set_copies(6);
    });
    EXPECT_EQ(result.status().code(), pb::STATUS_EINVAL);
}

TEST_F(OwnCopiesTest, a_number_goes_with_its_file) {
    put("/a/f", 1);
    set_copies("/a/f", 5);
    set_copies("/a/b", 1);
    apply([](pb::Mutation& m) { *m.mutable_remove_file()->mutable_at() = at("/a/f"); });
    apply([](pb::Mutation& m) { *m.mutable_remove_directory()->mutable_at() = at("/a/b"); });
    EXPECT_FALSE(state_.has_own_copies());
}

TEST_F(OwnCopiesTest, a_chunk_remembers_its_number_and_what_is_written_later_by_inode_goes_on_with_it) {
    set_copies("/a", 2);
    const uint64_t inode = put("/a/f", 1, 2);
    put("/c/f", 2);
    EXPECT_EQ(copies_of_chunk(1), 2u);
    EXPECT_EQ(copies_of_chunk(2), 0u);
    EXPECT_EQ(copies_at("", inode), 2u) << "its directory is not known";
    set_copies("/a", 0);
    EXPECT_EQ(copies_of_chunk(1), 2u) << "what is written stays until somebody says otherwise";
}

TEST_F(OwnCopiesTest, a_chunk_in_use_gets_another_number_when_its_extent_is_replaced_by_itself) {
    const uint64_t inode = put("/a/f", 1);
    const pb::Extent old = extent(0, 100, 1);
    EXPECT_EQ(relabel(inode, old, 4), pb::STATUS_OK);
    EXPECT_EQ(copies_of_chunk(1), 4u);
    EXPECT_EQ(relabel(inode, old, 0), pb::STATUS_OK);
    EXPECT_EQ(copies_of_chunk(1), 0u);
    EXPECT_FALSE(state_.files().format_version() == kStateFormatVersionOfLevel3);
    put("/a/f", 2);  // Over it.
    EXPECT_EQ(relabel(inode, old, 4), pb::STATUS_ESTALE) << "never what somebody wrote meanwhile";
}

TEST_F(OwnCopiesTest, an_upload_goes_by_the_place_that_it_is_for_and_then_by_its_directory) {
    set_copies("/a", 2);
    uint64_t lease = 0;
    const uint64_t inode = begin_upload("/a/long", &lease);
    EXPECT_EQ(copies_at("", inode), 2u);
    const auto publish = [&](std::string_view path) {
        return apply([&](pb::Mutation& m) {
            m.mutable_publish_file()->set_lease_id(lease);
            *m.mutable_publish_file()->mutable_at() = at(path);
        });
    };
    EXPECT_EQ(publish("/a/long").attributes().copies(), 0u) << "the directory's may change later";
    EXPECT_EQ(copies_at("/a/long"), 2u);
    set_copies("/a/long", 5);
    EXPECT_EQ(copies_at("", begin_upload("/a/long", &lease)), 5u);
    EXPECT_EQ(publish("/a/long").attributes().copies(), 5u) << "as when the old file had been written anew";
}

TEST_F(OwnCopiesTest, snapshots_hold_the_numbers_and_are_of_the_old_version_without_any) {
    put("/a/f", 1);
    EXPECT_EQ(state_.files().format_version(), kStateFormatVersion);
    set_copies("/a", 2);
    EXPECT_EQ(state_.files().format_version(), kStateFormatVersionOfLevel3);
    put("/a/g", 2, 2);
    put("/a/h", 3, 5);
    FileStateWriter writer(state_);
    FileStateRestorer restorer(test_settings());
    while (!writer.done()) ASSERT_TRUE(restorer.read(writer.next_piece())) << restorer.problem();
    ASSERT_TRUE(restorer.finish(state_.applied_index())) << restorer.problem();
    EXPECT_EQ(restorer.state().hash(), state_.hash());
    std::swap(state_, restorer.state());
    EXPECT_EQ(copies_at("/a/new"), 2u);
    EXPECT_EQ(copies_of_chunk(1), 0u);
    EXPECT_EQ(copies_of_chunk(3), 5u);
    set_copies("/a", 0);
    EXPECT_EQ(state_.files().format_version(), kStateFormatVersionOfLevel3) << "chunks have some";
}

}  // namespace
}  // namespace sandstore
