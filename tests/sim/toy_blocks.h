// Keys for the disks of tests. No cipher that anybody should use: what matters here is which bytes are given to it,
// under which name and number, and that the same comes out each time.
#pragma once

#include <algorithm>
#include <cstring>

#include "runtime/crc32c.h"
#include "runtime/disk/sealed_blocks.h"

namespace sandstore {

class ToyBlockKeys final : public BlockKeys {
 public:
    std::unique_ptr<BlockCipher> cipher_for(std::string_view name) override {
        return std::make_unique<Cipher>(crc32c(name));
    }

    // As a port does it. Gives an errno.
    int open(const SealedParts& parts, std::string stored, Payload* out) {
        const auto owner = std::make_shared<std::string>(std::move(stored));
        return open_blocks(parts, owner, *owner, *this, out);
    }

 private:
    struct Cipher final : BlockCipher {
        explicit Cipher(uint32_t given) : key(given) {}
        void seal(uint32_t number, std::span<char> block, Seal seal) override {
            const uint32_t tag = tag_of(number, block);
            std::memcpy(seal.data(), &tag, sizeof(tag));
            invert(block);
        }
        bool open(uint32_t number, std::span<char> block, Seal seal) override {
            invert(block);
            const uint32_t tag = tag_of(number, block);
            return std::memcmp(seal.data(), &tag, sizeof(tag)) == 0;
        }
        uint32_t tag_of(uint32_t number, std::span<char> block) const {
            return crc32c(std::string_view(block.data(), block.size()), key + number);
        }
        static void invert(std::span<char> block) {
            for (char& byte : block) byte = static_cast<char>(~byte);
        }
        uint32_t key;
    };
};

}  // namespace sandstore
