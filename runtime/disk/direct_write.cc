#include "runtime/disk/direct_write.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/statfs.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <memory>

#include "runtime/check.h"
#include "runtime/disk/disk_files.h"
#include "runtime/disk/disk_io.h"
#include "runtime/disk/payload_source.h"
#include "runtime/payload.h"

namespace sandstore {
namespace {

constexpr uint64_t kDirectPageBytes = 4096;
// Of one system call. It holds the inode lock, so this is also the most that it puts ahead of a small write.
constexpr uint64_t kDirectBufferBytes = 1 << 20;

// Not open if the file system is unsuitable, or the name no longer means `file`.
FileDescriptor open_direct(int directory, const char* name, int file) {
    struct statfs system {};
    if (fstatfs(file, &system) != 0 || (system.f_type != EXT4_SUPER_MAGIC && system.f_type != XFS_SUPER_MAGIC))
        return FileDescriptor();
    FileDescriptor direct(openat(directory, name, O_WRONLY | O_DIRECT | O_NOFOLLOW | O_CLOEXEC));
    struct stat wanted {};
    struct stat found {};
    if (!direct.open() || fstat(file, &wanted) != 0 || fstat(direct.number(), &found) != 0 ||
        wanted.st_dev != found.st_dev || wanted.st_ino != found.st_ino)
        return FileDescriptor();
    return direct;
}

}  // namespace

int write_direct(int directory, const char* name, int file, uint64_t offset, uint64_t length, PayloadSource* source) {
    SANDSTORE_CHECK(length >= kDirectWriteBytesMin, "length=", length);
    const FileDescriptor direct = open_direct(directory, name, file);
    if (!direct.open()) return source->write_to(file, offset, length);
    const uint64_t begin = (offset + kDirectPageBytes - 1) / kDirectPageBytes * kDirectPageBytes;
    const uint64_t end = (offset + length) / kDirectPageBytes * kDirectPageBytes;
    const std::unique_ptr<char, void (*)(void*)> buffer(
        static_cast<char*>(std::aligned_alloc(kDirectPageBytes, std::min(end - begin, kDirectBufferBytes))), std::free);
    if (buffer == nullptr) return source->write_to(file, offset, length);

    if (const int error = source->write_to(file, offset, begin - offset)) return error;
    for (uint64_t at = begin; at < end; at += kDirectBufferBytes) {
        const uint64_t bytes = std::min(end - at, kDirectBufferBytes);
        const Payload piece = source->take(bytes);
        if (piece.size() < bytes) return EINVAL;
        piece.copy_to(0, {buffer.get(), bytes});
        int error = write_all(direct.number(), buffer.get(), bytes, at);
        if (error == EINVAL) error = write_all(file, buffer.get(), bytes, at);  // The disk has larger sectors.
        if (error != 0) return error;
    }
    return source->write_to(file, end, offset + length - end);
}

}  // namespace sandstore
