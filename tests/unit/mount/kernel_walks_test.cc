// Which path walks the kernel must repeat after other clients have replaced entries.
#include <gtest/gtest.h>

#include "actors/fs/limits.h"
#include "actors/mount/kernel_cache.h"

namespace sandstore {
namespace {

class KernelWalks : public testing::Test {
 protected:
    static constexpr uint32_t kThread = 7;
    static constexpr uint64_t kSecondUs = 1'000'000;
    static constexpr uint64_t kDirectory = 10, kFile = 11, kLink = 12, kOther = 13, kNew = 20;

    void SetUp() override {
        find({kRootInode, "d"}, kDirectory, pb::FILE_TYPE_DIRECTORY);
        find({kDirectory, "file"}, kFile);
        find({kRootInode, "link"}, kLink, pb::FILE_TYPE_SYMBOLIC_LINK);
        find({kRootInode, "other"}, kOther, pb::FILE_TYPE_DIRECTORY);
    }

    static pb::Attributes attributes(uint64_t inode, pb::FileType type = pb::FILE_TYPE_REGULAR) {
        pb::Attributes made;
        made.set_inode(inode);
        made.set_type(type);
        return made;
    }
    void find(const EntryName& name, uint64_t inode, pb::FileType type = pb::FILE_TYPE_REGULAR) {
        cache_.note_lookup(kThread, name, attributes(inode, type));
        cache_.add_entry(name, attributes(inode, type), true);
    }
    void replace(const std::string& name) { cache_.invalidate_entry({kRootInode, name}); }
    void complete_invalidations(uint64_t now_us = 0, uint64_t oldest_call_us = 0) {
        ASSERT_TRUE(cache_.take_batch());
        cache_.acknowledge_batch(now_us, oldest_call_us);
    }
    bool open_repeats(uint64_t inode, uint64_t since_us = 0) {
        const bool repeats = cache_.must_repeat_open(kThread, attributes(inode), since_us);
        if (!repeats) cache_.end_walk(kThread);
        return repeats;
    }
    bool lookup_repeats(const EntryName& name, bool had_entry = false) {
        return cache_.must_repeat_failed_lookup(kThread, name, had_entry, 0);
    }

    KernelCache cache_;
};

TEST_F(KernelWalks, an_open_is_repeated_once) {
    replace("link");
    EXPECT_TRUE(open_repeats(kFile));
    find({kRootInode, "link"}, kNew + 1, pb::FILE_TYPE_SYMBOLIC_LINK);
    find({kOther, "file"}, kNew);
    find({kOther, "file"}, kNew);
    EXPECT_FALSE(open_repeats(kNew));
}

TEST_F(KernelWalks, a_walk_that_may_have_begun_before_the_invalidation_is_repeated) {
    for (const char* replaced : {"link", "d"}) {
        replace(replaced);
        EXPECT_TRUE(lookup_repeats({kDirectory, "made"}));
        cache_.end_walk(kThread);  // mkdir(2) goes on to create the name.
        complete_invalidations();
        EXPECT_TRUE(open_repeats(kFile)) << replaced;
        cache_.end_walk(kThread);
    }
}

TEST_F(KernelWalks, walks_that_begin_after_the_invalidation_are_not_repeated) {
    replace("link");
    EXPECT_TRUE(open_repeats(kFile));
    complete_invalidations();
    find({kDirectory, "file"}, kFile);
    EXPECT_FALSE(open_repeats(kFile));
    EXPECT_FALSE(open_repeats(kFile));
    EXPECT_FALSE(lookup_repeats({kDirectory, "missing"}));
}

TEST_F(KernelWalks, a_repeat_that_never_happened_does_not_excuse_a_later_open) {
    replace("link");
    EXPECT_TRUE(lookup_repeats({kRootInode, "missing"}));
    EXPECT_TRUE(open_repeats(kFile));
    cache_.end_walk(kThread);
    EXPECT_TRUE(lookup_repeats({kRootInode, "missing"}));
    find({kDirectory, "uncached"}, kNew);
    EXPECT_TRUE(open_repeats(kNew));
}

TEST_F(KernelWalks, a_repeated_stat_does_not_excuse_the_next_call) {
    replace("link");
    EXPECT_TRUE(lookup_repeats({kRootInode, "new"}));
    find({kOther, "new"}, kNew);
    find({kDirectory, "uncached"}, kNew + 1);
    EXPECT_TRUE(open_repeats(kNew + 1));
    find({kOther, "new"}, kNew);
    EXPECT_TRUE(lookup_repeats({kDirectory, "missing"}));
}

TEST_F(KernelWalks, a_missing_name_is_excused_only_in_its_own_directory) {
    replace("link");
    EXPECT_TRUE(lookup_repeats({kOther, "missing"}));
    EXPECT_FALSE(lookup_repeats({kOther, "missing"}));
    EXPECT_FALSE(lookup_repeats({kOther, "missing"}));
    EXPECT_TRUE(lookup_repeats({kDirectory, "missing"}));
}

TEST_F(KernelWalks, the_lookup_after_a_failed_revalidation_gets_the_error) {
    replace("d");
    EXPECT_FALSE(lookup_repeats({kDirectory, "file"}, true));
    EXPECT_TRUE(lookup_repeats({kDirectory, "file"}));
}

TEST_F(KernelWalks, a_replaced_directory_affects_the_targets_of_its_links) {
    replace("other");
    EXPECT_FALSE(open_repeats(kFile));
    find({kRootInode, "other"}, kOther, pb::FILE_TYPE_DIRECTORY);
    find({kOther, "link"}, kNew, pb::FILE_TYPE_SYMBOLIC_LINK);
    replace("other");
    EXPECT_TRUE(open_repeats(kFile));
}

TEST_F(KernelWalks, a_mark_outlasts_slow_requests) {
    replace("d");
    complete_invalidations();
    EXPECT_FALSE(open_repeats(kFile, 2 * kSecondUs));
    cache_.invalidate_inode(kOther);
    complete_invalidations(5 * kSecondUs, 0);  // A lookup has been waiting since the start.
    cache_.note_answer(0, 6 * kSecondUs);
    EXPECT_TRUE(open_repeats(kFile, 6 * kSecondUs));
}

}  // namespace
}  // namespace sandstore
