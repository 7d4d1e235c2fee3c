// Columns (doc values): each document's values of one field, for sorting, ranges and aggregations. They include deleted
// documents. The objects here are cheap cursors for one thread, which the segment must outlive. They read documents in
// any order, fastest in rising order, and throw corrupt() for damaged bytes. Even then, no value is outside the
// column's minimum and maximum, so an ordinal is always a safe array index.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "search/store/dictionary.h"
#include "search/store/file_cursor.h"
#include "search/store/live_docs.h"
#include "search/store/store_options.h"

namespace sandstore::search {

struct ColumnInfo {
    bool operator==(const ColumnInfo&) const = default;

    uint32_t docs_with_values = 0;
    uint64_t value_count = 0;
    int64_t min = 0;
    int64_t max = 0;
    uint64_t table_offset = 0;
};

// A run of consecutive documents.
struct ColumnBlock {
    DocId first_doc = 0;
    DocId end_doc = 0;         // Exclusive.
    uint64_t value_count = 0;  // If 0, `min` and `max` mean nothing.
    int64_t min = 0;
    int64_t max = 0;
    bool is_dense = false;  // Every document has exactly one value.
};

// The values of a list of documents.
struct ColumnValues {
    std::span<const int64_t> of(size_t index) const {
        return {values.data() + starts[index], starts[index + 1] - starts[index]};
    }

    std::vector<int64_t> values;
    std::vector<uint32_t> starts;  // One per document, and then values.size().
};

// A document's values are sorted and may repeat. A field that the segment lacks gives a column without values.
class NumericColumn {
 public:
    NumericColumn() = default;  // Only to be assigned to.
    NumericColumn(const PagedFile* file, uint32_t doc_count, uint32_t block_docs, const ColumnInfo& info);

    bool empty() const { return info_.value_count == 0; }
    uint32_t docs_with_values() const { return info_.docs_with_values; }
    uint64_t value_count() const { return info_.value_count; }
    int64_t min() const { return info_.min; }  // These two mean nothing if empty().
    int64_t max() const { return info_.max; }
    bool is_single_valued() const { return info_.value_count == info_.docs_with_values; }  // At most one value each.
    bool is_dense() const { return is_single_valued() && info_.docs_with_values == doc_count_; }  // Exactly one each.

    std::span<const int64_t> values(DocId doc);  // Valid until the next call.
    std::optional<int64_t> first(DocId doc);     // The lowest value.

    // Replaces `out` with the values of `docs`.
    void read(std::span<const DocId> docs, ColumnValues* out);
    // Only if is_dense(): writes one value per document.
    void read_dense(std::span<const DocId> docs, int64_t* out);
    // Appends the values of the documents from `docs[row]` on to `values`, and for each its document's index in `docs`
    // to `rows`. `*size` is the number of elements in use in both. Returns the row for which they had no more room.
    size_t read_flat(std::span<const DocId> docs, size_t row, std::span<int64_t> values, uint32_t* rows, size_t* size);

    // Block `i` starts at document `i * block_docs()`. block() reads no values.
    uint32_t block_docs() const { return 1U << block_shift_; }
    uint32_t block_count() const { return (doc_count_ + block_docs() - 1) >> block_shift_; }
    ColumnBlock block(uint32_t index);
    // Writes the block's documents that have a value in [low, high] to `out`, which has room for kColumnBlockDocsMax,
    // and returns their number. Reads no values if the block's bounds decide.
    uint32_t match_range(uint32_t index, int64_t low, int64_t high, DocId* out);

 private:
    friend struct ColumnRun;

    void read_dense_blocks(std::span<const DocId> docs, int64_t* out);
    void read_header(uint32_t index);
    void load(uint32_t index);
    uint32_t locate(DocId doc);
    std::pair<uint64_t, uint64_t> value_range(uint32_t slot) const;
    int64_t value_at(uint64_t index) const;

    const PagedFile* file_ = nullptr;
    ColumnInfo info_;
    uint32_t doc_count_ = 0;
    uint32_t block_shift_ = 0;
    FileCursor table_cursor_;
    FileCursor data_cursor_;

    uint32_t header_index_ = UINT32_MAX;
    ColumnBlock header_;
    uint64_t data_offset_ = 0;
    uint64_t divisor_ = 1;  // A value is header_.min + divisor_ * code.
    uint64_t code_max_ = 0;
    uint32_t code_bits_ = 0;
    uint32_t end_bits_ = 0;
    uint32_t loaded_docs_ = 0;  // 0 while only the header has been read.
    const char* ends_ = nullptr;
    const char* codes_ = nullptr;
    std::vector<int64_t> values_;
};

// Strings as ordinals: their ranks among the segment's distinct values. A document's ordinals are sorted and unique.
class StringColumn {
 public:
    StringColumn() = default;  // Only to be assigned to.
    StringColumn(NumericColumn ordinals, DictionaryCursor dictionary)
        : ordinals_(std::move(ordinals)), dictionary_(std::move(dictionary)) {}

    NumericColumn& ordinals() { return ordinals_; }
    DictionaryCursor& dictionary() { return dictionary_; }  // Moved by the three lookups below.
    uint64_t size() const { return dictionary_.size(); }    // The number of distinct values.

    // `ordinal` is below size(). The view is valid until the next lookup. Rising ordinals are fastest.
    std::string_view value(uint64_t ordinal);
    std::optional<uint64_t> find(std::string_view value);
    uint64_t lower_bound(std::string_view value);  // The first ordinal whose value is not lower, or size().

 private:
    NumericColumn ordinals_;
    DictionaryCursor dictionary_;
};

}  // namespace sandstore::search
