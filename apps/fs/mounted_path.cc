#include "apps/fs/mounted_path.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <filesystem>
#include <fstream>
#include <optional>

#include "runtime/text.h"

namespace sandstore {
namespace {

struct MountedPath {
    std::filesystem::path existing;  // The longest prefix that exists.
    std::string missing;             // The components after it, each with a final slash.
    struct stat facts {};            // Of `existing`.
};

bool is_sandstore_device(dev_t device) {
    const std::string number = str_cat(" ", uint64_t{major(device)}, ":", uint64_t{minor(device)}, " ");
    std::ifstream mounts("/proc/self/mountinfo");
    for (std::string line; std::getline(mounts, line);) {
        if (line.find(number) != std::string::npos && line.find(" - fuse.sandstore ") != std::string::npos) return true;
    }
    return false;
}

std::optional<MountedPath> find_on_mount(const std::string& path) {
    std::error_code error;
    MountedPath found;
    found.existing = std::filesystem::weakly_canonical(std::filesystem::absolute(path, error), error);
    while (::stat(found.existing.c_str(), &found.facts) != 0) {
        if (!found.existing.has_relative_path()) return std::nullopt;
        if (found.existing.has_filename())
            found.missing = str_cat(found.existing.filename().string(), "/", found.missing);
        found.existing = found.existing.parent_path();
    }
    if (!is_sandstore_device(found.facts.st_dev)) return std::nullopt;
    return found;
}

uint64_t local_change_time_us(const struct stat& facts) {
    return static_cast<uint64_t>(facts.st_ctim.tv_sec * 1'000'000 + facts.st_ctim.tv_nsec / 1000);
}

}  // namespace

StorageLocation locate_mounted(const std::string& directory, ClusterTree* cluster) {
    const std::optional<MountedPath> mounted = find_on_mount(directory);
    if (!mounted) return {};
    const std::string path = (mounted->existing / "").string() + mounted->missing;
    if (auto viewed = locate_in_view(path.substr(std::min(path.find("/.buckets/"), path.size())))) return *viewed;
    struct stat other {};
    // Another cluster has the same inode numbers, but other change times. The directory may change concurrently.
    const auto is_it = [&](const pb::Attributes& found) {
        struct statx ignored {};  // The mount's cache may not have another client's change yet.
        ::statx(AT_FDCWD, mounted->existing.c_str(), AT_STATX_FORCE_SYNC, STATX_CTIME, &ignored);
        return found.change_time_us() >= std::max<uint64_t>(local_change_time_us(mounted->facts), 1) &&
               ::stat(mounted->existing.c_str(), &other) == 0 && found.change_time_us() <= local_change_time_us(other);
    };
    StorageLocation where{StorageLocation::kFiles};
    if (cluster != nullptr) where = cluster->locate_inode(mounted->facts.st_ino, is_it);
    where.path += mounted->missing;
    where.is_top = ::stat((path + "..").c_str(), &other) == 0 && other.st_dev != mounted->facts.st_dev;
    return where;
}

}  // namespace sandstore
