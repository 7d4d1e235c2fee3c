#include "apps/mount/mount_guard.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <linux/openat2.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

// It must follow sys/mount.h.
#include <linux/fs.h>

#include <array>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <string_view>
#include <thread>
#include <vector>

#include "apps/mount/mount_point.h"

namespace sandstore {
namespace {

constexpr mode_t kGuardedPermissions = S_IWUSR | S_IWGRP | S_IWOTH;
// The value is the directory's write permissions before the guard. Before Linux 6.6, tmpfs has only the second name.
constexpr std::array kGuardAttributes = {"user.sandstore.guard", "trusted.sandstore.guard"};
constexpr size_t kGuardedDirectoriesMax = 256;

// A copy of the parent's mount has none of the mounts on its directories.
int open_below_mount(const std::filesystem::path& directory) {
    const int parent = open_tree(AT_FDCWD, directory.parent_path().c_str(), OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
    if (parent < 0) return -1;
    const int descriptor = openat(parent, directory.filename().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    close(parent);
    return descriptor;
}

// Appends the subdirectories of `directory` to `tree`, except mount points, until `tree` is full.
void open_subdirectories(int directory, std::vector<FileDescriptor>* tree) {
    const int copy = fcntl(directory, F_DUPFD_CLOEXEC, 0);
    const std::unique_ptr<DIR, int (*)(DIR*)> listing(fdopendir(copy), closedir);
    if (!listing) return static_cast<void>(close(copy));
    rewinddir(listing.get());
    const open_how how{.flags = O_RDONLY | O_DIRECTORY | O_CLOEXEC, .resolve = RESOLVE_NO_XDEV | RESOLVE_NO_SYMLINKS};
    while (const dirent* entry = readdir(listing.get())) {
        const std::string_view name = entry->d_name;
        if (tree->size() == kGuardedDirectoriesMax) return;
        if (name == "." || name == ".." || (entry->d_type != DT_DIR && entry->d_type != DT_UNKNOWN)) continue;
        FileDescriptor found(static_cast<int>(syscall(SYS_openat2, directory, entry->d_name, &how, sizeof(how))));
        if (found.open()) tree->push_back(std::move(found));
    }
}

}  // namespace

MountGuard::MountGuard(const std::string& directory) {
    const int found = is_disconnected(directory) ? open_below_mount(directory)
                                                 : open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (found < 0) return;
    struct statfs facts {};
    int flags = 0;
    if (fstatfs(found, &facts) == 0 && facts.f_type != FUSE_SUPER_MAGIC && ioctl(found, FS_IOC_GETFLAGS, &flags) == 0) {
        directory_ = FileDescriptor(found);
    } else {
        close(found);
    }
}

// The journal of the file system below would commit the guard only some seconds later.
bool MountGuard::place() const {
    if (!change_tree(&MountGuard::place_here)) return false;
    fsync(descriptor());
    return true;
}

// The exclusive lock is held only for the moment of lifting, unless another program has taken it.
void MountGuard::claim() const {
    constexpr int kClaimAttemptsMax = 200;
    for (int i = 0; descriptor() >= 0 && i < kClaimAttemptsMax && flock(descriptor(), LOCK_SH | LOCK_NB) != 0; ++i)
        std::this_thread::sleep_for(std::chrono::milliseconds(10));
}

void MountGuard::lift_unless_claimed() const {
    if (descriptor() < 0 || flock(descriptor(), LOCK_EX | LOCK_NB) != 0) return;
    lift();
    flock(descriptor(), LOCK_UN);
}

bool MountGuard::set_immutable(bool is_immutable) const {
    int flags = 0;
    if (ioctl(descriptor(), FS_IOC_GETFLAGS, &flags) != 0) return false;
    if (((flags & FS_IMMUTABLE_FL) != 0) == is_immutable) return true;
    flags ^= FS_IMMUTABLE_FL;
    return ioctl(descriptor(), FS_IOC_SETFLAGS, &flags) == 0;
}

// Breadth first, and only below directories for which `change` succeeds. A guarded directory keeps its entries, so
// lifting finds the directories that placing found.
bool MountGuard::change_tree(bool (MountGuard::*change)() const) const {
    if (!(this->*change)()) return false;
    std::vector<FileDescriptor> tree;
    open_subdirectories(descriptor(), &tree);
    for (size_t next = 0; next < tree.size(); ++next) {
        const MountGuard subdirectory(std::move(tree[next]));
        if ((subdirectory.*change)()) open_subdirectories(subdirectory.descriptor(), &tree);
    }
    return true;
}

bool MountGuard::place_here() const {
    struct stat status {};
    if (descriptor() < 0 || fstat(descriptor(), &status) != 0) return false;
    const mode_t permissions = status.st_mode & kGuardedPermissions;
    // The kubelet could not delete a pod's volume with an immutable directory in it.
    const bool is_in_pod = secure_getenv("KUBERNETES_SERVICE_HOST") != nullptr;
    for (const char* name : kGuardAttributes) {
        // This fails for a directory that an administrator has made immutable.
        if (fgetxattr(descriptor(), name, nullptr, 0) < 0 &&
            fsetxattr(descriptor(), name, &permissions, sizeof(permissions), 0) != 0)
            continue;
        return (!is_in_pod && set_immutable(true)) || fchmod(descriptor(), status.st_mode & ~kGuardedPermissions) == 0;
    }
    return false;
}

bool MountGuard::lift_here() const {
    struct stat status {};
    if (descriptor() < 0 || fstat(descriptor(), &status) != 0) return false;
    for (const char* name : kGuardAttributes) {
        mode_t permissions = 0;
        if (fgetxattr(descriptor(), name, &permissions, sizeof(permissions)) != sizeof(permissions)) continue;
        // Anybody who may write to the directory can set the attribute, so it restores only what is entirely gone.
        if ((status.st_mode & kGuardedPermissions) != 0) permissions = 0;
        return set_immutable(false) &&
               fchmod(descriptor(), status.st_mode | (permissions & kGuardedPermissions)) == 0 &&
               fremovexattr(descriptor(), name) == 0;
    }
    return false;
}

}  // namespace sandstore
