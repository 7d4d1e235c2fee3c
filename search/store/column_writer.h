// Writes a numeric column (columns.h), holding one block's values and the table of blocks in memory.
//
//   column: blocks, then a ColumnBlockRecord for each. A column without values has neither.
//   block: unless it is dense, each document's end among the values, bit-packed; then the codes, bit-packed
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "search/store/bit_packing.h"
#include "search/store/columns.h"
#include "search/store/paged_file.h"

namespace sandstore::search {

struct ColumnBlockRecord {
    uint64_t value_count() const { return count_and_dense >> 1; }
    bool is_dense() const { return (count_and_dense & 1) != 0; }
    uint64_t code_max() const { return (static_cast<uint64_t>(max) - static_cast<uint64_t>(min)) / divisor; }
    uint32_t end_bits() const { return is_dense() ? 0 : packed_bits_for(value_count()); }
    // At least one bit in a block that is not dense, so that the file's size bounds the number of values.
    uint32_t code_bits() const { return std::max(packed_bits_for(code_max()), is_dense() ? 0U : 1U); }

    uint64_t offset = 0;
    int64_t min = 0;
    int64_t max = 0;
    uint64_t divisor = 1;  // A value is min + divisor * code.
    uint64_t count_and_dense = 0;
};
static_assert(sizeof(ColumnBlockRecord) == 40);

// Sets the record's bounds and divisor, and replaces the values with their codes.
void encode_column_values(std::vector<uint64_t>& values, ColumnBlockRecord* record);

class ColumnWriter {
 public:
    ColumnWriter(PagedWriter* out, uint32_t doc_count, uint32_t block_docs)
        : out_(out), doc_count_(doc_count), block_docs_(block_docs) {}

    // Documents must not fall, nor the values of one document.
    void add(DocId doc, int64_t value) {
        while (doc - first_doc_ >= block_docs_) end_block();
        while (ends_.size() < doc - first_doc_) ends_.push_back(values_.size());
        values_.push_back(static_cast<uint64_t>(value));
    }
    ColumnInfo finish();

 private:
    void end_block();

    PagedWriter* out_;
    uint32_t doc_count_;
    uint32_t block_docs_;
    ColumnInfo info_;
    DocId first_doc_ = 0;         // Of the current block.
    std::vector<uint64_t> ends_;  // Of the documents before the last one added.
    std::vector<uint64_t> values_;
    std::string table_;
    std::string scratch_;
};

}  // namespace sandstore::search
