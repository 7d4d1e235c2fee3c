#include "runtime/disk/sealed_blocks.h"

#include <algorithm>
#include <cerrno>

#include "runtime/crc32c.h"

namespace sandstore {
namespace {

// Added to the CRC32C of a block's bytes and seal.
uint32_t mark_of(std::string_view name, uint32_t number) {
    return crc32c(name) ^ number;
}

std::string little_endian(uint32_t word) {
    return {static_cast<char>(word), static_cast<char>(word >> 8), static_cast<char>(word >> 16),
            static_cast<char>(word >> 24)};
}

}  // namespace

bool are_intact_blocks(std::string_view stored, std::string_view name, uint32_t first_block) {
    for (uint32_t number = first_block; stored.size() > kBlockTrailerBytes; number++) {
        const std::string_view block = stored.substr(0, kSealedBlockBytes + kBlockTrailerBytes);
        const uint32_t crc = crc32c(block.substr(0, block.size() - 4));
        // The first blocks that were ever written have no mark.
        if (!block.ends_with(little_endian(crc ^ mark_of(name, number))) && !block.ends_with(little_endian(crc)))
            return false;
        stored.remove_prefix(block.size());
    }
    return stored.empty();
}

int stored_length(const SealedParts& parts, uint64_t length, const BlockKeys* keys, uint64_t* stored) {
    *stored = length;
    uint64_t end = 0;
    for (const pb::SealedBlocks& part : parts) {
        if (part.at() < end || part.at() > length || part.length() > length - part.at()) return EINVAL;
        end = part.at() + part.length();
        *stored += sealed_bytes(part.length()) - part.length();
    }
    return parts.empty() || keys != nullptr ? 0 : ENOKEY;
}

std::string seal_blocks(const SealedParts& parts, const Payload& plain, BlockKeys& keys) {
    uint64_t length = 0;
    stored_length(parts, plain.size(), &keys, &length);
    std::string stored;
    stored.reserve(length);
    auto piece = plain.pieces().begin();
    size_t skip = 0;
    uint64_t taken = 0;
    const auto take_until = [&](uint64_t end) {
        while (taken < end) {
            const std::string_view bytes = piece->bytes.substr(skip, end - taken);
            stored += bytes;
            taken += bytes.size();
            if ((skip += bytes.size()) < piece->bytes.size()) continue;
            ++piece;
            skip = 0;
        }
    };
    for (const pb::SealedBlocks& part : parts) {
        take_until(part.at());
        const std::unique_ptr<BlockCipher> cipher = keys.cipher_for(part.name());
        const uint64_t end = part.at() + part.length();
        for (uint32_t number = part.first_block(); taken < end; number++) {
            const size_t begin = stored.size();
            take_until(std::min(end, taken + kSealedBlockBytes));
            stored.append(kBlockSealBytes, '\0');
            const std::span<char> block = std::span(stored).subspan(begin);
            cipher->seal(number, block.first(block.size() - kBlockSealBytes), block.last<kBlockSealBytes>());
            stored += little_endian(crc32c(std::string_view(stored).substr(begin)) ^ mark_of(part.name(), number));
        }
    }
    take_until(plain.size());
    return stored;
}

int open_blocks(const SealedParts& parts, const std::shared_ptr<const void>& owner, std::span<char> stored,
                BlockKeys& keys, Payload* out) {
    Payload plain;
    const auto give = [&](uint64_t bytes) {
        bytes = std::min<uint64_t>(bytes, stored.size());
        plain.append(Payload::view_of(owner, {stored.data(), bytes}));
        stored = stored.subspan(bytes);
    };
    for (const pb::SealedBlocks& part : parts) {
        give(part.at() - plain.size());
        const std::unique_ptr<BlockCipher> cipher = keys.cipher_for(part.name());
        const uint64_t end = part.at() + part.length();
        for (uint32_t number = part.first_block(); plain.size() < end && !stored.empty(); number++) {
            const uint64_t bytes = std::min(kSealedBlockBytes, end - plain.size());
            if (stored.size() < bytes + kBlockTrailerBytes) {
                stored = {};
                break;
            }
            // The checksum too, or a look without the key would find damage that no node ever mends.
            const bool is_good =
                are_intact_blocks({stored.data(), bytes + kBlockTrailerBytes}, part.name(), number) &&
                cipher->open(number, stored.first(bytes), stored.subspan(bytes).first<kBlockSealBytes>());
            if (!is_good) return EBADMSG;
            give(bytes);
            stored = stored.subspan(kBlockTrailerBytes);
        }
    }
    give(stored.size());
    out->append(std::move(plain));
    return 0;
}

}  // namespace sandstore
