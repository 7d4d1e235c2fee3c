// The binary encoding of stored files and of requests between nodes: varints, little-endian fixed-width numbers, and
// strings with their length in front.
#pragma once

#include <bit>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

namespace sandstore::search {

static_assert(std::endian::native == std::endian::little);

// Appends to a string that must outlive it.
class ByteWriter {
 public:
    explicit ByteWriter(std::string* out) : out_(out) {}

    void varint(uint64_t value) {
        for (; value >= 0x80; value >>= 7) out_->push_back(static_cast<char>(value | 0x80));
        out_->push_back(static_cast<char>(value));
    }
    void signed_varint(int64_t value) {
        varint((static_cast<uint64_t>(value) << 1) ^ static_cast<uint64_t>(value >> 63));
    }
    void boolean(bool value) { out_->push_back(value ? 1 : 0); }
    template <typename Number>
    void fixed(Number value) {
        out_->append(reinterpret_cast<const char*>(&value), sizeof(value));
    }
    void raw(std::string_view bytes) { out_->append(bytes); }
    void string(std::string_view bytes) {
        varint(bytes.size());
        raw(bytes);
    }

 private:
    std::string* out_;
};

// Reads from bytes that must outlive it and the views that it returns. Every function throws corrupt() (error.h)
// instead of reading past the end.
class ByteReader {
 public:
    explicit ByteReader(std::string_view bytes) : rest_(bytes) {}

    uint64_t varint() {
        uint64_t value = 0;
#ifdef __clang__  // Unrolled, the function is too large to be inlined. g++ does not unroll it, and rejects the pragma.
#pragma unroll 1
#endif
        for (unsigned shift = 0; shift < 64 && !rest_.empty(); shift += 7) {
            const auto byte = static_cast<uint8_t>(rest_.front());
            rest_.remove_prefix(1);
            value |= uint64_t{byte & 0x7FU} << shift;
            if (byte < 0x80) return value;
        }
        truncated();
    }
    int64_t signed_varint() {
        const uint64_t value = varint();
        return static_cast<int64_t>((value >> 1) ^ (0 - (value & 1)));
    }
    bool boolean() {
        return fixed<uint8_t>() != 0;
    }
    template <typename Number>
    Number fixed() {
        Number value;
        std::memcpy(&value, raw(sizeof(value)).data(), sizeof(value));
        return value;
    }
    std::string_view raw(uint64_t size) {
        if (size > rest_.size()) truncated();
        const std::string_view bytes(rest_.data(), size);
        rest_.remove_prefix(size);
        return bytes;
    }
    std::string_view string() {
        return raw(varint());
    }
    // A varint that counts following elements of at least one byte each, so it is safe to reserve that many.
    size_t count() {
        const uint64_t value = varint();
        if (value > rest_.size()) truncated();
        return value;
    }

    bool at_end() const {
        return rest_.empty();
    }
    std::string_view rest() const {
        return rest_;
    }

 private:
    [[noreturn]] static void truncated();

    std::string_view rest_;
};

}  // namespace sandstore::search
