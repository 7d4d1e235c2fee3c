// The format is described in column_writer.h.
#include "search/store/columns.h"

#include <numeric>
#include <utility>

#include "runtime/check.h"
#include "search/base/bytes.h"
#include "search/base/error.h"
#include "search/store/column_run.h"
#include "search/store/column_writer.h"

namespace sandstore::search {

namespace {

[[noreturn]] void damaged_column(std::string_view problem) {
    corrupt("a segment's column has ", problem);
}

// What read_flat() writes to.
struct FlatColumnOutput {
    // Appends the values of the rows from `row` up to `end_row`, and returns the row at which it stopped. `range_of`
    // gives the indexes of a row's values, and `value_at` the value at an index.
    template <typename RangeOf, typename ValueAt>
    size_t append(size_t row, size_t end_row, RangeOf range_of, ValueAt value_at) const {
        constexpr uint64_t kAtOnce = 4;  // Surplus entries are overwritten, which is faster than a mispredicted loop.
        size_t end = *size;
        for (; row < end_row; ++row) {
            const auto [first, last] = range_of(row);
            if (last - first + kAtOnce > values.size() - end) break;
            uint64_t done = 0;
#ifdef __clang__  // g++ does not unroll this loop, and rejects the pragma.
#pragma unroll 1
#endif
            do {
#pragma GCC unroll 4
                for (uint64_t i = 0; i < kAtOnce; ++i) {
                    values[end + done + i] = static_cast<int64_t>(first + done + i);
                    rows[end + done + i] = static_cast<uint32_t>(row);
                }
            } while ((done += kAtOnce) < last - first);
            end += last - first;
        }
        for (size_t at = std::exchange(*size, end); at < end; ++at) values[at] = value_at(values[at]);
        return row;
    }

    std::span<int64_t> values;
    uint32_t* rows;
    size_t* size;
};

}  // namespace

NumericColumn::NumericColumn(const PagedFile* file, uint32_t doc_count, uint32_t block_docs, const ColumnInfo& info)
    : file_(file),
      info_(info),
      doc_count_(doc_count),
      block_shift_(std::countr_zero(block_docs)),
      table_cursor_(file),
      data_cursor_(file) {}

void NumericColumn::read_header(uint32_t index) {
    if (index == header_index_) return;
    SANDSTORE_CHECK(index < block_count(), "block=", index, " documents=", doc_count_);
    ColumnBlockRecord record;
    if (!empty()) {
        const uint64_t offset = info_.table_offset + uint64_t{index} * sizeof(record);
        record = ByteReader(table_cursor_.read(offset, sizeof(record))).fixed<ColumnBlockRecord>();
    }
    const DocId first_doc = index << block_shift_;
    const uint32_t docs = std::min(block_docs(), doc_count_ - first_doc);
    const uint64_t count = record.value_count();
    const bool has_valid_bounds = info_.min <= record.min && record.min <= record.max && record.max <= info_.max;
    if (record.divisor == 0 || count > info_.value_count || (count > 0 && !has_valid_bounds) ||
        (record.is_dense() ? count != docs : is_dense())) {
        damaged_column("an invalid block");
    }
    header_index_ = index;
    header_ = {first_doc, first_doc + docs, count, record.min, record.max, record.is_dense()};
    data_offset_ = record.offset;
    divisor_ = record.divisor;
    code_max_ = record.code_max();
    code_bits_ = record.code_bits();
    end_bits_ = record.end_bits();
    loaded_docs_ = 0;
}

void NumericColumn::load(uint32_t index) {
    read_header(index);
    if (loaded_docs_ != 0) return;
    const uint32_t docs = header_.end_doc - header_.first_doc;
    if (header_.value_count > 0) {
        const uint64_t end_bytes = packed_bytes(docs, end_bits_);
        ends_ = data_cursor_.read(data_offset_, end_bytes + packed_bytes(header_.value_count, code_bits_)).data();
        codes_ = ends_ + end_bytes;
    }
    loaded_docs_ = docs;
}

// Loads the document's block, and returns its place in it.
inline uint32_t NumericColumn::locate(DocId doc) {
    if (doc - header_.first_doc >= loaded_docs_) {
        SANDSTORE_CHECK(doc < doc_count_, "doc=", doc, " documents=", doc_count_);
        load(doc >> block_shift_);
    }
    return doc - header_.first_doc;
}

inline std::pair<uint64_t, uint64_t> NumericColumn::value_range(uint32_t slot) const {
    if (header_.is_dense) return {slot, slot + 1};
    if (header_.value_count == 0) return {0, 0};
    const uint64_t begin = slot == 0 ? 0 : packed_at(ends_, slot - 1, end_bits_);
    const uint64_t end = packed_at(ends_, slot, end_bits_);
    if (begin > end || end > header_.value_count || (end - begin > 1 && is_single_valued())) {
        damaged_column("an invalid number of values");
    }
    return {begin, end};
}

inline int64_t NumericColumn::value_at(uint64_t index) const {
    const uint64_t code = packed_at(codes_, index, code_bits_);
    if (code > code_max_) damaged_column("a value above its maximum");
    return static_cast<int64_t>(static_cast<uint64_t>(header_.min) + code * divisor_);
}

std::span<const int64_t> NumericColumn::values(DocId doc) {
    const auto [begin, end] = value_range(locate(doc));
    if (values_.size() < end - begin) values_.resize(end - begin);
    for (uint64_t i = begin; i < end; ++i) values_[i - begin] = value_at(i);
    return {values_.data(), end - begin};
}

std::optional<int64_t> NumericColumn::first(DocId doc) {
    const auto [begin, end] = value_range(locate(doc));
    if (begin == end) return std::nullopt;
    return value_at(begin);
}

void NumericColumn::read(std::span<const DocId> docs, ColumnValues* out) {
    out->starts.resize(docs.size() + 1);
    if (is_dense()) {
        std::iota(out->starts.begin(), out->starts.end(), 0);
        out->values.resize(docs.size());
        return read_dense(docs, out->values.data());
    }
    out->values.clear();
    out->starts[0] = 0;
    for (size_t i = 0; i < docs.size(); ++i) {
        const auto [begin, end] = value_range(locate(docs[i]));
        for (uint64_t index = begin; index < end; ++index) out->values.push_back(value_at(index));
        out->starts[i + 1] = static_cast<uint32_t>(out->values.size());
    }
}

size_t NumericColumn::read_flat(std::span<const DocId> docs, size_t row, std::span<int64_t> values, uint32_t* rows,
                                size_t* size) {
    const FlatColumnOutput out = {values, rows, size};
    while (row < docs.size()) {
        std::span<const DocId> part = docs.subspan(row);
        const auto run = is_dense() ? nullptr : ColumnRun::find(this, &part);
        const size_t part_end = row + part.size();
        if (run != nullptr) {
            const auto range_of = [docs, starts = run->starts.data(), first_doc = run->first_doc](size_t at) {
                const size_t slot = docs[at] - first_doc;
                return std::pair<uint64_t, uint64_t>(starts[slot], starts[slot + 1]);
            };
            row = out.append(row, part_end, range_of, run->values);
            if (row < part_end) return row;
        }
        while (row < part_end) {
            const DocId first_doc = docs[row] - locate(docs[row]);
            size_t block_end = row + 1;
            while (block_end < part_end && docs[block_end] - first_doc < loaded_docs_) ++block_end;
            const auto range_of = [this, docs, first_doc](size_t at) { return value_range(docs[at] - first_doc); };
            row = out.append(row, block_end, range_of, [this](uint64_t index) { return value_at(index); });
            if (row < block_end) return row;
        }
    }
    return row;
}

void NumericColumn::read_dense(std::span<const DocId> docs, int64_t* out) {
    SANDSTORE_CHECK(is_dense(), "values=", info_.value_count, " documents=", doc_count_);
    while (!docs.empty()) {
        std::span<const DocId> part = docs;
        if (const auto run = ColumnRun::find(this, &part)) {
            const ColumnRun::Values values = run->values;
            const DocId first_doc = run->first_doc;
            for (size_t i = 0; i < part.size(); ++i) out[i] = values(part[i] - first_doc);
        } else {
            read_dense_blocks(part, out);
        }
        docs = docs.subspan(part.size());
        out += part.size();
    }
}

void NumericColumn::read_dense_blocks(std::span<const DocId> docs, int64_t* out) {
    for (size_t i = 0; i < docs.size();) {
        locate(docs[i]);
        // Local copies stay in registers, although `out` could alias the members.
        const DocId first_doc = header_.first_doc;
        const uint32_t loaded_docs = loaded_docs_;
        const auto min = static_cast<uint64_t>(header_.min);
        const uint64_t divisor = divisor_;
        const uint32_t bits = code_bits_;
        const char* codes = codes_;
        uint64_t highest = 0;
        for (; i < docs.size() && docs[i] - first_doc < loaded_docs; ++i) {
            const uint64_t code = packed_at(codes, docs[i] - first_doc, bits);
            highest = std::max(highest, code);
            out[i] = static_cast<int64_t>(min + code * divisor);
        }
        if (highest > code_max_) damaged_column("a value above its maximum");
    }
}

ColumnBlock NumericColumn::block(uint32_t index) {
    read_header(index);
    return header_;
}

uint32_t NumericColumn::match_range(uint32_t index, int64_t low, int64_t high, DocId* out) {
    read_header(index);
    low = std::max(low, header_.min);
    high = std::min(high, header_.max);
    if (header_.value_count == 0 || low > high) return 0;
    const DocId first_doc = header_.first_doc;
    const uint32_t docs = header_.end_doc - first_doc;
    if (header_.is_dense && low == header_.min && high == header_.max) {
        std::iota(out, out + docs, first_doc);
        return docs;
    }
    const uint64_t low_distance = static_cast<uint64_t>(low) - static_cast<uint64_t>(header_.min);
    const uint64_t low_code = low_distance / divisor_ + (low_distance % divisor_ != 0 ? 1 : 0);
    const uint64_t high_code = (static_cast<uint64_t>(high) - static_cast<uint64_t>(header_.min)) / divisor_;
    if (low_code > high_code) return 0;
    load(index);
    const auto matches = [codes = codes_, bits = code_bits_, low_code, width = high_code - low_code](uint64_t at) {
        return packed_at(codes, at, bits) - low_code <= width;
    };
    uint32_t count = 0;
    if (header_.is_dense) {
        for (uint32_t slot = 0; slot < docs; ++slot) {
            out[count] = first_doc + slot;
            count += matches(slot) ? 1 : 0;
        }
        return count;
    }
    for (uint32_t slot = 0; slot < docs; ++slot) {
        auto [at, end] = value_range(slot);
        while (at < end && !matches(at)) ++at;
        if (at < end) out[count++] = first_doc + slot;
    }
    return count;
}

std::string_view StringColumn::value(uint64_t ordinal) {
    const bool is_found = dictionary_.seek_ordinal(ordinal);
    SANDSTORE_CHECK(is_found, "ordinal=", ordinal, " size=", size());
    return dictionary_.key();
}

std::optional<uint64_t> StringColumn::find(std::string_view value) {
    if (!dictionary_.seek_exact(value)) return std::nullopt;
    return dictionary_.ordinal();
}

uint64_t StringColumn::lower_bound(std::string_view value) {
    dictionary_.seek(value);
    return dictionary_.ordinal();
}

}  // namespace sandstore::search
