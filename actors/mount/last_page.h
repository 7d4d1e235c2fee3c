// The bytes at the end of an open file, as the kernel knows it. They outlast a truncation by another client.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace sandstore {

class LastPage {
 public:
    LastPage() = default;
    LastPage(uint64_t offset, std::string bytes) : offset_(offset), bytes_(std::move(bytes)) {}

    const std::string& bytes() const { return bytes_; }
    uint64_t end() const { return offset_ + bytes_.size(); }
    // The bytes from `offset` on, if all are known and the file ends at `size`.
    std::optional<std::string_view> get(uint64_t offset, uint64_t size) const {
        if (offset < offset_ || offset > size || end() != size) return std::nullopt;
        return std::string_view(bytes_).substr(offset - offset_);
    }

    // This page as a write at its end fills it. Empty if the write begins elsewhere, or leaves room in the page.
    LastPage filled_with(uint64_t offset, std::string_view bytes, uint64_t page_bytes) const {
        const uint64_t room = page_bytes - offset % page_bytes;
        if (offset != end() || bytes.size() < room) return {};
        return {offset_, std::string(bytes_).append(bytes.substr(0, room))};
    }

    // The file now ends with `bytes`.
    void set_end(uint64_t offset, std::string_view bytes, uint64_t page_bytes) {
        const uint64_t page = (offset + bytes.size()) / page_bytes * page_bytes;
        if (offset <= page) {
            bytes.remove_prefix(page - offset);
            offset_ = offset = page;
        } else if (offset < offset_ || offset > end()) {
            offset_ = offset;
        }
        bytes_.resize(offset - offset_);
        bytes_ += bytes;
    }

    // Bytes that were written or read before the end.
    void overlay(uint64_t offset, std::string_view bytes, uint64_t page_bytes) {
        if (offset + bytes.size() < offset_ || offset + bytes.size() > end()) return;
        const std::string rest = bytes_.substr(offset + bytes.size() - offset_);
        set_end(offset, bytes, page_bytes);
        bytes_ += rest;
    }

 private:
    uint64_t offset_ = 0;
    std::string bytes_;
};

}  // namespace sandstore
