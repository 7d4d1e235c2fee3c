// What the port of a chunk disk saves: directory syncs, reopened files and repeated hole punches.
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "runtime/descriptors.h"
#include "runtime/disk/disk_call.h"
#include "runtime/disk/synced_names.h"
#include "runtime/text.h"
#include "tests/unit/runtime/thread_disk_fixture.h"

static std::atomic<int> fsync_calls = 0;
static std::atomic<bool> next_fsync_fails = false;

// Replaces the C library's function in this program. A Sync operation calls it only for the directory.
extern "C" int fsync(int descriptor) {
    fsync_calls++;
    if (!next_fsync_fails.exchange(false)) return static_cast<int>(syscall(SYS_fsync, descriptor));
    errno = EIO;
    return -1;
}

namespace sandstore::thread_disk_test {
namespace {

class ChunkDiskPortTest : public ThreadDiskTest {
 protected:
    void SetUp() override {
        raise_descriptor_limit();
        fs::create_directory(data_ / "chunks");
        disk_ = std::make_unique<ThreadDisk>(base_, host_, LocalAddress{pb::PORT_CHUNK_DISK, 1}, data_.string(), 2);
    }

    pb::DiskReply sync_file(const std::string& file) {
        DiskCall call;
        call.sync(file);
        return execute(std::move(call.request)).reply;
    }

    int directory_syncs_for(const std::string& file) {
        const int before = fsync_calls;
        EXPECT_EQ(sync_file(file).error(), 0) << file;
        return fsync_calls - before;
    }
};

TEST_F(ChunkDiskPortTest, syncs_a_directory_once_and_again_for_each_new_name) {
    for (const char* file : {"chunks/a", "chunks/b", "chunks/c", "x", "y"}) std::ofstream(data_ / file) << "old";
    EXPECT_EQ(directory_syncs_for("chunks/a"), 1) << "an earlier process may have died before its sync";
    EXPECT_EQ(write("chunks/b", 0, "new"), 0);
    EXPECT_EQ(directory_syncs_for("chunks/b"), 0);
    for (const char* file : {"x", "y"}) EXPECT_EQ(directory_syncs_for(file), 1) << "other ports create files here";
    EXPECT_EQ(write("chunks/d", 0, "new"), 0);
    EXPECT_EQ(directory_syncs_for("chunks/d"), 1);
    fs::remove(data_ / "chunks/c");
    EXPECT_EQ(write("chunks/c", 0, "new"), 0);
    EXPECT_EQ(directory_syncs_for("chunks/c"), 1);
    DiskCall link;
    link.rename("chunks/a", "chunks/e");
    link.request.mutable_operations(0)->mutable_rename()->set_keeps_source(true);
    EXPECT_EQ(execute(std::move(link.request)).reply.error(), 0);
    EXPECT_EQ(directory_syncs_for("chunks/e"), 1);
}

TEST_F(ChunkDiskPortTest, does_not_remember_a_failed_directory_sync) {
    for (const char* file : {"chunks/a", "chunks/b"}) std::ofstream(data_ / file) << "old";
    next_fsync_fails = true;
    EXPECT_TRUE(sync_file("chunks/a").sync_failed());
    EXPECT_EQ(directory_syncs_for("chunks/b"), 1);
}

TEST(SyncedNames, a_sync_that_overlaps_an_addition_is_not_remembered) {
    SyncedNames names;
    std::optional<SyncedNames::Addition> addition;
    int syncs = 0;
    const auto sync_while = [&](const std::function<void()>& concurrently) {
        names.sync([&] {
            concurrently();
            syncs++;
            return 0;
        });
    };
    sync_while([&] { const SyncedNames::Addition whole(names); });
    sync_while([&] { addition.emplace(names); });
    sync_while([] {});
    sync_while([&] { addition.reset(); });
    sync_while([] {});
    EXPECT_EQ(syncs, 5);
    sync_while([] {});
    EXPECT_EQ(syncs, 5);
}

TEST_F(ChunkDiskPortTest, keeps_more_files_open_under_a_high_limit) {
    constexpr int kFiles = 100;
    if (descriptor_limit() < 20'000) GTEST_SKIP() << "the open-file limit is too low";
    const auto open_files = [] { return std::distance(fs::directory_iterator("/proc/self/fd"), {}); };
    const auto before = open_files();
    for (int i = 0; i < kFiles; i++) EXPECT_EQ(write(str_cat("chunks/", i), 0, "x"), 0);
    EXPECT_EQ(open_files() - before, kFiles);
}

TEST_F(ChunkDiskPortTest, does_not_punch_a_hole_twice) {
    constexpr uint64_t kPart = 64 << 10;
    ASSERT_EQ(write("chunks/a", 0, std::string(4 * kPart, 'x')), 0);
    const auto changes_the_file = [&](uint64_t offset, uint64_t length) {
        const fs::path file = data_ / "chunks/a";
        fs::last_write_time(file, fs::last_write_time(file) - std::chrono::hours(1));
        const fs::file_time_type before = fs::last_write_time(file);
        DiskCall call;
        call.punch("chunks/a", offset, length);
        return execute(std::move(call.request)).reply.error() == 0 && fs::last_write_time(file) != before;
    };
    if (!changes_the_file(kPart, kPart)) GTEST_SKIP() << "the file system does not punch holes";
    EXPECT_FALSE(changes_the_file(kPart, kPart));
    EXPECT_TRUE(changes_the_file(kPart, 3 * kPart));
    EXPECT_FALSE(changes_the_file(kPart, 3 * kPart)) << "up to the end of the file";
    EXPECT_EQ(content("chunks/a"), std::string(kPart, 'x') + std::string(3 * kPart, '\0'));
}

}  // namespace
}  // namespace sandstore::thread_disk_test
