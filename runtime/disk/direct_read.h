// Reads a file's bytes from the disk, and not what the system has of them in memory: for a check of the disk itself.
// Blocks. Where the file system knows O_DIRECT, what others have in memory stays as it is; elsewhere it is asked to
// forget the range, before and after, which it may or may not do (tmpfs has no disk at all).
#pragma once

#include <cstdint>

#include "runtime/payload.h"

namespace sandstore {

// `directory` is an open descriptor, `name` a file in it that is open as `file` already. Gives an errno; as many bytes
// as there are, at most `length`, are appended to `out`.
int read_from_disk(int directory, const char* name, int file, uint64_t offset, uint64_t length, Payload* out);

}  // namespace sandstore
