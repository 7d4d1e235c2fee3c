#include "runtime/disk/disk_usage.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <memory>

namespace sandstore {
namespace {

constexpr uint64_t kStatBlockBytes = 512;
constexpr int kUsageDepthMax = 8;

DiskUsage::Use use_of_path(std::string_view path) {
    if (path.starts_with("group")) path.remove_prefix(path.find('/') + 1);
    if (path.starts_with("log/")) return DiskUsage::kLogs;
    if (path.starts_with("chunks/")) return DiskUsage::kChunks;
    if (path.starts_with("index/")) return DiskUsage::kSegments;
    if (path.starts_with("snapshots/pages-")) return DiskUsage::kPages;
    if (path.starts_with("snapshots/incoming.")) return DiskUsage::kTransfers;
    return path.starts_with("snapshots/") ? DiskUsage::kSnapshots : DiskUsage::kOther;
}

}  // namespace

void DiskUsage::add_file(std::string_view path, uint64_t bytes) {
    const Use use = use_of_path(path);
    bytes_.at(use) += bytes;
    largest_bytes_.at(use) = std::max(largest_bytes_.at(use), bytes);
}

void DiskUsage::add_directory(int directory, const std::string& prefix) {
    struct stat top {};
    if (fstat(directory, &top) != 0 || std::ranges::count(prefix, '/') > kUsageDepthMax) return;
    const int opened = openat(directory, ("./" + prefix).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (opened < 0) return;
    const std::unique_ptr<DIR, int (*)(DIR*)> stream(fdopendir(opened), closedir);
    if (stream == nullptr) return void(close(opened));
    while (const dirent* entry = readdir(stream.get())) {
        const std::string name = entry->d_name;
        struct stat file {};
        if (name == "." || name == ".." || fstatat(opened, name.c_str(), &file, AT_SYMLINK_NOFOLLOW) != 0) continue;
        if (S_ISDIR(file.st_mode)) {
            if (file.st_dev == top.st_dev) add_directory(directory, prefix + name + "/");
        } else if (file.st_nlink != 0) {
            add_file(prefix + name, static_cast<uint64_t>(file.st_blocks) * kStatBlockBytes / file.st_nlink);
        }
    }
}

void DiskUsage::fill(pb::DiskReply* reply) const {
    for (size_t use = 0; use < kUses; ++use) {
        pb::DiskUse& added = *reply->add_uses();
        added.set_use(std::string(kNames.at(use)));
        added.set_bytes(bytes_.at(use));
        added.set_largest_file_bytes(largest_bytes_.at(use));
    }
}

}  // namespace sandstore
