#include "apps/mount/mount_point.h"

#include <fcntl.h>
#include <mntent.h>
#include <spawn.h>
#include <sys/mount.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <memory>
#include <system_error>

#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr int kStackedMountsMax = 16;

// The table lists mounts in the order in which they were made, so the last one on a directory is the visible one.
bool is_sandstore_mount(const std::string& directory) {
    const std::unique_ptr<FILE, int (*)(FILE*)> table(setmntent("/proc/self/mounts", "re"), endmntent);
    bool is_ours = false;
    while (const mntent* entry = table ? getmntent(table.get()) : nullptr) {
        if (directory == entry->mnt_dir) is_ours = std::strcmp(entry->mnt_type, "fuse.sandstore") == 0;
    }
    return is_ours;
}

}  // namespace

// Lazily, because programs may still have files or their working directory in the mount.
std::string detach_mount(std::string directory) {
    if (::umount2(directory.c_str(), MNT_DETACH) == 0) return "";
    if (errno != EPERM) return std::strerror(errno);
    std::string program = "fusermount3";
    std::string flags = "-uz";
    const std::array<char*, 4> arguments = {program.data(), flags.data(), directory.data(), nullptr};
    pid_t child = 0;
    if (const int error = posix_spawnp(&child, program.c_str(), nullptr, nullptr, arguments.data(), environ)) {
        return str_cat("cannot run fusermount3: ", std::strerror(error));
    }
    int status = 0;
    while (::waitpid(child, &status, 0) < 0) {
        if (errno != EINTR) return std::strerror(errno);
    }
    return status == 0 ? "" : "fusermount3 failed";
}

int resolve_mount_point(const std::string& path, std::string* resolved) {
    std::error_code error;
    *resolved = std::filesystem::canonical(path, error).string();
    if (error.value() != ENOTCONN) return error.value();
    // O_PATH finds the directory without a call into its file system.
    const int descriptor = ::open(path.c_str(), O_PATH | O_CLOEXEC);
    if (descriptor < 0) return errno;
    *resolved = std::filesystem::read_symlink(str_cat("/proc/self/fd/", descriptor), error).string();
    ::close(descriptor);
    return error ? ENOTCONN : 0;
}

// The kernel answers stat() from its cache even for a dead mount, but never statfs().
bool is_disconnected(const std::string& directory) {
    struct statfs facts {};
    return ::statfs(directory.c_str(), &facts) != 0 && (errno == ENOTCONN || errno == ECONNABORTED);
}

bool has_live_mount(const std::string& directory) {
    return is_sandstore_mount(directory) && !is_disconnected(directory);
}

std::string detach_dead_mounts(const std::string& directory) {
    for (int i = 0; i < kStackedMountsMax && is_sandstore_mount(directory) && is_disconnected(directory); ++i) {
        if (const std::string why = detach_mount(directory); !why.empty()) {
            return str_cat("cannot detach the dead mount on ", directory, ": ", why, "; run `umount -l` on it as root");
        }
    }
    return "";
}

}  // namespace sandstore
