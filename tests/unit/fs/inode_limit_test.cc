// A namespace with more inodes than the limit of the earlier feature levels.
#include "tests/unit/fs/fs_fixture.h"

namespace sandstore {

// So many inodes would take gigabytes, so the test raises only their count. An explicit instantiation may name the
// private root that holds it.
uint64_t& entry_count_of(const InodeTable::Inodes& inodes);

template <auto kRoot>
struct EntryCountAccess {
    friend uint64_t& entry_count_of(const InodeTable::Inodes& inodes) { return (inodes.*kRoot)->totals.entries; }
};
template struct EntryCountAccess<&InodeTable::Inodes::root_>;

namespace {

using InodeLimit = NamespaceTest;

TEST_F(InodeLimit, applies_only_to_entries_of_earlier_levels) {
    pb::CreateFile create;
    *create.mutable_at() = at("/file");
    pb::MakeDirectory make;
    *make.mutable_at() = at("/directory");
    pb::CommitExtents write;
    *write.mutable_at() = at("/written");
    write.set_create(true);
    entry_count_of(files_.inodes().inodes()) += kInodesMax;
    for (const uint32_t level : {feature::kUnlimitedInodes - 1, feature::kUnlimitedInodes}) {
        Occasion when = next_moment();
        when.level = level;
        const pb::StatusCode expected = level < feature::kUnlimitedInodes ? pb::STATUS_ENOSPC : pb::STATUS_OK;
        EXPECT_EQ(files_.create_file(create, when, fresh_result()).code, expected);
        EXPECT_EQ(files_.make_directory(make, when, fresh_result()).code, expected);
        EXPECT_EQ(files_.commit_extents(write, when, fresh_result()).code, expected);
    }
    ASSERT_EQ(files_.inode_count(), kInodesMax + 4);
    entry_count_of(files_.inodes().inodes()) -= kInodesMax;
}

}  // namespace
}  // namespace sandstore
