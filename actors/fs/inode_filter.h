// A set of inodes of bounded size, as a bitmap of their low bits. It can contain inodes that were never added.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace sandstore {

class InodeFilter {
 public:
    void add(uint64_t inode) { add_bits(byte_of(inode), 1U << inode % 8); }
    void add_all(std::string_view bytes) {  // Those of another filter.
        for (size_t at = std::min(bytes.size(), kBytesMax); at-- > 0;) add_bits(at, static_cast<uint8_t>(bytes[at]));
    }
    bool may_contain(uint64_t inode) const {
        return byte_of(inode) < bytes_.size() && (static_cast<uint8_t>(bytes_[byte_of(inode)]) >> inode % 8 & 1U) != 0;
    }
    const std::string& bytes() const { return bytes_; }

 private:
    static constexpr size_t kBytesMax = 64 << 10;  // Part of the protocol.

    static size_t byte_of(uint64_t inode) { return inode / 8 % kBytesMax; }
    void add_bits(size_t at, unsigned bits) {
        if (at >= bytes_.size()) bytes_.resize(at + 1);
        bytes_[at] = static_cast<char>(static_cast<uint8_t>(bytes_[at]) | bits);
    }

    std::string bytes_;
};

}  // namespace sandstore
