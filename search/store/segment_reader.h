// One immutable segment, in a file or in memory. It knows nothing of deletes; those are in shard_reader.h.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "search/base/document.h"
#include "search/store/columns.h"
#include "search/store/dictionary.h"
#include "search/store/norms.h"
#include "search/store/postings.h"
#include "search/store/segment_info.h"

namespace sandstore::search {

// The terms of one field, with the moves of a DictionaryCursor: next(), seek() and seek_exact().
class TermCursor : public DictionaryCursor {
 public:
    TermCursor() = default;  // Without terms.
    TermCursor(const PagedFile* file, const FieldInfo& field)
        : DictionaryCursor(file, &field.terms), postings_(field.postings) {}

    std::string_view term() const { return key(); }
    TermInfo info() const { return decode_term_info(payload(), postings_); }

 private:
    IndexedField::Postings postings_ = IndexedField::Postings::kDocuments;
};

struct DocumentVersion {
    int64_t version = 0;
    int64_t seq_no = 0;
};

// Thread-safe. The cursors that it returns are for one thread, and it must outlive them. A field that the segment lacks
// behaves as one without terms or values. Reads throw corrupt() for damaged bytes, and pass on the FileSystem's errors.
// A DocId argument must be below doc_count().
class SegmentReader {
 public:
    explicit SegmentReader(std::shared_ptr<const PagedFile> file);
    // For nested objects: the segment that ends at `end`, or one without documents if that is 0.
    SegmentReader(std::shared_ptr<const PagedFile> file, uint64_t end, uint32_t level);

    uint32_t doc_count() const { return info_.doc_count; }  // At least 1. Includes deleted documents.
    // The segment of its nested objects (nested_objects.h), or null.
    const std::shared_ptr<const SegmentReader>& nested() const { return nested_; }
    uint64_t doc_count_with_nested() const { return doc_count() + (nested_ ? nested_->doc_count_with_nested() : 0); }
    std::shared_ptr<const SegmentReader> without_documents() const;

    std::span<const FieldInfo> fields() const { return info_.fields; }  // Sorted by name.
    const FieldInfo* field(std::string_view name) const;                // Null if no document has it.

    TermCursor terms(std::string_view field) const;
    std::optional<TermInfo> find_term(std::string_view field, std::string_view term) const;
    Postings postings(const TermInfo& term) const;  // TermInfo{} gives an empty list, ready for reset().
    // The documents whose IndexedDocument listed the field, even without terms or values: for the exists query.
    Postings docs_with_field(std::string_view field) const;

    NumericColumn numbers(std::string_view field) const;
    StringColumn strings(std::string_view field) const;

    // Dense columns, which are cheaper than document(). ids().dictionary() iterates over the ids in order.
    NumericColumn versions() const { return column(info_.versions); }
    NumericColumn seq_nos() const { return column(info_.seq_nos); }
    StringColumn ids() const { return column(info_.ids); }
    std::string id(DocId doc) const;
    DocumentVersion version(DocId doc) const;

    // The last document with this id, which may be deleted. Earlier ones are always deleted.
    std::optional<DocId> find_id(std::string_view id) const;
    StoredDocument document(DocId doc) const;  // Decompresses a block, unless it is cached.

    bool is_in_memory() const;
    uint64_t bytes() const;                                  // Of the file, or of the content in memory.
    uint64_t memory_bytes() const { return memory_bytes_; }  // Not counting the BlockCache.

    // For the store itself.
    const SegmentInfo& info() const { return info_; }
    const PagedFile& file() const { return *file_; }
    NumericColumn column(const ColumnInfo& info) const;
    StringColumn column(const StringColumnInfo& info) const;

 private:
    void open(uint64_t end, uint32_t level);

    std::shared_ptr<const PagedFile> file_;
    std::shared_ptr<const SegmentReader> nested_;
    SegmentInfo info_;
    uint64_t memory_bytes_ = 0;
};

}  // namespace sandstore::search
