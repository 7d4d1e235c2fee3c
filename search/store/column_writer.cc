#include "search/store/column_writer.h"

#include <numeric>

#include "search/base/bytes.h"

namespace sandstore::search {

void encode_column_values(std::vector<uint64_t>& values, ColumnBlockRecord* record) {
    record->min = INT64_MAX;
    record->max = INT64_MIN;
    for (const uint64_t value : values) {
        record->min = std::min(record->min, static_cast<int64_t>(value));
        record->max = std::max(record->max, static_cast<int64_t>(value));
    }
    uint64_t divisor = 0;
    for (uint64_t& value : values) {
        value -= static_cast<uint64_t>(record->min);
        if (divisor == 0 || (divisor > 1 && value % divisor != 0)) divisor = std::gcd(divisor, value);
    }
    if (divisor <= 1) return;
    record->divisor = divisor;
    for (uint64_t& value : values) value /= divisor;
}

void ColumnWriter::end_block() {
    ColumnBlockRecord record;
    if (!values_.empty()) {
        const uint32_t docs = std::min(block_docs_, doc_count_ - first_doc_);
        ends_.resize(docs, values_.size());
        uint32_t docs_with_values = 0;
        for (uint32_t i = 0; i < docs; ++i) docs_with_values += ends_[i] > (i == 0 ? 0 : ends_[i - 1]) ? 1 : 0;
        record.offset = out_->offset();
        record.count_and_dense = values_.size() << 1 | (docs_with_values == docs && values_.size() == docs ? 1 : 0);
        encode_column_values(values_, &record);

        scratch_.clear();
        pack_bits<uint64_t>(ends_, record.end_bits(), &scratch_);
        pack_bits<uint64_t>(values_, record.code_bits(), &scratch_);
        out_->append(scratch_);

        info_.min = info_.value_count == 0 ? record.min : std::min(info_.min, record.min);
        info_.max = info_.value_count == 0 ? record.max : std::max(info_.max, record.max);
        info_.value_count += values_.size();
        info_.docs_with_values += docs_with_values;
        ends_.clear();
        values_.clear();
    }
    ByteWriter(&table_).fixed(record);
    first_doc_ += block_docs_;
}

ColumnInfo ColumnWriter::finish() {
    if (info_.value_count == 0 && values_.empty()) return {};
    while (first_doc_ < doc_count_) end_block();
    info_.table_offset = out_->offset();
    out_->append(table_);
    return info_;
}

}  // namespace sandstore::search
