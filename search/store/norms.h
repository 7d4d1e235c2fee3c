// A field's length in one byte, with the precision that OpenSearch's BM25 uses: exact below 24, and above that 24 plus
// the four highest bits of the rest. A larger norm means a longer field.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>

namespace sandstore::search {

constexpr uint8_t norm_of_length(uint32_t length) {
    if (length < 32) return static_cast<uint8_t>(length);
    const uint32_t rest = std::min<uint32_t>(length, INT32_MAX) - 24;
    const auto shift = static_cast<uint32_t>(std::bit_width(rest)) - 4;
    return static_cast<uint8_t>(24 + shift * 8 + (rest >> shift));
}

constexpr uint32_t length_of_norm(uint8_t norm) {
    if (norm < 32) return norm;
    const uint32_t code = norm - 24U;
    return 24 + ((8 + code % 8) << (code / 8 - 1));
}

static_assert(length_of_norm(norm_of_length(41)) == 40 && length_of_norm(norm_of_length(1000)) == 984);
static_assert(norm_of_length(UINT32_MAX) == 255);

}  // namespace sandstore::search
