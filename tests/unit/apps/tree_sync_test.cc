// What a synchronisation does to the target, between two directories of this machine.
#include "apps/fs/tree_sync.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>

namespace sandstore {
namespace {

namespace fs = std::filesystem;

class TreeSyncTest : public ::testing::Test, public SyncHands {
 protected:
    TreeSyncTest() {
        fs::create_directory(from);
        fs::create_directory(to);
    }
    ~TreeSyncTest() override { fs::remove_all(folder); }
    static std::string new_folder() {
        std::string path = (fs::temp_directory_path() / "sandstore-sync-XXXXXX").string();
        return mkdtemp(path.data());
    }
    void write(const std::string& path, const std::string& text) {
        fs::create_directories(fs::path(path).parent_path());
        std::ofstream(path) << text;
    }
    std::string content(const std::string& path) {
        std::ifstream file(path);
        return {std::istreambuf_iterator<char>(file), {}};
    }
    SyncCounts sync(SyncOptions options = {}) { return TreeSync(*tree, *tree, options, *this).run(from, to, true); }

    bool copy(const std::string& source, const std::string& target) override {
        fs::copy_file(source, target, fs::copy_options::overwrite_existing);
        if (after_copy) after_copy(source);
        return true;
    }
    bool is_same(const std::string& source, const std::string& target) override {
        return content(source) == content(target);
    }
    void tell(const std::string&, std::string_view) override {}
    void fail(const std::string& path, const std::string&) override { failed.push_back(path); }
    bool is_interrupted() override { return interrupted; }

    const std::string folder = new_folder();
    const std::string from = folder + "/from";
    const std::string to = folder + "/to";
    std::unique_ptr<Tree> tree = local_tree();
    std::function<void(const std::string&)> after_copy;
    std::vector<std::string> failed;
    bool interrupted = false;
};

TEST_F(TreeSyncTest, a_file_that_changes_while_it_is_copied_is_copied_again_the_next_time) {
    write(from + "/f", "old");
    after_copy = [&](const std::string& path) {
        write(path, "new");  // Of the same size.
        fs::last_write_time(path, fs::last_write_time(path) + std::chrono::seconds(1));
    };
    EXPECT_EQ(sync().copied, 1u);
    after_copy = nullptr;
    EXPECT_EQ(sync().copied, 1u);
    EXPECT_EQ(content(to + "/f"), "new");
    EXPECT_EQ(sync().same, 1u);
}

TEST_F(TreeSyncTest, what_only_the_target_has_stays_unless_asked_otherwise) {
    write(to + "/d/f", "x");
    EXPECT_EQ(sync().removed, 0u);
    EXPECT_EQ(content(to + "/d/f"), "x");
    EXPECT_EQ(sync({.removes = true, .dry_run = true}).removed, 1u);
    EXPECT_EQ(content(to + "/d/f"), "x");
    EXPECT_EQ(sync({.removes = true}).removed, 1u);
    EXPECT_TRUE(fs::is_empty(to));
}

TEST_F(TreeSyncTest, a_directory_gives_way_to_a_file_only_when_things_may_be_removed) {
    write(from + "/x", "file");
    write(to + "/x/f", "kept");
    sync();
    EXPECT_EQ(failed, std::vector<std::string>{to + "/x"});
    EXPECT_EQ(content(to + "/x/f"), "kept");
    sync({.removes = true});
    EXPECT_EQ(content(to + "/x"), "file");
}

TEST_F(TreeSyncTest, a_link_in_the_place_of_a_file_is_replaced_and_not_followed) {
    write(from + "/x", "file");
    write(folder + "/elsewhere", "kept");
    fs::create_symlink("../elsewhere", to + "/x");
    sync();
    EXPECT_FALSE(fs::is_symlink(to + "/x"));
    EXPECT_EQ(content(to + "/x"), "file");
    EXPECT_EQ(content(folder + "/elsewhere"), "kept");
}

// A source whose directories cannot be listed, all but the first.
class HalfReadable final : public Tree {
 public:
    explicit HalfReadable(Tree& tree) : tree_(tree) {}
    std::string list(const std::string& path, std::vector<TreeEntry>* entries) override {
        return ++lists_ == 1 ? tree_.list(path, entries) : "Input/output error";
    }
    std::string read_link(const std::string& path, std::string* target) override {
        return tree_.read_link(path, target);
    }
    std::string make_directory(const std::string&) override { return "read only"; }
    std::string make_link(const std::string&, const std::string&) override { return "read only"; }
    std::string remove(const std::string&, bool) override { return "read only"; }
    std::string remove_empty_directory(const std::string&) override { return "read only"; }
    std::string set_facts(const std::string&, std::optional<uint32_t>, std::optional<FileTime>) override {
        return "read only";
    }
    std::string describe(const std::string& path, TreeEntry* entry) override { return tree_.describe(path, entry); }
    std::string make_hard_link(const std::string&, const std::string&) override { return "read only"; }
    std::string read_attributes(const std::string& path, ExtendedAttributes* attributes) override {
        return tree_.read_attributes(path, attributes);
    }
    ClientStatus set_attribute(const std::string&, const std::string&, const std::string&) override {
        return ClientStatus(pb::STATUS_EROFS);
    }

 private:
    Tree& tree_;
    int lists_ = 0;
};

TEST_F(TreeSyncTest, nothing_is_removed_below_a_directory_that_cannot_be_read) {
    write(from + "/d/f", "x");
    write(to + "/d/f", "x");
    HalfReadable source(*tree);
    const SyncCounts counts = TreeSync(source, *tree, {.removes = true}, *this).run(from, to, true);
    EXPECT_EQ(counts.removed, 0u);
    EXPECT_EQ(failed, std::vector<std::string>{from + "/d"});
    EXPECT_EQ(content(to + "/d/f"), "x");
}

TEST_F(TreeSyncTest, an_interrupted_one_removes_nothing_more_and_goes_on_the_next_time) {
    write(from + "/a", "a");
    write(from + "/b", "b");
    write(to + "/other", "x");
    after_copy = [&](const std::string&) { interrupted = true; };
    const SyncCounts counts = sync({.removes = true});
    EXPECT_EQ(counts.copied, 1u);
    EXPECT_EQ(counts.removed, 0u);
    interrupted = false;
    after_copy = nullptr;
    EXPECT_EQ(sync({.removes = true}).same, 1u);
    EXPECT_FALSE(fs::exists(to + "/other"));
}

}  // namespace
}  // namespace sandstore
