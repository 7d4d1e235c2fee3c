#include "runtime/disk/copy_on_write.h"

#include <fcntl.h>
#include <linux/btrfs.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/vfs.h>

#include <cstdint>
#include <filesystem>
#include <system_error>

#include "runtime/disk/disk_files.h"

namespace sandstore {

namespace {

bool is_single_device_btrfs(int directory) {
    struct statfs file_system {};
    if (fstatfs(directory, &file_system) != 0 || static_cast<uint32_t>(file_system.f_type) != BTRFS_SUPER_MAGIC)
        return false;
    btrfs_ioctl_fs_info_args info{};
    return ioctl(directory, BTRFS_IOC_FS_INFO, &info) == 0 && info.num_devices == 1;
}

bool may_have_subdirectories(const std::string& directory) {
    std::error_code error;
    for (std::filesystem::directory_iterator entry(directory, error), end; !error && entry != end;
         entry.increment(error)) {
        if (entry->is_directory(error)) return true;
    }
    return static_cast<bool>(error);
}

}  // namespace

bool disable_copy_on_write(const std::string& directory) {
    const FileDescriptor opened(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!opened.open() || !is_single_device_btrfs(opened.number()) || may_have_subdirectories(directory)) return false;
    int attributes = 0;
    if (ioctl(opened.number(), FS_IOC_GETFLAGS, &attributes) != 0) return false;
    attributes |= FS_NOCOW_FL;
    return ioctl(opened.number(), FS_IOC_SETFLAGS, &attributes) == 0;
}

}  // namespace sandstore
