#include "services/s3/protocol/crc64.h"

#ifdef __x86_64__
#include <wmmintrin.h>
#endif

#include <array>
#include <bit>
#include <cstring>
#include <utility>

namespace sandstore::s3 {
namespace {

// Slicing by eight (Kounavis and Berry 2005). `crc` and the result are not inverted.
uint64_t crc64_by_tables(std::string_view bytes, uint64_t crc) {
    static_assert(std::endian::native == std::endian::little);
    static const auto kTables = [] {
        std::array<std::array<uint64_t, 256>, 8> tables{};
        for (uint64_t byte = 0; byte < 256; ++byte) {
            uint64_t value = byte;
            for (int bit = 0; bit < 64; ++bit) tables[bit / 8][byte] = value = times_x(value, kNvmePolynomial);
        }
        return tables;
    }();
    for (uint64_t word = 0; bytes.size() >= sizeof(word); bytes.remove_prefix(sizeof(word))) {
        std::memcpy(&word, bytes.data(), sizeof(word));
        word ^= std::exchange(crc, 0);
#pragma GCC unroll 8
        for (int i = 0; i < 8; ++i) crc ^= kTables[7 - i][word >> 8 * i & 255];
    }
    for (const unsigned char byte : bytes) crc = crc >> 8 ^ kTables[0][(crc ^ byte) & 255];
    return crc;
}

#ifdef __x86_64__
constexpr size_t kFoldLanes = 4;
constexpr size_t kFoldBytes = kFoldLanes * sizeof(__m128i);

consteval int64_t power_of_x(size_t exponent) {
    uint64_t power = uint64_t{1} << 63;
    while (exponent-- > 0) power = times_x(power, kNvmePolynomial);
    return static_cast<int64_t>(power);
}

// Folds each block into the next, which keeps the remainder (Gopal et al. 2009). Needs at least one block.
[[gnu::target("pclmul")]] uint64_t crc64_by_folding(std::string_view bytes, uint64_t crc) {
    // The product of two reflected numbers has one more factor x.
    const __m128i factors = _mm_set_epi64x(power_of_x(8 * kFoldBytes - 1), power_of_x(8 * kFoldBytes + 63));
    __m128i lanes[kFoldLanes];
    std::memcpy(lanes, bytes.data(), kFoldBytes);
    lanes[0] ^= _mm_cvtsi64_si128(static_cast<int64_t>(crc));
    for (bytes.remove_prefix(kFoldBytes); bytes.size() >= kFoldBytes; bytes.remove_prefix(kFoldBytes)) {
#pragma GCC unroll 4
        for (size_t i = 0; i < kFoldLanes; ++i) {
            lanes[i] = _mm_clmulepi64_si128(lanes[i], factors, 0x00) ^ _mm_clmulepi64_si128(lanes[i], factors, 0x11) ^
                       _mm_loadu_si128(reinterpret_cast<const __m128i_u*>(bytes.data()) + i);
        }
    }
    return crc64_by_tables(bytes, crc64_by_tables({reinterpret_cast<const char*>(lanes), kFoldBytes}, 0));
}
#endif

}  // namespace

uint64_t crc64_nvme(std::string_view bytes, uint64_t crc) {
#ifdef __x86_64__
    if (bytes.size() >= 2 * kFoldBytes && __builtin_cpu_supports("pclmul")) return ~crc64_by_folding(bytes, ~crc);
#endif
    return ~crc64_by_tables(bytes, ~crc);
}

}  // namespace sandstore::s3
