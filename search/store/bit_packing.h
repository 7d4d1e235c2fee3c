// Arrays of unsigned numbers at one bit width, lowest bit first. The width is at most 56, or exactly 64. Reading may
// load up to kReadPaddingBytes (file_cursor.h) past the array's end.
#pragma once

#include <bit>
#include <cstdint>
#include <cstring>
#include <span>
#include <string>

namespace sandstore::search {

constexpr uint32_t packed_bits_for(uint64_t max) {
    const auto bits = static_cast<uint32_t>(std::bit_width(max));
    return bits > 56 ? 64 : bits;
}

constexpr uint64_t packed_bytes(uint64_t count, uint32_t bits) {
    return (count * bits + 7) / 8;
}

constexpr uint64_t packed_mask(uint32_t bits) {
    return bits == 64 ? UINT64_MAX : (uint64_t{1} << bits) - 1;
}

inline uint64_t packed_at(const char* data, uint64_t index, uint32_t bits) {
    uint64_t word = 0;
    std::memcpy(&word, data + index * bits / 8, sizeof(word));
    return word >> (index * bits % 8) & packed_mask(bits);
}

// Appends the values, each of which fits in `bits`.
template <typename Number>
void pack_bits(std::span<const Number> values, uint32_t bits, std::string* out) {
    if (bits == 0) return;
    const size_t start = out->size();
    const size_t end = start + packed_bytes(values.size(), bits);
    out->resize(end + sizeof(uint64_t));
    char* at = out->data() + start;
    uint64_t pending = 0;
    uint32_t pending_bits = 0;
    for (const Number value : values) {
        pending |= static_cast<uint64_t>(value) << pending_bits;
        pending_bits += bits;
        std::memcpy(at, &pending, sizeof(pending));
        at += pending_bits / 8;
        pending = pending_bits == 64 ? 0 : pending >> (pending_bits & ~7U);
        pending_bits %= 8;
    }
    out->resize(end);
}

// Appends a byte with the smallest sufficient width, and then the values.
void pack_with_width(std::span<const uint32_t> values, std::string* out);

// For these, `bits` is at most 32, and `out` has room for `count` rounded up to a multiple of eight. They use AVX2
// where the CPU has it.
void unpack_bits(const char* data, uint32_t count, uint32_t bits, uint32_t* out);
// Writes running sums modulo 2^32: each is the one before it, or at first `before`, plus the value plus `step`.
void unpack_sums(const char* data, uint32_t count, uint32_t bits, uint32_t before, uint32_t step, uint32_t* out);

// The same on any CPU.
void unpack_bits_portably(const char* data, uint32_t count, uint32_t bits, uint32_t* out);
void unpack_sums_portably(const char* data, uint32_t count, uint32_t bits, uint32_t before, uint32_t step,
                          uint32_t* out);

}  // namespace sandstore::search
