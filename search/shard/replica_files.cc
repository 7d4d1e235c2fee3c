#include "search/shard/replica_files.h"

#include <algorithm>

#include "search/shard/shard.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kCopiedCommitBytesMax = uint64_t{64} << 20;

}  // namespace

ReplicaFiles::ReplicaFiles(FileSystem& files, uint32_t group)
    : files_(files), index_(str_cat("group-", group, "/index")), copy_(index_ + "-copy") {}

void ReplicaFiles::remove_all(const std::string& directory) {
    for (const FileSystem::Entry& file : files_.list(directory)) files_.remove(str_cat(directory, "/", file.name));
    files_.remove_directory(directory);
}

void ReplicaFiles::erase() {
    remove_all(index_);
    remove_all(copy_);
}

void ReplicaFiles::discard_copy() {
    remove_all(copy_);
}

void ReplicaFiles::write_copy(const std::string& name, uint64_t offset, std::string_view bytes) {
    if (name.find('/') != std::string::npos) illegal_argument("invalid file name ", name);
    if (offset == 0) files_.make_directory(copy_);
    files_.write(str_cat(copy_, "/", name), offset, bytes);
}

void ReplicaFiles::verify_copy(const std::vector<std::string>& listed) {
    if (listed.empty()) return;
    const std::string path = str_cat(copy_, "/", Shard::kCopiedCommit);
    const std::string commit = files_.read(path, 0, kCopiedCommitBytesMax);
    files_.remove(path);
    ShardStore::install(files_, copy_, commit);
}

// The commit file, which is the one that was not listed, moves last.
void ReplicaFiles::use_copy(const std::vector<std::string>& listed) {
    remove_all(index_);
    std::vector<FileSystem::Entry> copied = files_.list(copy_);
    if (!copied.empty()) files_.make_directory(index_);
    std::ranges::stable_partition(
        copied, [&](const FileSystem::Entry& file) { return std::ranges::find(listed, file.name) != listed.end(); });
    for (const FileSystem::Entry& file : copied) {
        files_.rename(str_cat(copy_, "/", file.name), str_cat(index_, "/", file.name));
    }
    files_.remove_directory(copy_);
}

}  // namespace sandstore::search
