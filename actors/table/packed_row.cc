#include "actors/table/packed_row.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <memory>

namespace sandstore {

SharedBytes::SharedBytes(std::string_view bytes, std::string_view more) {
    const size_t size = bytes.size() + more.size();
    char* memory = std::allocator<char>().allocate(sizeof(Head) + size);
    head_ = std::construct_at(reinterpret_cast<Head*>(memory), Head{1, static_cast<uint32_t>(size)});
    std::ranges::copy(more, std::ranges::copy(bytes, memory + sizeof(Head)).out);
}

SharedBytes SharedBytes::shortest_above(std::string_view lower) const {
    const size_t length = static_cast<size_t>(std::ranges::mismatch(lower, view()).in1 - lower.begin()) + 1;
    return length < view().size() ? SharedBytes(view().substr(0, length)) : *this;
}

void SharedBytes::let_go() {
    if (--head_->references == 0)
        std::allocator<char>().deallocate(reinterpret_cast<char*>(head_), sizeof(Head) + head_->size);
}

PackedRow::PackedRow(const RowView& row, uint64_t hash) : hash_(hash) {
    uint8_t numbers[30];
    uint8_t* end = numbers;
    for (const uint64_t number : {row.version, row.version - row.created, row.lease}) {
        end = google::protobuf::io::CodedOutputStream::WriteVarint64ToArray(number, end);
    }
    if (row.value.size() > kLargeValueBytes) large_.insert(0, SharedBytes(row.value));
    bytes_ = SharedBytes({reinterpret_cast<char*>(numbers), static_cast<size_t>(end - numbers)},
                         large_.empty() ? row.value : row.value.substr(0, kHeadBytes));
}

RowView PackedRow::unpack() const {
    RowView row = head();
    if (!large_.empty()) row.value = large_.find(0)->view();
    map_reads.value_bytes += row.value.size();
    return row;
}

RowView PackedRow::head() const {
    RowView row{bytes_.view()};
    for (uint64_t* number : {&row.version, &row.created, &row.lease}) {
        bool goes_on = true;
        for (int shift = 0; goes_on && shift < 64 && !row.value.empty(); shift += 7, row.value.remove_prefix(1)) {
            *number |= uint64_t{row.value.front() & 0x7fu} << shift;
            goes_on = (row.value.front() & 0x80) != 0;
        }
    }
    row.created = row.version - row.created;
    return row;
}

}  // namespace sandstore
