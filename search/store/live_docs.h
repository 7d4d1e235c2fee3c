// Document numbers, and the bitmap of a segment's documents that are not deleted.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

namespace sandstore::search {

// Counts from 0 in each segment, in write order.
using DocId = uint32_t;
inline constexpr DocId kNoMoreDocs = 0x7FFF'FFFF;  // Above every document number.

class LiveDocs {
 public:
    // All documents start live.
    explicit LiveDocs(uint32_t doc_count) : words_((size_t{doc_count} + 63) / 64, ~uint64_t{0}) {
        if (doc_count % 64 != 0) words_.back() >>= 64 - doc_count % 64;
    }

    bool is_live(DocId doc) const { return (words_[doc / 64] >> (doc % 64) & 1) != 0; }
    uint32_t deleted_count() const { return deleted_count_; }
    // Bit `doc % 64` of word `doc / 64` is set if the document is live. Bits past the last document are clear.
    std::span<const uint64_t> words() const { return words_; }

    void remove(DocId doc) {
        deleted_count_ += is_live(doc) ? 1 : 0;
        words_[doc / 64] &= ~(uint64_t{1} << (doc % 64));
    }

 private:
    std::vector<uint64_t> words_;
    uint32_t deleted_count_ = 0;
};

}  // namespace sandstore::search
