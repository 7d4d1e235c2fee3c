#include "apps/node/encrypt_directory.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <stdexcept>
#include <vector>

#include "actors/chunk/volume_format.h"
#include "actors/log/segment_format.h"
#include "actors/log/snapshot_format.h"
#include "runtime/disk/disk_files.h"
#include "runtime/disk/disk_io.h"
#include "runtime/event_runtime.h"
#include "runtime/logging.h"
#include "runtime/private_files.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kGroupsDirectory = "groups";
constexpr std::string_view kTableSnapshotsPrefix = "group-";
constexpr std::string_view kTemporaryName = ".tmp-encrypted";  // As all that nobody lists.
constexpr uint64_t kPieceBytes = 1 << 20;
constexpr uint64_t kSayEveryUs = 10'000'000;

void check(int error, const fs::path& path) {
    if (error != 0) throw std::runtime_error(str_cat("cannot encrypt ", path.string(), ": ", std::strerror(error)));
}

FileDescriptor open_file(const fs::path& path, int flags) {
    FileDescriptor file(::open(path.c_str(), flags | O_NOFOLLOW | O_CLOEXEC, kOwnerOnlyFileMode));
    check(file.open() ? 0 : errno, path);
    return file;
}

// One that is there already, whether it is encrypted or not.
class Source {
 public:
    Source(const fs::path& path, DiskCipher& cipher, FileLocks& locks) : path_(path), file_(open_file(path, O_RDONLY)) {
        header_ = SealedFile::header_of(file_.number());
        struct stat status {};
        check(fstat(file_.number(), &status) == 0 ? 0 : errno, path_);
        length_ = static_cast<uint64_t>(status.st_size);
        if (header_.empty()) return;
        std::shared_ptr<const FileCipher> known = cipher.open(header_);
        check(known ? 0 : EIO, path_);
        sealed_ = std::make_unique<SealedFile>(file_.number(), std::move(known), locks);
        check(sealed_->length(&length_), path_);
    }

    const std::string& header() const { return header_; }
    uint64_t length() const { return length_; }

    std::string read(uint64_t offset) const {
        std::string bytes(std::min(kPieceBytes, length_ - offset), '\0');
        if (sealed_) {
            Payload read;
            check(sealed_->read(offset, bytes.size(), false, &read), path_);
            return read.to_string();
        }
        for (size_t done = 0; done < bytes.size();) {
            const ssize_t part = uninterrupted([&] {
                return pread(file_.number(), bytes.data() + done, bytes.size() - done,
                             static_cast<off_t>(offset + done));
            });
            check(part > 0 ? 0 : part < 0 ? errno : EIO, path_);
            done += static_cast<size_t>(part);
        }
        return bytes;
    }

 private:
    const fs::path path_;
    FileDescriptor file_;
    std::string header_;
    std::unique_ptr<SealedFile> sealed_;
    uint64_t length_ = 0;
};

// Gone with this, unless it has another name by then: a copy that finds no room must not take the last of it.
struct TemporaryFile {
    ~TemporaryFile() { ::unlink(path.c_str()); }
    const fs::path path;
};

// The copy takes the file's place when it is whole and durable.
void replace_with_encrypted(const fs::path& path, const Source& source, DiskCipher& cipher, FileLocks& locks) {
    const TemporaryFile copy{path.parent_path() / kTemporaryName};
    const fs::path& temporary = copy.path;
    const FileDescriptor file = open_file(temporary, O_RDWR | O_CREAT | O_TRUNC);
    std::unique_ptr<SealedFile> sealed;
    check(SealedFile::create(file.number(), cipher, locks, &sealed), temporary);
    for (uint64_t offset = 0; offset < source.length(); offset += kPieceBytes) {
        std::string bytes = source.read(offset);
        const bool is_last = offset + bytes.size() == source.length();
        // What takes no room now takes none then.
        // Every byte equals the next. memcmp is fast even where this file is compiled without optimization.
        const bool is_hole =
            bytes.empty() || (bytes[0] == 0 && std::memcmp(bytes.data(), bytes.data() + 1, bytes.size() - 1) == 0);
        if (is_last || !is_hole) check(sealed->write(offset, bytes), temporary);
    }
    check(sync_descriptor(file.number()), temporary);
    check(::rename(temporary.c_str(), path.c_str()) == 0 ? 0 : errno, path);
    check(sync_descriptor(open_file(path.parent_path(), O_RDONLY | O_DIRECTORY).number()), path);
}

// What a node writes there itself. Traces and the like are others'.
std::vector<fs::path> files_of_node(const fs::path& directory) {
    std::vector<fs::path> files;
    for (const auto& entry : fs::directory_iterator(directory)) {
        const std::string name = entry.path().filename();
        if (entry.is_regular_file() && name.ends_with(".json") && name != kDiskKeysName) files.push_back(entry.path());
        const bool is_ours = name == kLogDirectory || name == kSnapshotDirectory || name == kChunkDirectory ||
                             name == kGroupsDirectory || name.starts_with(kTableSnapshotsPrefix);
        if (!is_ours || !entry.is_directory()) continue;
        for (const auto& inner : fs::recursive_directory_iterator(entry.path())) {
            const bool is_left_over = inner.path().filename().string().starts_with(".tmp-");
            if (inner.is_regular_file() && !is_left_over) files.push_back(inner.path());
        }
    }
    return files;
}

void encrypt_what_is_there(const fs::path& directory, DiskCipher& cipher, Logger& logger) {
    const SystemClock clock;
    FileLocks locks;
    const std::vector<fs::path> files = files_of_node(directory);
    uint64_t said_us = clock.monotonic_us();
    size_t encrypted = 0;
    for (size_t i = 0; i < files.size(); i++) {
        if (!cipher.covers(files[i].string())) continue;  // The node rewrites those while it serves.
        const Source source(files[i], cipher, locks);
        const bool is_chunks = files[i].string().find(str_cat("/", kChunkDirectory, "/")) != std::string::npos;
        const bool is_pages = files[i].extension() == ".ldb";  // Like chunks, too much to rewrite at a start.
        const bool is_done =
            !source.header().empty() && (is_chunks || is_pages || !cipher.is_outdated(source.header()));
        if (is_done || source.length() == 0) continue;
        replace_with_encrypted(files[i], source, cipher, locks);
        encrypted++;
        if (clock.monotonic_us() < said_us + kSayEveryUs) continue;
        said_us = clock.monotonic_us();
        logger.write(LogLevel::kInfo, clock.wall_us(), "main", "Encrypting existing data",
                     {{"directory", directory.string()}, {"files", str_cat(i + 1, " of ", files.size())}});
    }
    if (encrypted == 0) return;
    logger.write(LogLevel::kInfo, clock.wall_us(), "main", "Encrypted existing data",
                 {{"directory", directory.string()}, {"files", std::to_string(encrypted)}});
}

}  // namespace

std::shared_ptr<DiskCipher> cipher_for_directory(const std::string& directory, Logger& logger) {
    std::shared_ptr<DiskCipher> cipher = program_disk_cipher(directory);
    if (!cipher) return nullptr;
    try {
        encrypt_what_is_there(directory, *cipher, logger);
    } catch (const fs::filesystem_error& problem) {
        throw std::runtime_error(str_cat("cannot encrypt ", directory, ": ", problem.code().message()));
    }
    return cipher;
}

}  // namespace sandstore
