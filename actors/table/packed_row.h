// How a table keeps a row in memory. Its tree has room for more rows than there are, so what stands in the tree is
// little: a pointer for the key, and one for all else. The bytes behind them never change, and are shared: copying a
// leaf for a snapshot's sake copies no value.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>

#include "actors/state/cow_map.h"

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
    SharedBytes shortest_above(std::string_view lower) const;  // The shortest prefix that sorts after `lower`.
    template <typename Archive>
    void persist(Archive& archive) {
        [[maybe_unused]] const std::string_view bytes = archive.text(view());
        if constexpr (Archive::kDecodes) *this = SharedBytes(bytes);
    }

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

// A large value has a page of its own, so that listing, replacing and deleting rows does not load their values.
class PackedRow {
 public:
    static constexpr size_t kLargeValueBytes = 8192;
    static constexpr size_t kHeadBytes = 256;

    PackedRow() = default;
    PackedRow(const RowView& row, uint64_t hash);

    RowView unpack() const;  // Its value is good while this, or a copy of it, is.
    RowView head() const;    // The same, but a large value is cut off after kHeadBytes. Never throws PageMiss.
    uint64_t hash() const { return hash_; }
    size_t payload_bytes() const { return large_.empty() ? head().value.size() : large_.payload_bytes(); }
    void persist(auto& archive) { archive(bytes_, hash_, large_); }

 private:
    SharedBytes bytes_;  // The numbers as varints, then the value or its head.
    uint64_t hash_ = 0;
    CowMap<uint8_t, SharedBytes> large_;  // One entry, or none.
};

}  // namespace sandstore
