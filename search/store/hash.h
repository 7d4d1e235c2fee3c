// A fast 64-bit hash, not a cryptographic one. Stored Bloom filters depend on it, so it must never change.
#pragma once

#include <cstdint>
#include <cstring>
#include <string_view>

namespace sandstore::search {

inline uint64_t store_hash_mix(uint64_t left, uint64_t right) {
    const __uint128_t product =
        static_cast<__uint128_t>(left ^ 0x9E37'79B9'7F4A'7C15) * (right ^ 0xC2B2'AE3D'27D4'EB4F);
    return static_cast<uint64_t>(product) ^ static_cast<uint64_t>(product >> 64);
}

inline uint64_t store_hash(std::string_view bytes, uint64_t seed) {
    const auto load32 = [](const char* at) {
        uint32_t word = 0;
        std::memcpy(&word, at, sizeof(word));
        return uint64_t{word};
    };
    const char* at = bytes.data();
    size_t left = bytes.size();
    uint64_t state = store_hash_mix(seed, left);
    for (; left > 8; at += 8, left -= 8) state = store_hash_mix(state ^ (load32(at) | load32(at + 4) << 32), seed);
    uint64_t last = 0;
    if (left >= 4) {
        last = load32(at) | load32(at + left - 4) << 32;
    } else if (left > 0) {
        last = uint64_t{static_cast<uint8_t>(at[0])} | uint64_t{static_cast<uint8_t>(at[left / 2])} << 8 |
               uint64_t{static_cast<uint8_t>(at[left - 1])} << 16;
    }
    return store_hash_mix(store_hash_mix(state ^ last, seed), 0);
}

}  // namespace sandstore::search
