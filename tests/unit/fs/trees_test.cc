// Directories as a whole: removed, copied and kept as snapshots, at once for whoever looks.
#include <functional>
#include <set>

#include "actors/fs/file_state_format.h"
#include "actors/fs/limits.h"
#include "actors/root/file_state_restorer.h"
#include "actors/root/file_state_writer.h"
#include "replica.h"

namespace sandstore {
namespace {

class Trees : public testing::Test {
 protected:
    void SetUp() override {
        state_.configure(test_settings());
        session_ = apply([](pb::Mutation& m) { m.mutable_open_session(); }).session_id();
    }

    pb::MutationResult begin(const std::function<void(pb::Mutation&)>& fill) {
        pb::Command command;
        command.set_time_us(now_us_ += 1000);
        command.set_level(5);
        pb::Mutation& mutation = *command.mutable_mutation();
        fill(mutation);
        mutation.set_session_id(session_);
        if (session_ != 0) mutation.set_sequence(++sequence_);
        pb::MutationResult result;
        EXPECT_TRUE(result.ParseFromString(state_.apply(state_.applied_index() + 1, command.SerializeAsString())));
        return result;
    }
    pb::MutationResult apply(const std::function<void(pb::Mutation&)>& fill) {
        const pb::MutationResult result = begin(fill);
        while (state_.is_unfinished()) state_.go_on();
        state_.files().check_invariants();
        return result;
    }
    pb::StatusCode code(const std::function<void(pb::Mutation&)>& fill) { return apply(fill).status().code(); }
    // Time passes, and what is left to be done is done.
    void keep_house(uint64_t after_us = 1000) {
        do {
            pb::Command command;
            command.set_time_us(now_us_ += std::exchange(after_us, 1000));
            command.set_housekeeping(true);
            state_.apply(state_.applied_index() + 1, command.SerializeAsString());
            state_.files().check_invariants();
        } while (state_.work_due_us() == 1);
    }

    pb::StatusCode mkdir(std::string_view path) {
        return code([&](pb::Mutation& m) {
            *m.mutable_make_directory()->mutable_at() = at(path);
            m.mutable_make_directory()->set_parents(true);
            m.mutable_make_directory()->set_mode(0755);
        });
    }
    pb::StatusCode put(std::string_view path, std::initializer_list<pb::Extent> extents) {
        return code([&](pb::Mutation& m) {
            *m.mutable_commit_extents() = commit(path, 0, extents);
            m.mutable_commit_extents()->set_create(true);
        });
    }
    pb::StatusCode put(std::string_view path, uint64_t chunk) { return put(path, {extent(0, 100, chunk)}); }
    pb::StatusCode write(std::string_view path, std::string text) { return put(path, {inline_extent(0, text)}); }
    pb::StatusCode link(std::string_view from, std::string_view to) {
        return code([&](pb::Mutation& m) {
            *m.mutable_link_file()->mutable_from() = at(from);
            *m.mutable_link_file()->mutable_to() = at(to);
        });
    }
    pb::StatusCode rename(std::string_view from, std::string_view to) {
        return code([&](pb::Mutation& m) {
            *m.mutable_rename()->mutable_from() = at(from);
            *m.mutable_rename()->mutable_to() = at(to);
        });
    }
    pb::StatusCode remove(std::string_view path, uint64_t keep_us = 0) {
        return code([&](pb::Mutation& m) {
            *m.mutable_remove_file()->mutable_at() = at(path);
            m.mutable_remove_file()->set_keep_us(keep_us);
        });
    }
    pb::StatusCode rmdir(std::string_view path, uint64_t keep_us = 0) {
        return code([&](pb::Mutation& m) {
            *m.mutable_remove_directory()->mutable_at() = at(path);
            m.mutable_remove_directory()->set_keep_us(keep_us);
        });
    }
    pb::StatusCode remove_tree(std::string_view path, uint64_t keep_us = 0) {
        return code([&](pb::Mutation& m) {
            *m.mutable_remove_tree()->mutable_at() = at(path);
            m.mutable_remove_tree()->set_keep_us(keep_us);
        });
    }
    static void fill_copy(std::string_view from, std::string_view to, pb::Mutation& m) {
        *m.mutable_copy_tree()->mutable_from() = at(from);
        *m.mutable_copy_tree()->mutable_to() = at(to);
    }
    pb::StatusCode copy(std::string_view from, std::string_view to) {
        return code([&](pb::Mutation& m) { fill_copy(from, to, m); });
    }
    pb::StatusCode snapshot(std::string_view path, std::string_view name) {
        return code([&](pb::Mutation& m) {
            *m.mutable_snapshot_directory()->mutable_at() = at(path);
            m.mutable_snapshot_directory()->set_name(std::string(name));
        });
    }
    pb::StatusCode set_attribute(std::string_view path, std::string_view name, std::string_view value) {
        return code([&](pb::Mutation& m) {
            *m.mutable_set_extended_attribute()->mutable_at() = at(path);
            m.mutable_set_extended_attribute()->set_name(std::string(name));
            m.mutable_set_extended_attribute()->set_value(std::string(value));
        });
    }

    pb::QueryResult ask(const std::function<void(pb::Query&)>& fill) const {
        pb::Query query;
        fill(query);
        pb::QueryResult result;
        state_.answer(query, &result);
        return result;
    }
    pb::Attributes stat(std::string_view path) const {
        return ask([&](pb::Query& q) { *q.mutable_stat()->mutable_at() = at(path); }).attributes();
    }
    bool exists(std::string_view path) const { return stat(path).inode() != 0; }
    std::vector<std::string> names(std::string_view path, uint64_t inode = 0) const {
        const pb::QueryResult result =
            ask([&](pb::Query& q) { *q.mutable_list_directory()->mutable_at() = at(path, inode); });
        std::vector<std::string> names;
        for (const pb::DirectoryEntry& entry : result.entries()) names.push_back(entry.name());
        return names;
    }
    std::string text_of(std::string_view path) const {
        const pb::QueryResult result = ask([&](pb::Query& q) {
            *q.mutable_read_extents()->mutable_at() = at(path);
            q.mutable_read_extents()->set_length(1000);
        });
        std::string text;
        for (const pb::Extent& extent : result.extents()) text += extent.data();
        return text;
    }
    TreeAmount below(std::string_view path) const {
        const pb::QueryResult result =
            ask([&](pb::Query& q) { *q.mutable_stat_file_system()->mutable_at() = at(path); });
        return {result.quotas(0).bytes(), result.quotas(0).inodes()};
    }
    bool uses_chunk(uint64_t number) const {
        const ChunkTable::Chunk* chunk = state_.files().chunks().find({1, number});
        return chunk != nullptr && chunk->references > 0;
    }
    // As another replica gets it.
    void restore() {
        FileStateWriter writer(state_);
        FileStateRestorer restorer(test_settings());
        while (!writer.done()) ASSERT_TRUE(restorer.read(writer.next_piece())) << restorer.problem();
        ASSERT_TRUE(restorer.finish(state_.applied_index())) << restorer.problem();
        EXPECT_EQ(restorer.state().hash(), state_.hash());
        state_ = std::move(restorer.state());
        state_.files().check_invariants();
    }

    FileState state_;
    uint64_t session_ = 0;
    uint64_t sequence_ = 0;
    uint64_t now_us_ = kStartUs;
};

using Names = std::vector<std::string>;

// --- Removing --------------------------------------------------------------------------------------------------------

TEST_F(Trees, who_makes_or_removes_a_name_is_told_of_its_directory) {
    mkdir("/a/b");
    const auto told = [&](const std::function<void(pb::Mutation&)>& fill) {
        const pb::Attributes directory = apply(fill).directory();
        EXPECT_EQ(directory.SerializeAsString(), stat("/a").SerializeAsString());
        return directory.size();
    };
    EXPECT_EQ(told([](pb::Mutation& m) { *m.mutable_create_file()->mutable_at() = at("/a/f"); }), 2u);
    EXPECT_EQ(told([](pb::Mutation& m) { *m.mutable_make_directory()->mutable_at() = at("/a/d"); }), 3u);
    EXPECT_EQ(told([](pb::Mutation& m) {
                  *m.mutable_link_file()->mutable_from() = at("/a/f");
                  *m.mutable_link_file()->mutable_to() = at("/a/g");
              }),
              4u);
    EXPECT_EQ(told([](pb::Mutation& m) { *m.mutable_remove_file()->mutable_at() = at("/a/f"); }), 3u);
    EXPECT_EQ(told([](pb::Mutation& m) { *m.mutable_remove_directory()->mutable_at() = at("/a/d"); }), 2u);
}

TEST_F(Trees, a_removed_tree_is_out_of_sight_at_once_and_taken_apart_later) {
    mkdir("/a/b/c");
    put("/a/b/c/f", 1);
    put("/a/g", 2);
    link("/a/g", "/other-name");
    const size_t inodes = state_.files().inode_count();
    EXPECT_EQ(remove_tree("/a"), pb::STATUS_OK);
    EXPECT_EQ(names("/"), Names{"other-name"});
    EXPECT_FALSE(exists("/a/b"));
    EXPECT_EQ(below("/").names, 1u) << "what is removed counts nowhere";
    EXPECT_GE(state_.files().inode_count(), inodes);
    keep_house();
    EXPECT_EQ(state_.files().inode_count(), 2u) << "the root, and the file that has a name elsewhere";
    EXPECT_FALSE(uses_chunk(1));
    EXPECT_TRUE(uses_chunk(2));
    EXPECT_EQ(state_.work_due_us() == 1, false);
}

TEST_F(Trees, a_removed_directory_is_empty_for_who_still_knows_it) {
    mkdir("/a/b");
    write("/a/b/f", "text");
    const uint64_t inode = stat("/a/b").inode();
    remove_tree("/a");
    EXPECT_EQ(names("", inode), Names());
    const pb::StatusCode made =
        code([&](pb::Mutation& m) { *m.mutable_create_file()->mutable_at() = at("new", inode); });
    EXPECT_EQ(made, pb::STATUS_ENOENT) << "it would be lost";
    EXPECT_EQ(code([&](pb::Mutation& m) {
                  *m.mutable_rename()->mutable_from() = at("f", inode);
                  *m.mutable_rename()->mutable_to() = at("/f");
              }),
              pb::STATUS_ENOENT);
}

TEST_F(Trees, removing_many_names_takes_many_short_steps) {
    mkdir("/a");
    for (int i = 0; i < 5000; ++i) {
        begin([&](pb::Mutation& m) { *m.mutable_create_file()->mutable_at() = at("/a/" + std::to_string(i)); });
    }
    remove_tree("/a");
    const uint64_t entries_before = state_.applied_index();
    while (state_.work_due_us() == 1) {
        const uint64_t work = state_.work();
        pb::Command command;
        command.set_time_us(now_us_ += 1000);
        command.set_housekeeping(true);
        state_.apply(state_.applied_index() + 1, command.SerializeAsString());
        EXPECT_LE(state_.work() - work, 3 * kNamesRemovedPerHousekeeping);
    }
    EXPECT_EQ(state_.applied_index() - entries_before, 3u);
    EXPECT_EQ(state_.files().inode_count(), 1u);
}

TEST_F(Trees, what_is_no_tree_is_removed_as_well_and_the_root_is_not) {
    write("/f", "text");
    mkdir("/empty");
    EXPECT_EQ(remove_tree("/f"), pb::STATUS_OK);
    EXPECT_EQ(remove_tree("/empty/"), pb::STATUS_OK);
    EXPECT_EQ(names("/"), Names());
    EXPECT_EQ(remove_tree("/f"), pb::STATUS_ENOENT);
    EXPECT_EQ(remove_tree("/"), pb::STATUS_EBUSY);
    EXPECT_EQ(state_.files().inode_count(), 1u);
}

// --- Copying ---------------------------------------------------------------------------------------------------------

TEST_F(Trees, a_copy_shares_bytes_and_nothing_else) {
    mkdir("/a/b");
    write("/a/b/f", "first");
    put("/a/big", 1);
    EXPECT_EQ(copy("/a", "/copy"), pb::STATUS_OK);
    EXPECT_EQ(copy("/a/big", "/big"), pb::STATUS_OK);
    EXPECT_EQ(names("/copy"), (Names{"b", "big"}));
    EXPECT_NE(stat("/copy/b/f").inode(), stat("/a/b/f").inode());
    EXPECT_EQ(below("/copy").names, below("/a").names);
    EXPECT_EQ(below("/copy").bytes, below("/a").bytes);
    write("/a/b/f", "later");
    EXPECT_EQ(text_of("/copy/b/f"), "first");
    write("/copy/b/f", "other");
    EXPECT_EQ(text_of("/a/b/f"), "later");
    remove_tree("/a");
    keep_house();
    EXPECT_TRUE(uses_chunk(1)) << "two copies have it";
    remove_tree("/copy");
    remove("/big");
    keep_house();
    EXPECT_FALSE(uses_chunk(1));
}

TEST_F(Trees, a_copy_has_the_attributes_and_links_of_the_original) {
    mkdir("/a/z");
    mkdir("/a/b");
    write("/a/f", "text");
    link("/a/f", "/a/b/again");
    link("/a/f", "/a/z/again");
    link("/a/f", "/outside");
    set_attribute("/a/f", "user.origin", "here");
    set_attribute("/a", "sandstore.quota.inodes", "10");
    code([&](pb::Mutation& m) {
        *m.mutable_set_attributes()->mutable_at() = at("/a/f");
        m.mutable_set_attributes()->set_mode(0600);
        m.mutable_set_attributes()->set_modify_time_us(12345);
    });
    EXPECT_EQ(copy("/a", "/c"), pb::STATUS_OK);
    const pb::Attributes file = stat("/c/f");
    EXPECT_EQ(file.links(), 3u) << "without the name outside";
    EXPECT_EQ(stat("/c/b/again").inode(), file.inode());
    EXPECT_EQ(file.mode(), 0600u);
    EXPECT_EQ(file.modify_time_us(), 12345u);
    EXPECT_TRUE(file.extended());
    EXPECT_EQ(below("/c").bytes, 4u);
    for (int i = 0; i < 10; ++i) write("/c/" + std::to_string(i), "x");
    EXPECT_TRUE(exists("/c/9")) << "a bound is for one place";
}

TEST_F(Trees, a_copy_can_be_made_within_the_directory_itself) {
    mkdir("/a/b");
    EXPECT_EQ(copy("/a", "/a/b/a"), pb::STATUS_OK);
    EXPECT_EQ(names("/a/b/a"), Names{"b"});
    EXPECT_EQ(names("/a/b/a/b"), Names());
    EXPECT_EQ(copy("/a", "/a/b"), pb::STATUS_EEXIST);
    EXPECT_EQ(copy("/nowhere", "/c"), pb::STATUS_ENOENT);
}

TEST_F(Trees, a_long_copy_is_made_in_short_steps_and_seen_when_it_is_complete) {
    mkdir("/a/b");
    for (int i = 0; i < 3000; ++i) {
        begin([&](pb::Mutation& m) { *m.mutable_create_file()->mutable_at() = at("/a/b/" + std::to_string(i)); });
    }
    pb::CommitExtents many = commit("/a/long", 0, {});
    many.set_create(true);
    for (uint64_t i = 0; i < 1000; ++i) *many.add_extents() = extent(i * 10, 5, 1 + i);
    ASSERT_EQ(code([&](pb::Mutation& m) { *m.mutable_commit_extents() = many; }), pb::STATUS_OK);
    const auto copied = begin([&](pb::Mutation& m) { fill_copy("/a", "/c", m); });
    EXPECT_EQ(copied.status().code(), pb::STATUS_OK);
    size_t steps = 0;
    for (; state_.is_unfinished(); ++steps) {
        EXPECT_EQ(names("/"), Names{"a"});
        const uint64_t work = state_.work();
        state_.go_on();
        EXPECT_LT(state_.work() - work, 1000u);
    }
    EXPECT_GT(steps, 20u);
    state_.files().check_invariants();
    EXPECT_EQ(below("/c").names, 3002u);
    EXPECT_EQ(stat("/c").inode(), copied.attributes().inode());
}

TEST_F(Trees, a_copy_keeps_to_the_bounds_of_where_it_goes) {
    mkdir("/a");
    mkdir("/bound");
    write("/a/f", "12345");
    set_attribute("/bound", "sandstore.quota.bytes", "4");
    EXPECT_EQ(copy("/a", "/bound/a"), pb::STATUS_EDQUOT);
    set_attribute("/bound", "sandstore.quota.bytes", "5");
    EXPECT_EQ(copy("/a", "/bound/a"), pb::STATUS_OK);
    EXPECT_EQ(copy("/a/f", "/bound/f"), pb::STATUS_EDQUOT);
}

// --- Snapshots -------------------------------------------------------------------------------------------------------

TEST_F(Trees, a_snapshot_stays_as_it_is) {
    mkdir("/a/b");
    write("/a/b/f", "first");
    const pb::Attributes before = stat("/a");
    EXPECT_EQ(snapshot("/a", "monday"), pb::STATUS_OK);
    EXPECT_EQ(stat("/a").modify_time_us(), before.modify_time_us()) << "nothing has changed there";
    EXPECT_EQ(snapshot("/a", "monday"), pb::STATUS_EEXIST);
    write("/a/b/f", "later");
    remove_tree("/a/b");
    keep_house();
    EXPECT_EQ(text_of("/a/.snapshots/monday/b/f"), "first");
    EXPECT_TRUE(stat("/a/.snapshots/monday/b/f").read_only());
    constexpr std::string_view kFile = "/a/.snapshots/monday/b/f";
    EXPECT_EQ(write(kFile, "x"), pb::STATUS_EROFS);
    EXPECT_EQ(write("/a/.snapshots/monday/new", "x"), pb::STATUS_EROFS);
    EXPECT_EQ(write("/a/.snapshots/new", "x"), pb::STATUS_EROFS);
    EXPECT_EQ(mkdir("/a/.snapshots/monday/new"), pb::STATUS_EROFS);
    EXPECT_EQ(remove(kFile), pb::STATUS_EROFS);
    EXPECT_EQ(rename(kFile, "/f"), pb::STATUS_EROFS);
    EXPECT_EQ(rename("/a/.snapshots", "/mine"), pb::STATUS_EROFS);
    EXPECT_EQ(link(kFile, "/f"), pb::STATUS_EROFS);
    EXPECT_EQ(set_attribute(kFile, "user.a", "x"), pb::STATUS_EROFS);
    EXPECT_EQ(remove_tree("/a/.snapshots/monday/b"), pb::STATUS_EROFS);
    EXPECT_EQ(snapshot("/a/.snapshots/monday", "again"), pb::STATUS_EROFS);
    EXPECT_EQ(copy("/a/.snapshots/monday/b", "/a/b"), pb::STATUS_OK) << "so it comes back";
    EXPECT_EQ(write("/a/b/f", "again"), pb::STATUS_OK);
}

TEST_F(Trees, snapshots_stand_apart_and_count_nowhere) {
    mkdir("/a/b");
    write("/a/b/f", "12345");
    set_attribute("/a", "sandstore.quota.bytes", "5");
    EXPECT_EQ(snapshot("/a", "one"), pb::STATUS_OK);
    EXPECT_EQ(snapshot("/a", "two"), pb::STATUS_OK);
    EXPECT_EQ(snapshot("/a/b", "deep"), pb::STATUS_OK);
    EXPECT_EQ(names("/a"), Names{"b"});
    EXPECT_EQ(names("/a/.snapshots"), (Names{"one", "two"}));
    EXPECT_EQ(below("/").names, 3u);
    EXPECT_EQ(below("/a").bytes, 5u);
    EXPECT_EQ(copy("/a", "/copy"), pb::STATUS_OK);
    EXPECT_FALSE(exists("/copy/.snapshots"));
    EXPECT_FALSE(exists("/copy/b/.snapshots"));
}

TEST_F(Trees, a_directory_with_snapshots_is_not_removed_by_mistake) {
    mkdir("/a/b");
    write("/a/b/f", "text");
    snapshot("/a/b", "one");
    EXPECT_EQ(remove_tree("/a"), pb::STATUS_ENOTEMPTY);
    EXPECT_TRUE(exists("/a/b/f"));
    remove("/a/b/f");
    EXPECT_EQ(rmdir("/a/b"), pb::STATUS_ENOTEMPTY);
    EXPECT_EQ(rename("/a/b", "/b"), pb::STATUS_OK) << "they go along";
    EXPECT_EQ(remove_tree("/a"), pb::STATUS_OK);
    EXPECT_EQ(remove_tree("/b/.snapshots/one"), pb::STATUS_OK);
    EXPECT_FALSE(exists("/b/.snapshots"));
    EXPECT_EQ(rmdir("/b"), pb::STATUS_OK);
    keep_house();
    EXPECT_EQ(state_.files().inode_count(), 1u);
    EXPECT_EQ(state_.files().format_version(), kStateFormatVersion);
}

TEST_F(Trees, somebodys_own_directory_of_that_name_is_left_alone) {
    mkdir("/a/.snapshots/mine");
    EXPECT_EQ(names("/a"), Names{".snapshots"});
    EXPECT_EQ(snapshot("/a", "one"), pb::STATUS_EEXIST);
    EXPECT_EQ(snapshot("/a", "a/b"), pb::STATUS_EINVAL);
    EXPECT_EQ(snapshot("/a", ".."), pb::STATUS_EINVAL);
    EXPECT_EQ(snapshot("/a", std::string(256, 'a')), pb::STATUS_ENAMETOOLONG);
    EXPECT_EQ(remove_tree("/a"), pb::STATUS_OK);
}

// --- Trash -----------------------------------------------------------------------------------------------------------

constexpr uint64_t kHourUs = 3'600'000'000;

TEST_F(Trees, what_is_removed_can_be_kept_and_comes_back_by_a_rename) {
    mkdir("/a/b");
    write("/a/f", "first");
    set_attribute("/a", "sandstore.quota.bytes", "6");
    EXPECT_EQ(remove("/a/f", kHourUs), pb::STATUS_OK);
    EXPECT_EQ(write("/a/f", "later"), pb::STATUS_OK) << "the trash counts in no quota";
    EXPECT_EQ(remove("/a/f", kHourUs), pb::STATUS_OK);
    write("/a/b/g", "x");
    EXPECT_EQ(remove_tree("/a/b", kHourUs), pb::STATUS_OK);
    EXPECT_EQ(names("/a"), Names());
    const Names kept = names("/a/.trash");
    ASSERT_EQ(kept.size(), 3u);
    EXPECT_EQ(parse_name_in_trash(kept[0])->name, "b");
    EXPECT_EQ(text_of("/a/.trash/" + kept[1]), "first");
    EXPECT_EQ(rename("/a/.trash/" + kept[1], "/a/f"), pb::STATUS_OK);
    EXPECT_EQ(rename("/a/.trash/" + kept[2], "/a/g"), pb::STATUS_EDQUOT) << "now it would count again";
    restore();
    EXPECT_EQ(rename("/a/.trash/" + kept[0], "/a/b"), pb::STATUS_OK);
    EXPECT_EQ(names("/a/b"), Names{"g"});
    EXPECT_EQ(remove("/a/.trash/" + kept[2], kHourUs), pb::STATUS_OK) << "from there it goes for good";
    EXPECT_EQ(names("/a/.trash"), Names());
}

TEST_F(Trees, what_was_kept_for_long_enough_goes) {
    mkdir("/a/b");
    put("/a/f", 1);
    put("/a/b/g", 2);
    remove("/a/f", kHourUs);
    remove_tree("/a/b", 2 * kHourUs);
    restore();
    EXPECT_GT(state_.work_due_us(), now_us_) << "not yet";
    for (const uint64_t number : {1, 2}) {
        EXPECT_TRUE(uses_chunk(number));
        keep_house(kHourUs + 20'000'000);
        EXPECT_FALSE(uses_chunk(number));
    }
    EXPECT_FALSE(exists("/a/.trash"));
}

TEST_F(Trees, a_directory_that_was_emptied_takes_its_trash_along) {
    mkdir("/a/b");
    write("/a/b/f", "text");
    remove("/a/b/f", kHourUs);
    EXPECT_EQ(rmdir("/a/b", kHourUs), pb::STATUS_OK) << "as rm -r on a mount does it";
    const std::string kept = "/a/.trash/" + names("/a/.trash").at(0);
    EXPECT_EQ(text_of(kept + "/.trash/" + names(kept + "/.trash").at(0)), "text");
    EXPECT_EQ(rmdir("/a"), pb::STATUS_OK) << "without keeping it all goes";
    keep_house();
    EXPECT_EQ(state_.files().inode_count(), 1u);
}

TEST_F(Trees, what_has_another_name_or_is_nothing_is_not_kept) {
    mkdir("/a/empty");
    mkdir("/own/.trash");
    write("/a/f", "text");
    link("/a/f", "/g");
    write("/own/f", "text");
    remove("/a/f", kHourUs);
    rmdir("/a/empty", kHourUs);
    EXPECT_FALSE(exists("/a/.trash"));
    remove("/own/f", kHourUs);
    EXPECT_EQ(names("/own/.trash"), Names()) << "somebody's own directory of that name";
    remove_tree("/g", kHourUs);
    EXPECT_EQ(remove_tree("/.trash", kHourUs), pb::STATUS_OK) << "the trash itself goes";
    EXPECT_EQ(rename("/own/.trash", "/x"), pb::STATUS_OK);
}

TEST(Trash, long_names_are_cut_and_strange_ones_are_left_alone) {
    const std::string name = name_in_trash(std::string(255, 'a'), 1766291412, 8841);
    EXPECT_EQ(name.size(), 255u);
    EXPECT_EQ(parse_name_in_trash(name)->until_s, 1766291412u);
    EXPECT_EQ(parse_name_in_trash("a~b~12-3")->name, "a~b");
    for (const char* strange : {"", "a", "~1-2", "a~1", "a~1-", "a~-2", "a~01-2", "a~1-2x", "12"}) {
        EXPECT_FALSE(parse_name_in_trash(strange)) << strange;
    }
}

// --- The state -------------------------------------------------------------------------------------------------------

TEST_F(Trees, another_replica_gets_all_of_it_and_goes_on) {
    mkdir("/a/b");
    mkdir("/gone/b");
    put("/a/b/f", 1);
    write("/gone/b/f", "text");
    snapshot("/a", "one");
    copy("/a", "/copy");
    remove_tree("/gone");
    EXPECT_EQ(state_.files().format_version(), kStateFormatVersionOfLevel5);
    restore();
    EXPECT_EQ(names("/"), (Names{"a", "copy"}));
    EXPECT_EQ(remove("/a/.snapshots/one/b/f"), pb::STATUS_EROFS);
    keep_house();
    restore();
    EXPECT_EQ(remove_tree("/a/.snapshots/one"), pb::STATUS_OK);
    EXPECT_EQ(remove_tree("/a"), pb::STATUS_OK);
    EXPECT_EQ(remove_tree("/copy"), pb::STATUS_OK);
    restore();
    keep_house();
    EXPECT_EQ(state_.files().inode_count(), 1u);
}

TEST_F(Trees, a_copy_that_exceeds_the_memory_left_is_refused) {
    ASSERT_EQ(mkdir("/tree"), pb::STATUS_OK);
    for (uint64_t i = 1; i <= 100; ++i) ASSERT_EQ(put("/tree/" + std::to_string(i), i), pb::STATUS_OK);
    const auto copy_with_room = [this](uint64_t bytes) {
        pb::Command command;
        command.set_level(10);
        command.set_memory_room_bytes(bytes);
        fill_copy("/tree", "/copy", *command.mutable_mutation());
        command.mutable_mutation()->set_session_id(session_);
        command.mutable_mutation()->set_sequence(++sequence_);
        pb::MutationResult result;
        EXPECT_TRUE(result.ParseFromString(state_.apply(state_.applied_index() + 1, command.SerializeAsString())));
        while (state_.is_unfinished()) state_.go_on();
        return result.status().code();
    };
    const uint64_t before = state_.files().memory_bytes();
    EXPECT_EQ(copy_with_room(10'000), pb::STATUS_ENOSPC);
    EXPECT_EQ(state_.files().memory_bytes(), before);
    EXPECT_EQ(copy_with_room(50'000), pb::STATUS_OK);
    EXPECT_GT(state_.files().memory_bytes(), before + 10'000);
    EXPECT_LT(state_.files().memory_bytes(), before + 50'000);
}

}  // namespace
}  // namespace sandstore
