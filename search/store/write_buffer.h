// The documents that were added since the last refresh. Adding appends each token's number to a log of its field;
// write() sorts the distinct terms once and inverts the logs with a counting sort.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "search/base/document.h"
#include "search/store/interned_keys.h"
#include "search/store/nested_objects.h"
#include "search/store/segment_reader.h"
#include "search/store/segment_writer.h"
#include "search/store/shard_reader.h"
#include "search/store/vectors.h"

namespace sandstore::search {

// Const functions may run concurrently.
class WriteBuffer {
 public:
    struct Document {
        uint64_t record_offset = 0;
        uint32_t record_bytes = 0;
        DocumentVersion version;
        uint32_t id = 0;  // In the InternedKeys.
        bool is_live = true;
    };

    explicit WriteBuffer(uint64_t hash_seed);

    uint32_t doc_count() const { return static_cast<uint32_t>(documents_.size()); }
    uint64_t doc_count_with_nested() const { return doc_count() + (nested_ ? nested_->object_count() : 0); }
    uint32_t live_count() const { return live_count_; }
    uint64_t memory_bytes() const {
        return bytes_ + keys_.memory_bytes() + vectors_.memory_bytes() + (nested_ ? nested_->memory_bytes() : 0);
    }

    // Deletes any buffered document with the same id.
    void add(const StoredDocument& document, std::string_view record, const IndexedDocument& indexed);
    void remove(std::string_view id);
    // The last document with the id, live or not, or null. Valid until the next add().
    const Document* find(std::string_view id) const;
    // From encode_stored_record(). Valid until the next add().
    std::string_view record_of(const Document& document) const {
        return {records_.data() + document.record_offset, document.record_bytes};
    }

    // Writes a segment with all documents, and returns its deletes, or null if there are none. It may take over
    // the dictionary of the last of `earlier` that has one.
    std::shared_ptr<const LiveDocs> write(const StoreOptions& options, std::span<const ShardSegment> earlier,
                                          PagedWriter* out) const;

 private:
    struct Token {
        uint32_t term;
        uint32_t position;
    };
    struct Occurrence {
        DocId doc;
        uint32_t tokens_end;
        uint8_t norm;
    };
    struct Value {
        DocId doc;
        int64_t value;  // A number, or a string's number in the InternedKeys.
    };
    struct Field {
        uint32_t term_set = 0;
        uint32_t string_set = 0;
        IndexedField::Postings postings = IndexedField::Postings::kPositions;  // The least that any document asked for.
        std::vector<Occurrence> occurrences;
        LargeVector<Token> tokens;
        std::vector<Value> numbers;
        std::vector<Value> strings;
    };

    void add_field(DocId doc, const IndexedField& indexed);
    SourceDictionary choose_dictionary(const StoreOptions& options, std::span<const ShardSegment> earlier) const;
    void write_documents(SegmentWriter& writer) const;
    void write_terms(const Field& field, SegmentWriter& writer, std::vector<uint8_t>& norms, FieldInfo* info) const;
    StringColumnInfo write_strings(const Field& field, const SegmentWriter& writer) const;

    InternedKeys keys_;
    uint32_t name_set_;
    uint32_t id_set_;
    LargeVector<Document> documents_;
    LargeVector<char> records_;
    std::vector<DocId> last_docs_;  // By the id's number.
    std::vector<Field> fields_;     // By the name's number.
    uint64_t hash_seed_;
    VectorBuffer vectors_;
    std::unique_ptr<NestedBuffer> nested_;  // Null while there are no objects.
    uint32_t live_count_ = 0;
    uint64_t bytes_ = 0;
};

}  // namespace sandstore::search
