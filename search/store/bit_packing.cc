#include "search/store/bit_packing.h"

#include <array>
#include <utility>

#ifdef __x86_64__
#include <immintrin.h>
#endif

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

#ifdef __x86_64__

// A value has to fit in a lane of 32 bits together with the up to seven bits before it in its first byte.
bool unpacks_with_avx2(uint32_t bits) {
    return bits <= 25 && __builtin_cpu_supports("avx2");
}

// Each half of a vector loads the bytes of four values. A shuffle gives each lane its four bytes, and a shift and a
// mask leave its value.
template <bool kSums>
[[gnu::target("avx2")]] void unpack_with_avx2(const char* data, uint32_t count, uint32_t bits, uint32_t before,
                                              uint32_t step, uint32_t* out) {
    const auto width = static_cast<int>(bits);
    const int half = width % 2 * 4;  // The bit at which the fifth value starts in its byte.
    const __m256i offsets =
        _mm256_setr_epi32(0, width, 2 * width, 3 * width, half, half + width, half + 2 * width, half + 3 * width);
    const __m256i shuffle =
        _mm256_add_epi32(_mm256_mullo_epi32(_mm256_srli_epi32(offsets, 3), _mm256_set1_epi32(0x01010101)),
                         _mm256_set1_epi32(0x03020100));
    const __m256i shifts = _mm256_and_si256(offsets, _mm256_set1_epi32(7));
    const __m256i mask = _mm256_set1_epi32((1 << width) - 1);
    __m256i carry = _mm256_set1_epi32(static_cast<int>(before));
    for (uint32_t i = 0; i < count; i += 8, data += bits) {
        __m256i values = _mm256_loadu2_m128i(reinterpret_cast<const __m128i*>(data + bits / 2),
                                             reinterpret_cast<const __m128i*>(data));
        values = _mm256_and_si256(_mm256_srlv_epi32(_mm256_shuffle_epi8(values, shuffle), shifts), mask);
        if constexpr (kSums) {
            values = _mm256_add_epi32(values, _mm256_set1_epi32(static_cast<int>(step)));
            values = _mm256_add_epi32(values, _mm256_slli_si256(values, 4));
            values = _mm256_add_epi32(values, _mm256_slli_si256(values, 8));
            const __m256i totals = _mm256_shuffle_epi32(values, 0xFF);  // Of each half.
            const __m256i swapped = _mm256_permute2x128_si256(totals, totals, 1);
            values = _mm256_add_epi32(values, _mm256_blend_epi32(_mm256_setzero_si256(), swapped, 0xF0));
            values = _mm256_add_epi32(values, carry);
            carry = _mm256_add_epi32(carry, _mm256_add_epi32(totals, swapped));
        }
        _mm256_storeu_si256(reinterpret_cast<__m256i*>(out + i), values);
    }
}

#endif

}  // namespace

void pack_with_width(std::span<const uint32_t> values, std::string* out) {
    uint32_t all = 0;
    for (const uint32_t value : values) all |= value;
    const uint32_t bits = packed_bits_for(all);
    out->push_back(static_cast<char>(bits));
    pack_bits(values, bits, out);
}

void unpack_bits(const char* data, uint32_t count, uint32_t bits, uint32_t* out) {
#ifdef __x86_64__
    if (unpacks_with_avx2(bits)) return unpack_with_avx2<false>(data, count, bits, 0, 0, out);
#endif
    unpack_bits_portably(data, count, bits, out);
}

void unpack_sums(const char* data, uint32_t count, uint32_t bits, uint32_t before, uint32_t step, uint32_t* out) {
#ifdef __x86_64__
    if (unpacks_with_avx2(bits)) return unpack_with_avx2<true>(data, count, bits, before, step, out);
#endif
    unpack_sums_portably(data, count, bits, before, step, out);
}

void unpack_sums_portably(const char* data, uint32_t count, uint32_t bits, uint32_t before, uint32_t step,
                          uint32_t* out) {
    unpack_bits_portably(data, count, bits, out);
    for (uint32_t i = 0; i < count; ++i) out[i] = before += out[i] + step;
}

void unpack_bits_portably(const char* data, uint32_t count, uint32_t bits, uint32_t* out) {
    kUnpackers[bits](data, count / 8, out);
    for (uint32_t i = count & ~7U; i < count; ++i) out[i] = static_cast<uint32_t>(packed_at(data, i, bits));
}

}  // namespace sandstore::search
