// Payloads that carry the CRC32C of each 64 KiB block, so that a node passes over bulk bytes once: where they enter it,
// which is usually off the event loop. crc32c(Payload) combines these for any slice, with the same result as without
// them. They are always computed from the bytes in this process, and never taken from a peer or a disk.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "runtime/payload.h"

namespace sandstore {

inline constexpr size_t kCrcBlockBytes = 64 << 10;

// Appends to `crcs` the checksums of those whole blocks of `bytes` that it lacks.
void extend_block_crcs(std::string_view bytes, std::vector<uint32_t>* crcs);
// Returns crc32c(bytes, crc). `crcs` are those of the first whole blocks of `bytes`.
uint32_t combine_block_crcs(std::string_view bytes, std::span<const uint32_t> crcs, uint32_t crc = 0);

// Returns the same bytes, with `crcs` from extend_block_crcs().
Payload with_block_crcs(Payload::Piece piece, std::vector<uint32_t> crcs);
Payload with_block_crcs(const Payload& bytes);  // Computes them for each piece.
// Returns the owner that a piece had before with_block_crcs().
std::shared_ptr<const void> original_owner(const std::shared_ptr<const void>& owner);

// A buffer that is filled in place, and becomes a payload with block checksums. For one thread at a time.
class ChecksummedBuffer {
 public:
    ChecksummedBuffer() = default;
    explicit ChecksummedBuffer(size_t capacity);

    size_t size() const { return size_; }
    std::span<char> space() const { return {memory_.get() + size_, capacity_ - size_}; }
    void note_filled(size_t bytes);  // The first `bytes` of space() are final.
    Payload take();                  // Leaves the buffer without capacity.

 private:
    std::shared_ptr<char[]> memory_;
    size_t capacity_ = 0;
    size_t size_ = 0;
    std::vector<uint32_t> crcs_;
};

}  // namespace sandstore
