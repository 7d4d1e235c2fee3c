// Writes with O_DIRECT, which saves allocating and filling pages of the page cache. Blocks.
//
// The first and last page of a write may be shared with its neighbours, so those still go through the cache. Mixing
// both kinds in one file is safe on ext4 and XFS, whose inode lock keeps a direct and a buffered write apart. Other
// file systems get buffered writes.
#pragma once

#include <cstdint>

namespace sandstore {

class PayloadSource;

// A shorter write saves too little to pay for a wait of its own.
inline constexpr uint64_t kDirectWriteBytesMin = 128 << 10;

// Writes the next `length` bytes of `source`, which still need a sync. `file` is open for writing, and was found as
// `name` in the open `directory`. Falls back to the page cache if direct I/O is not available. Returns an errno, or 0.
int write_direct(int directory, const char* name, int file, uint64_t offset, uint64_t length, PayloadSource* source);

}  // namespace sandstore
