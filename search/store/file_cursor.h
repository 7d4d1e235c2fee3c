// Reads ranges of a segment's content, and keeps the last page so that nearby reads need no cache lookup.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "search/store/block_cache.h"

namespace sandstore::search {

class PagedFile;

// So many bytes after the end of every range may be loaded, so that bit unpacking can read whole vectors.
inline constexpr size_t kReadPaddingBytes = 32;

// For one thread. The file must outlive it.
class FileCursor {
 public:
    FileCursor() = default;
    explicit FileCursor(const PagedFile* file) : file_(file) {}

    // The view is valid until the next call, also in a copy of this cursor. Throws corrupt() if the range is outside
    // the file or a checksum is wrong.
    std::string_view read(uint64_t offset, uint64_t length) {
        const uint64_t skip = offset - window_offset_;
        if (skip < window_.size() && length <= window_.size() - skip) return {window_.data() + skip, length};
        return load(offset, length);
    }

 private:
    std::string_view load(uint64_t offset, uint64_t length);

    const PagedFile* file_ = nullptr;
    BlockCache::Block block_;  // Owns the window, unless the file is in memory.
    std::string_view window_;
    uint64_t window_offset_ = 0;
};

}  // namespace sandstore::search
