#include "net/bulk_io.h"

#include <cerrno>

namespace sandstore {

BulkResult read_until_blocked(Channel& channel, std::span<char> buffer) {
    BulkResult result;
    while (result.bytes < buffer.size() && result.error == 0 && !result.is_at_end) {
        const iovec area{buffer.data() + result.bytes, buffer.size() - result.bytes};
        const bool had_unread = channel.has_unread();  // If so, TLS does not try the socket.
        const ssize_t bytes = channel.read({&area, 1});
        const int error = bytes < 0 ? errno : 0;
        if (bytes > 0) result.bytes += static_cast<size_t>(bytes);
        if (error != EINTR && !(error == EAGAIN && had_unread && !channel.has_unread())) result.error = error;
        result.is_at_end = bytes == 0;
    }
    return result;
}

BulkResult write_until_blocked(Channel& channel, std::span<iovec> pieces) {
    BulkResult result;
    while (!pieces.empty() && result.error == 0) {
        const ssize_t bytes = channel.write(pieces);
        if (bytes < 0) {
            if (errno != EINTR) result.error = errno;
            continue;
        }
        auto left = static_cast<size_t>(bytes);
        result.bytes += left;
        for (; !pieces.empty() && left >= pieces.front().iov_len; pieces = pieces.subspan(1))
            left -= pieces.front().iov_len;
        if (!pieces.empty())
            pieces.front() = {static_cast<char*>(pieces.front().iov_base) + left, pieces.front().iov_len - left};
    }
    return result;
}

}  // namespace sandstore
