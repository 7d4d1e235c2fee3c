#include "runtime/disk/disk_io.h"

#include <unistd.h>

#include <algorithm>
#include <string>

namespace sandstore {

namespace {
constexpr size_t kZeroBytes = size_t{1} << 20;
}

int sync_descriptor(int number) {
    return uninterrupted([&] { return fsync(number); }) == 0 ? 0 : errno;
}

int write_all(int number, const char* bytes, size_t length, uint64_t offset) {
    while (length > 0) {
        const ssize_t done = uninterrupted([&] { return pwrite(number, bytes, length, static_cast<off_t>(offset)); });
        if (done < 0) return errno;
        bytes += done;
        length -= static_cast<size_t>(done);
        offset += static_cast<uint64_t>(done);
    }
    return 0;
}

int write_zeros(int number, uint64_t from, uint64_t length) {
    static const std::string zeros(kZeroBytes, '\0');
    for (uint64_t done = 0; done < length;) {
        const uint64_t part = std::min<uint64_t>(zeros.size(), length - done);
        if (const int error = write_all(number, zeros.data(), part, from + done)) return error;
        done += part;
    }
    return 0;
}

}  // namespace sandstore
