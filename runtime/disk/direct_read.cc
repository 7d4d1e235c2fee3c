#include "runtime/disk/direct_read.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <memory>

namespace sandstore {

namespace {

constexpr uint64_t kAlignment = 4096;  // Of place, length and memory: enough for every disk.

// So many bytes, or fewer at the end of the file; below 0: -errno.
int64_t read_aligned(int file, char* buffer, uint64_t offset, uint64_t length) {
    uint64_t done = 0;
    while (done < length) {
        const ssize_t part = pread(file, buffer + done, length - done, static_cast<off_t>(offset + done));
        if (part < 0 && errno == EINTR) continue;
        if (part < 0) return -errno;
        done += static_cast<uint64_t>(part);
        if (part == 0 || done % kAlignment != 0) break;  // The end of the file.
    }
    return static_cast<int64_t>(done);
}

}  // namespace

int read_from_disk(int directory, const char* name, int file, uint64_t offset, uint64_t length, Payload* out) {
    if (length == 0) return 0;
    const uint64_t begin = offset / kAlignment * kAlignment;
    const uint64_t span = (offset + length - begin + kAlignment - 1) / kAlignment * kAlignment;
    const std::shared_ptr<char> buffer(static_cast<char*>(std::aligned_alloc(kAlignment, span)), std::free);
    if (buffer == nullptr) return ENOMEM;

    int64_t there = -EINVAL;
    const int direct = openat(directory, name, O_RDONLY | O_DIRECT | O_NOFOLLOW | O_CLOEXEC);
    if (direct < 0 && errno != EINVAL) return errno;
    if (direct >= 0) {
        there = read_aligned(direct, buffer.get(), begin, span);
        close(direct);
    }
    if (there == -EINVAL) {  // No O_DIRECT here.
        const auto forget = [&] {
            posix_fadvise(file, static_cast<off_t>(begin), static_cast<off_t>(span), POSIX_FADV_DONTNEED);
        };
        forget();
        there = read_aligned(file, buffer.get(), begin, span);
        forget();
    }
    if (there < 0) return static_cast<int>(-there);
    const uint64_t skipped = std::min(offset - begin, static_cast<uint64_t>(there));
    const uint64_t wanted = std::min(length, static_cast<uint64_t>(there) - skipped);
    out->append(Payload::view_of(buffer, std::string_view(buffer.get() + skipped, wanted)));
    return 0;
}

}  // namespace sandstore
