// A blocked Bloom filter of document ids: all bits of an id lie in one block of 64 bytes, so a test is one read. About
// 1% of absent ids pass.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "search/store/hash.h"

namespace sandstore::search {

class BloomKey {
 public:
    static constexpr uint64_t kBlockBytes = 64;
    static constexpr uint64_t blocks_for(uint64_t ids) { return ids * kBitsPerId / (kBlockBytes * 8) + 1; }

    explicit BloomKey(std::string_view id) : hash_(store_hash(id, 0)) {}

    uint64_t block_offset(uint64_t blocks) const { return ((hash_ >> 32) * blocks >> 32) * kBlockBytes; }

    void add_to(char* block) const {
        uint64_t bits = store_hash_mix(hash_, 1);
        for (int i = 0; i < kProbes; ++i, bits >>= 9) {
            char& byte = block[bits / 8 % kBlockBytes];
            byte = static_cast<char>(byte | 1 << bits % 8);
        }
    }

    bool may_be_in(const char* block) const {
        uint64_t bits = store_hash_mix(hash_, 1);
        for (int i = 0; i < kProbes; ++i, bits >>= 9) {
            if ((block[bits / 8 % kBlockBytes] & 1 << bits % 8) == 0) return false;
        }
        return true;
    }

 private:
    static constexpr uint64_t kBitsPerId = 10;
    static constexpr int kProbes = 6;

    uint64_t hash_;
};

}  // namespace sandstore::search
