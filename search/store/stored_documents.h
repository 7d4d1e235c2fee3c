// Stored documents, in blocks that zstd compresses. A column maps each document to its location: the block's offset
// times kStoredBlockDocsMax, plus the document's place in the block. Blocks name no document numbers, so a merge can
// copy them as they are.
//
//   block: u8 documents, u32 bytes of the records, u32 compressed bytes (0: not compressed), data
//   record: a string that holds signed varints version and seq_no, strings id and routing, and the source
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "search/base/document.h"
#include "search/store/file_cursor.h"
#include "search/store/paged_file.h"

struct ZSTD_CCtx_s;

namespace sandstore::search {

inline constexpr uint32_t kStoredBlockDocsMax = 128;
inline constexpr uint32_t kStoredRecordBytesMax = 32 << 20;
inline constexpr uint32_t kStoredBlockTargetBytesMax = 1 << 20;

std::string encode_stored_record(const StoredDocument& document);
StoredDocument decode_stored_record(std::string_view record);

// The record at `location`, through the file's cache of decompressed blocks.
StoredDocument read_stored_document(const PagedFile& file, uint64_t location);

// One block of a file, for one thread. Throws corrupt() for damaged bytes.
class StoredBlock {
 public:
    StoredBlock(const PagedFile& file, uint64_t offset);

    uint32_t doc_count() const { return doc_count_; }
    uint32_t record_bytes() const { return record_bytes_; }
    bool is_compressed() const { return compressed_bytes_ != 0; }
    std::string_view encoded();  // The whole block. Valid until the next call.
    std::string records();

 private:
    FileCursor cursor_;
    uint64_t offset_;
    uint32_t doc_count_ = 0;
    uint32_t record_bytes_ = 0;
    uint32_t compressed_bytes_ = 0;
};

class StoredWriter {
 public:
    struct Written {
        uint64_t offset = 0;
        uint32_t doc_count = 0;
    };

    StoredWriter(PagedWriter* out, uint32_t block_bytes) : out_(out), block_bytes_(block_bytes) {}

    void add(std::string_view record);
    // Whether the block is full enough to be copied instead of being recompressed with its neighbors.
    bool should_copy(const StoredBlock& block) const;
    void copy(StoredBlock& block);
    std::vector<Written> finish();

 private:
    struct FreeContext {
        void operator()(ZSTD_CCtx_s* context) const;
    };
    void end_block();

    PagedWriter* out_;
    uint32_t block_bytes_;
    uint32_t doc_count_ = 0;
    std::string records_;
    std::string compressed_;
    std::unique_ptr<ZSTD_CCtx_s, FreeContext> context_;
    std::vector<Written> written_;
};

}  // namespace sandstore::search
