// Reads and writes that continue until the socket would block: the socket's part of an I/O job (runtime/io_pool.h).
// They may run on any thread, while nothing else uses the channel.
#pragma once

#include <span>

#include "net/channel.h"

namespace sandstore {

struct BulkResult {
    size_t bytes = 0;
    int error = 0;           // The errno after those bytes, such as EAGAIN; 0: none.
    bool is_at_end = false;  // A read found that the peer has closed the connection.
};

BulkResult read_until_blocked(Channel& channel, std::span<char> buffer);
BulkResult write_until_blocked(Channel& channel, std::span<iovec> pieces);  // Modifies `pieces`.

}  // namespace sandstore
