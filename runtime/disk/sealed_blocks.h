// Blocks that are encrypted one by one, as pb::SealedBlocks asks of a disk port. On the disk each is followed by its
// seal, which only the cipher understands, and a checksum of both and of its name and number: bit rot, and blocks that
// are another's, are found without any key. Pure computation.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "messages/disk.pb.h"
#include "runtime/payload.h"

namespace sandstore {

inline constexpr uint64_t kSealedBlockBytes = 64 * 1024;  // The last one may be shorter.
inline constexpr uint64_t kBlockSealBytes = 32;
inline constexpr uint64_t kBlockTrailerBytes = kBlockSealBytes + 4;

// Of the blocks of one name. For one thread at a time.
class BlockCipher {
 public:
    using Seal = std::span<char, kBlockSealBytes>;
    virtual ~BlockCipher() = default;
    // Both in place. False: it is not what was sealed under this name and number, or its key is not known.
    virtual void seal(uint32_t number, std::span<char> block, Seal seal) = 0;
    virtual bool open(uint32_t number, std::span<char> block, Seal seal) = 0;
};

// Safe to use from several threads.
class BlockKeys {
 public:
    virtual ~BlockKeys() = default;
    virtual std::unique_ptr<BlockCipher> cipher_for(std::string_view name) = 0;
};

// What so many bytes take on the disk when they are sealed.
constexpr uint64_t sealed_bytes(uint64_t length) {
    return length + (length + kSealedBlockBytes - 1) / kSealedBlockBytes * kBlockTrailerBytes;
}
// Whether these are whole sealed blocks of this name, from this number on, by their checksums.
bool are_intact_blocks(std::string_view stored, std::string_view name, uint32_t first_block);

// --- For ports. All give an errno.

using SealedParts = google::protobuf::RepeatedPtrField<pb::SealedBlocks>;

// What an operation of this length takes on the disk. EINVAL: its parts are out of order; ENOKEY: no `keys`.
int stored_length(const SealedParts& parts, uint64_t length, const BlockKeys* keys, uint64_t* stored);
// For an operation that stored_length() has accepted, like the next.
std::string seal_blocks(const SealedParts& parts, const Payload& plain, BlockKeys& keys);
// Decrypts in place, and appends views of `stored`, which `owner` keeps alive: up to the last whole block, where the
// file ended early. EBADMSG, and nothing is appended, when a block is damaged.
int open_blocks(const SealedParts& parts, const std::shared_ptr<const void>& owner, std::span<char> stored,
                BlockKeys& keys, Payload* out);

}  // namespace sandstore
