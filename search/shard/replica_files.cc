#include "search/shard/replica_files.h"

#include <algorithm>

#include "search/shard/shard.h"
#include "search/store/commit.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kCopiedCommitBytesMax = uint64_t{64} << 20;
constexpr uint64_t kRemainsSectorBytes = 4096;

void check_replica_file_name(const std::string& name) {
    if (name.find('/') != std::string::npos) illegal_argument("invalid file name ", name);
}

}  // namespace

ReplicaFiles::ReplicaFiles(FileSystem& files, uint32_t group)
    : files_(files), index_(str_cat("group-", group, "/index")), copy_(index_ + "-copy") {}

std::string ReplicaFiles::peer_path(uint32_t peer) const {
    return str_cat(index_, "-peer-", peer);
}

std::string ReplicaFiles::set_aside_path(uint32_t number) const {
    return str_cat(index_, "-set-aside-", number);
}

// The commit file is removed first, so a directory that has one is complete.
void ReplicaFiles::remove_all(const std::string& directory) {
    std::vector<FileSystem::Entry> files = files_.list(directory);
    std::ranges::stable_partition(files, [](const FileSystem::Entry& file) { return file.name == kCommitFileName; });
    for (const FileSystem::Entry& file : files) files_.remove(str_cat(directory, "/", file.name));
    files_.remove_directory(directory);
}

// The commit file moves last. So discard_copy() can tell whether use_copy() had finished with the old files.
void ReplicaFiles::move_files(const std::string& from, const std::string& to) {
    std::vector<FileSystem::Entry> files = files_.list(from);
    if (!files.empty()) files_.make_directory(to);
    std::ranges::stable_partition(files, [](const FileSystem::Entry& file) { return file.name != kCommitFileName; });
    for (const FileSystem::Entry& file : files) {
        files_.rename(str_cat(from, "/", file.name), str_cat(to, "/", file.name));
    }
    files_.remove_directory(from);
}

bool ReplicaFiles::has_commit(const std::string& directory) {
    return std::ranges::count(files_.list(directory), kCommitFileName, &FileSystem::Entry::name) > 0;
}

uint64_t ReplicaFiles::recoveries_in(const std::string& directory) {
    StoreDirectory store(files_, directory);
    try {
        const std::optional<std::string> bytes = read_commit_file(store, store.list());
        return bytes ? ShardState::batches_in(CommitRecord::decode(*bytes).user_data) >> ShardState::kRecoveryShift : 0;
    } catch (const Error& error) {
        if (error.type != kCorruptIndex) throw;
        return 0;
    }
}

void ReplicaFiles::erase() {
    remove_all(copy_);
    remove_all(index_);
    for (uint32_t peer = 1; peer <= kPeersMax; ++peer) remove_all(peer_path(peer));
    for (uint32_t number = 1; number <= kSetAsideMax; ++number) remove_all(set_aside_path(number));
}

void ReplicaFiles::discard_copy() {
    // A salvaged copy may be the only one with these documents.
    if (has_commit(copy_) && !has_commit(index_)) move_files(copy_, index_);
    remove_all(copy_);
    for (uint32_t peer = 1; peer <= kPeersMax; ++peer) {
        if (!files_.list(peer_path(peer)).empty()) remove_all(peer_path(peer));
    }
}

void ReplicaFiles::write_copy(const std::string& name, uint64_t offset, std::string_view bytes, uint32_t peer) {
    check_replica_file_name(name);
    if (peer > kPeersMax) illegal_argument("a salvage reads at most ", kPeersMax, " other replicas");
    const std::string directory = peer == 0 ? copy_ : peer_path(peer);
    if (offset == 0) files_.make_directory(directory);
    files_.write(str_cat(directory, "/", name), offset, bytes);
}

void ReplicaFiles::verify_copy(const std::vector<std::string>& listed) {
    if (listed.empty()) return;
    const std::string path = str_cat(copy_, "/", Shard::kCopiedCommit);
    const std::string commit = files_.read(path, 0, kCopiedCommitBytesMax);
    files_.remove(path);
    ShardStore::install(files_, copy_, commit);
}

std::string ReplicaFiles::use_copy(bool has_diverged) {
    const bool may_have_more = has_diverged || recoveries_in(index_) < recoveries_in(copy_);
    std::string set_aside;
    if (may_have_more && !files_.list(index_).empty()) {
        uint32_t number = 1;
        while (number < kSetAsideMax && !files_.list(set_aside_path(number)).empty()) ++number;
        set_aside = set_aside_path(number);
        remove_all(set_aside);
        move_files(index_, set_aside);
    }
    remove_all(index_);
    move_files(copy_, index_);
    discard_copy();
    return set_aside;
}

std::string ReplicaFiles::read_remains(const std::string& name, uint64_t offset) {
    check_replica_file_name(name);
    const auto try_read = [&](uint64_t from, uint64_t length) -> std::optional<std::string> {
        try {
            return files_.read(str_cat(index_, "/", name), from, length);
        } catch (const Error& error) {
            if (error.type != kCorruptIndex) throw;
            return std::nullopt;
        }
    };
    if (std::optional<std::string> whole = try_read(offset, Shard::kFilePartBytes)) return std::move(*whole);
    const std::vector<FileSystem::Entry> files = files_.list(index_);
    const auto file = std::ranges::find(files, name, &FileSystem::Entry::name);
    if (file == files.end()) fail(503, kIoFailure, "the file ", index_, "/", name, " has been removed");
    std::string bytes;
    const uint64_t end = std::min(file->bytes, offset + Shard::kFilePartBytes);
    for (uint64_t at = offset; at < end; at += kRemainsSectorBytes) {
        const uint64_t length = std::min(kRemainsSectorBytes, end - at);
        bytes += try_read(at, length).value_or("");
        bytes.resize(at + length - offset);
    }
    return bytes;
}

}  // namespace sandstore::search
