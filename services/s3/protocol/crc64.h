// CRC-64/NVME, the default checksum of S3. isa-l 2.30 does not have its polynomial.
#pragma once

#include <cstdint>
#include <string_view>

namespace sandstore::s3 {

inline constexpr uint64_t kNvmePolynomial = 0x9A6C9329AC4BC9B5;

// Multiplies by x modulo `polynomial`. Both are bit-reflected.
constexpr uint64_t times_x(uint64_t value, uint64_t polynomial) {
    return value >> 1 ^ ((value & 1) != 0 ? polynomial : 0);
}

// `crc` is that of the preceding bytes. Uses carry-less multiplication on x86-64 CPUs that have it.
uint64_t crc64_nvme(std::string_view bytes, uint64_t crc = 0);

}  // namespace sandstore::s3
