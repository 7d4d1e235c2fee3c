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
