// Stored documents, in blocks that zstd compresses. A column maps each document to its location: the block's offset
// times kStoredBlockDocsMax, plus the document's place in the block. Blocks name no document numbers, so a merge can
// copy them as they are.
//
//   block: u8 documents, u32 bytes of the records, u32 compressed bytes (0: not compressed), data
//   block that uses the segment's dictionary (source_dictionary.h): u8 128 + documents, the two sizes as varints, data
//   record: a string that holds signed varints version and seq_no, strings id and routing, and the source
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "search/base/document.h"
#include "search/store/file_cursor.h"
#include "search/store/live_docs.h"
#include "search/store/paged_file.h"
#include "search/store/source_dictionary.h"

namespace sandstore::search {

class SegmentReader;

inline constexpr uint32_t kStoredBlockDocsMax = 128;
inline constexpr uint32_t kStoredRecordBytesMax = 32 << 20;
inline constexpr uint32_t kStoredBlockTargetBytesMax = 1 << 20;

std::string encode_stored_record(const StoredDocument& document);
StoredDocument decode_stored_record(std::string_view record);

// Reads the record at `location`, and caches its block if that has several more.
StoredDocument read_stored_document(const PagedFile& file, uint64_t location);
// Like SegmentReader::document(), but if the source has `mark`, that and the rest are replaced by `ending`. Of a
// large document, little of the rest is decompressed.
StoredDocument read_document_until(const SegmentReader& segment, DocId doc, std::string_view mark,
                                   std::string_view ending);

// One block of a file, for one thread. Throws corrupt() for damaged bytes.
class StoredBlock {
 public:
    StoredBlock(const PagedFile& file, uint64_t offset);

    uint32_t doc_count() const { return doc_count_; }
    uint32_t record_bytes() const { return record_bytes_; }
    bool is_compressed() const { return compressed_bytes_ != 0; }
    std::string_view encoded();  // The whole block. Valid until the next call.
    std::string records(const std::function<bool(std::string_view)>& is_enough = {});  // See decompress_sources().

 private:
    const PagedFile& file_;
    FileCursor cursor_;
    uint64_t offset_;
    bool uses_dictionary_ = false;
    uint32_t header_bytes_ = 0;
    uint32_t doc_count_ = 0;
    uint32_t record_bytes_ = 0;
    uint32_t compressed_bytes_ = 0;
};

class StoredWriter {
 public:
    // Before the segment's header is written.
    StoredWriter(PagedWriter* out, uint32_t block_bytes)
        : out_(out), block_bytes_(block_bytes), is_nested_(out->offset() > 0) {}

    // A segment of nested objects has no dictionary: readers look for one at the start of the file.
    bool is_nested() const { return is_nested_; }
    // Only directly after the segment's header. An empty dictionary changes nothing.
    void use_dictionary(const SourceDictionary& dictionary);
    void add(std::string_view record);
    // Whether the block is full enough to be copied instead of being recompressed with its neighbors. For these two,
    // its segment must have the same dictionary, or like this one none.
    bool should_copy(const StoredBlock& block) const;
    void copy(StoredBlock& block);
    std::vector<uint64_t> finish();  // Returns the location of each block's last document.

 private:
    void end_block();
    void note_block(uint32_t doc_count);

    PagedWriter* out_;
    uint32_t block_bytes_;
    bool is_nested_;
    uint32_t block_docs_max_ = kStoredBlockDocsMax;
    bool has_dictionary_ = false;
    uint32_t doc_count_ = 0;
    std::string records_;
    std::optional<SourceCompressor> compressor_;
    std::vector<uint64_t> written_;
};

}  // namespace sandstore::search
