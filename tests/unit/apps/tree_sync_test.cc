// What a synchronisation does to the target, between two directories of this machine.
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>

#include "apps/fs/cluster_tree.h"

namespace sandstore {
namespace {

namespace fs = std::filesystem;

// The fixture is the source: local files that it copies itself.
class TreeSyncTest : public ::testing::Test, public FileTree, public Copier {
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
    CopyCounts sync(CopyOptions options = {}) {
        options.comparison = CopyComparison::kTime;
        options.allows_empty_source = true;
        return run_job({{this, from + "/"}, {tree.get(), to + "/"}, true, options});
    }

    void copy(FileCopy& file) override {
        fs::copy_file(file.from.path, file.to.path, fs::copy_options::overwrite_existing);
        if (after_copy) after_copy(file.from.path);
    }
    bool have_same_content(const FileCopy& file) override { return content(file.from.path) == content(file.to.path); }
    bool is_outage(const std::exception&) const override { return interrupted; }

    std::string_view scheme() const override { return ""; }
    Copier* copier() override { return this; }
    TreeEntry find(const std::string& path, bool follows) override { return tree->find(path, follows); }
    TreeEntry describe(const std::string& path) override { return tree->describe(path); }
    void list(const std::string& path, Depth depth, const Visitor& visit) override {
        if (path == unreadable) throw PathError(path, "Input/output error");
        tree->list(path, depth, visit);
    }
    StorageLocation locate(const std::string&, bool) override { return {}; }
    std::string read_link(const std::string& path) override { return tree->read_link(path); }
    ExtendedAttributes read_attributes(const std::string& path) override { return tree->read_attributes(path); }
    void remove(const std::string&, const TreeEntry&) override { FAIL(); }
    void make_directory(const std::string&) override { FAIL(); }
    void make_link(const std::string&, const std::string&, bool) override { FAIL(); }
    void set_facts(const std::string&, std::optional<uint32_t>, std::optional<FileTime>) override { FAIL(); }
    ClientStatus set_attribute(const std::string&, const std::string&, const std::string&) override {
        return ClientStatus(pb::STATUS_EROFS);
    }

    const std::string folder = new_folder();
    const std::string from = folder + "/from";
    const std::string to = folder + "/to";
    std::unique_ptr<FileTree> tree = local_tree();
    std::function<void(const std::string&)> after_copy;
    std::string unreadable;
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
    EXPECT_EQ(sync().unchanged, 1u);
}

TEST_F(TreeSyncTest, what_only_the_target_has_stays_unless_asked_otherwise) {
    write(to + "/d/f", "x");
    EXPECT_EQ(sync().removed, 0u);
    EXPECT_EQ(content(to + "/d/f"), "x");
    EXPECT_EQ(sync({.deletes = true, .dry_run = true}).removed, 1u);
    EXPECT_EQ(content(to + "/d/f"), "x");
    EXPECT_EQ(sync({.deletes = true}).removed, 1u);
    EXPECT_TRUE(fs::is_empty(to));
}

TEST_F(TreeSyncTest, a_directory_gives_way_to_a_file_only_when_things_may_be_removed) {
    write(from + "/x", "file");
    write(to + "/x/f", "kept");
    EXPECT_THROW(sync(), IncompleteJob);
    EXPECT_EQ(content(to + "/x/f"), "kept");
    sync({.deletes = true});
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

TEST_F(TreeSyncTest, nothing_is_removed_below_a_directory_that_cannot_be_read) {
    write(from + "/d/f", "x");
    write(to + "/d/f", "x");
    unreadable = from + "/d/";
    EXPECT_THROW(sync({.deletes = true}), IncompleteJob);
    EXPECT_EQ(content(to + "/d/f"), "x");
}

TEST_F(TreeSyncTest, an_interrupted_one_removes_nothing_more_and_goes_on_the_next_time) {
    write(from + "/a", "a");
    write(from + "/b", "b");
    write(to + "/other", "x");
    after_copy = [&](const std::string& path) {
        interrupted = path == from + "/b";
        if (interrupted && fs::remove(to + "/b")) throw PathError(path, "timeout");
    };
    EXPECT_THROW(sync({.deletes = true}), PathError);
    EXPECT_TRUE(fs::exists(to + "/other"));
    interrupted = false;
    after_copy = nullptr;
    EXPECT_EQ(sync({.deletes = true}).unchanged, 1u);
    EXPECT_FALSE(fs::exists(to + "/other"));
}

}  // namespace
}  // namespace sandstore
