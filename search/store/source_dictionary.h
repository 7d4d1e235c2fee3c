// A zstd dictionary for a segment's stored documents. With one, blocks of about one document compress as well as blocks
// of 16 KiB do without, so fetching a hit decompresses little more than that hit.
//
// A segment takes over the dictionary of its predecessors while that still fits its documents, so most merges can copy
// compressed blocks. The dictionary, if there is one, directly follows the segment's header:
//
//   dictionary: a zero byte (no block starts with one), u32 block bytes, u32 size in percent, u32 length, the content
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "search/store/paged_file.h"

struct ZSTD_CCtx_s;

namespace sandstore::search {

struct SourceDictionary {
    // Returns an empty one if the segment has none. Throws corrupt().
    static SourceDictionary of_segment(const PagedFile& file);
    // Returns `inherited` if it suits a new segment, otherwise a new one, or an empty one if none can be made.
    // `record_at` returns one of the segment's `records`.
    static SourceDictionary choose(SourceDictionary inherited, uint32_t records,
                                   const std::function<std::string(uint32_t)>& record_at);

    bool empty() const { return content.empty(); }
    void write(PagedWriter* out) const;

    uint32_t block_bytes = 0;   // A block ends once it has this size, before compression.
    uint32_t size_percent = 0;  // Of its samples with the dictionary, relative to large blocks without one.
    std::string content;
};

// For one thread.
class SourceCompressor {
 public:
    explicit SourceCompressor(std::string_view dictionary);  // Copies it. Empty: none.

    // Valid until the next call. Empty if compression does not make the bytes shorter.
    std::string_view compress(std::string_view bytes);

 private:
    struct FreeContext {
        void operator()(ZSTD_CCtx_s* context) const;
    };

    std::unique_ptr<ZSTD_CCtx_s, FreeContext> context_;
    std::string buffer_;
};

// Decompresses a block of `file` that has `size` bytes. Keeps the dictionary in the file's cache. Throws corrupt().
// If `is_enough` is given, it sees a growing beginning of the block, and the first that it accepts is returned.
std::string decompress_sources(const PagedFile& file, std::string_view compressed, size_t size, bool uses_dictionary,
                               const std::function<bool(std::string_view)>& is_enough = {});

}  // namespace sandstore::search
