#include "search/store/bit_packing.h"

#include <array>
#include <utility>

namespace sandstore::search {

namespace {

// Eight values take a whole number of bytes, so every offset and shift is a constant.
template <uint32_t kBits>
void unpack_eights(const char* data, uint32_t eights, uint32_t* out) {
    for (; eights > 0; --eights, data += kBits, out += 8) {
#pragma GCC unroll 8
        for (uint32_t i = 0; i < 8; ++i) out[i] = static_cast<uint32_t>(packed_at(data, i, kBits));
    }
}

template <uint32_t... kBits>
constexpr auto unpackers_of(std::integer_sequence<uint32_t, kBits...> /*widths*/) {
    return std::array{&unpack_eights<kBits>...};
}

constexpr auto kUnpackers = unpackers_of(std::make_integer_sequence<uint32_t, 33>());

}  // namespace

void pack_with_width(std::span<const uint32_t> values, std::string* out) {
    uint32_t all = 0;
    for (const uint32_t value : values) all |= value;
    const uint32_t bits = packed_bits_for(all);
    out->push_back(static_cast<char>(bits));
    pack_bits(values, bits, out);
}

void unpack_bits(const char* data, uint32_t count, uint32_t bits, uint32_t* out) {
    kUnpackers[bits](data, count / 8, out);
    for (uint32_t i = count & ~7U; i < count; ++i) out[i] = static_cast<uint32_t>(packed_at(data, i, bits));
}

}  // namespace sandstore::search
