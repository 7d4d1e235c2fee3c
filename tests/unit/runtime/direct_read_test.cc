#include "runtime/disk/direct_read.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <string>
#include <vector>

namespace sandstore {
namespace {

constexpr size_t kPage = 4096;
constexpr size_t kBytes = 10 * kPage + 123;

class DirectReadTest : public testing::Test {
 protected:
    void SetUp() override {
        folder_ = (std::filesystem::temp_directory_path() / "sandstore-direct-XXXXXX").string();
        ASSERT_NE(mkdtemp(folder_.data()), nullptr);
        directory_ = open(folder_.c_str(), O_RDONLY | O_DIRECTORY);
        file_ = openat(directory_, "file", O_RDWR | O_CREAT, 0600);
        for (size_t i = 0; i < kBytes; i++) bytes_.push_back(static_cast<char>(i * 7 + i / kPage));
        ASSERT_EQ(write(file_, bytes_.data(), kBytes), static_cast<ssize_t>(kBytes));
        ASSERT_EQ(fsync(file_), 0);
    }
    void TearDown() override {
        close(file_);
        close(directory_);
        std::filesystem::remove_all(folder_);
    }

    std::string read(uint64_t offset, uint64_t length) {
        Payload out;
        EXPECT_EQ(read_from_disk(directory_, "file", file_, offset, length, &out), 0);
        return out.to_string();
    }

    size_t pages_in_memory() {
        constexpr size_t kPages = (kBytes + kPage - 1) / kPage;
        void* map = mmap(nullptr, kBytes, PROT_READ, MAP_SHARED, file_, 0);
        unsigned char pages[kPages] = {};
        EXPECT_EQ(mincore(map, kBytes, pages), 0);
        munmap(map, kBytes);
        size_t count = 0;
        for (const unsigned char page : pages) count += page & 1;
        return count;
    }

    std::string folder_;
    std::string bytes_;
    int directory_ = -1;
    int file_ = -1;
};

TEST_F(DirectReadTest, gives_exactly_the_bytes_asked_for_wherever_they_begin_and_end) {
    for (const uint64_t offset : {uint64_t{0}, uint64_t{1}, kPage - 1, kPage, 3 * kPage + 77, kBytes - 1, kBytes}) {
        for (const uint64_t length : {uint64_t{0}, uint64_t{1}, kPage, 2 * kPage + 5, 20 * kPage}) {
            EXPECT_EQ(read(offset, length), bytes_.substr(offset, length)) << offset << " " << length;
        }
    }
    EXPECT_EQ(read(kBytes + 3 * kPage, 100), "");
}

TEST_F(DirectReadTest, sees_what_was_just_written) {
    ASSERT_EQ(pwrite(file_, "new", 3, kPage), 3);
    EXPECT_EQ(read(kPage, 3), "new");
}

// Whoever checks a whole disk must not drive out what others work with.
TEST_F(DirectReadTest, leaves_memory_to_others) {
    ASSERT_EQ(posix_fadvise(file_, 0, 0, POSIX_FADV_DONTNEED), 0);
    if (pages_in_memory() > 0) GTEST_SKIP() << "this file system has no disk";
    read(0, kBytes);
    EXPECT_EQ(pages_in_memory(), 0u);
}

TEST_F(DirectReadTest, says_what_is_wrong) {
    Payload out;
    EXPECT_EQ(read_from_disk(directory_, "missing", file_, 0, 10, &out), ENOENT);
}

}  // namespace
}  // namespace sandstore
