// How a table keeps a row in memory. Its tree has room for more rows than there are, so what stands in the tree is
// little: a pointer for the key, and one for all else. The bytes behind them never change, and are shared: copying a
// leaf for a snapshot's sake copies no value.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>

namespace sandstore {

// Less than 4 GiB. All copies belong to one thread, as those of a CowMap do.
class SharedBytes {
 public:
    SharedBytes() = default;
    explicit SharedBytes(std::string_view bytes, std::string_view more = {});
    SharedBytes(const SharedBytes& other) : head_(other.head_) {
        if (head_ != nullptr) ++head_->references;
    }
    SharedBytes(SharedBytes&& other) noexcept : head_(std::exchange(other.head_, nullptr)) {}
    SharedBytes& operator=(SharedBytes other) noexcept {
        std::swap(head_, other.head_);
        return *this;
    }
    ~SharedBytes() {
        if (head_ != nullptr) let_go();
    }

    operator std::string_view() const { return view(); }
    std::string_view view() const {
        return head_ == nullptr ? std::string_view()
                                : std::string_view(reinterpret_cast<char*>(head_ + 1), head_->size);
    }
    size_t payload_bytes() const { return view().size(); }

 private:
    struct Head {  // The bytes follow.
        uint32_t references;
        uint32_t size;
    };
    void let_go();

    Head* head_ = nullptr;
};

struct RowView {
    std::string_view value;
    uint64_t version = 0;
    uint64_t created = 0;
    uint64_t lease = 0;
};

class PackedRow {
 public:
    PackedRow() = default;
    PackedRow(const RowView& row, uint64_t hash);

    RowView unpack() const;  // Its value is good while this, or a copy of it, is.
    uint64_t hash() const { return hash_; }
    size_t payload_bytes() const { return unpack().value.size(); }

 private:
    SharedBytes bytes_;  // The numbers as varints, then the value.
    uint64_t hash_ = 0;
};

}  // namespace sandstore
