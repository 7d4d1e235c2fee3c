#include "runtime/block_crcs.h"

#include <algorithm>
#include <array>
#include <bit>
#include <utility>

#include "runtime/check.h"
#include "runtime/crc32c.h"

namespace sandstore {
namespace {

// The deleter of a piece's owner, where std::get_deleter() finds it. The owner points to the first block.
struct BlockCrcs {
    void operator()(const void*) { owner.reset(); }

    std::shared_ptr<const void> owner;
    std::vector<uint32_t> crcs;
};

// A CRC is linear: crc32c(block, crc) == crc32c(block) ^ shift_by_block(crc).
uint32_t shift_by_block(uint32_t crc) {
    static const std::array<uint32_t, 32> kShiftedBits = [] {
        const std::string zeros(kCrcBlockBytes, '\0');
        const uint32_t of_zeros = crc32c(zeros);
        std::array<uint32_t, 32> shifted{};
        for (size_t bit = 0; bit < shifted.size(); ++bit) shifted[bit] = crc32c(zeros, uint32_t{1} << bit) ^ of_zeros;
        return shifted;
    }();
    uint32_t shifted = 0;
    for (; crc != 0; crc &= crc - 1) shifted ^= kShiftedBits[std::countr_zero(crc)];
    return shifted;
}

uint32_t crc_of_piece(const Payload::Piece& piece, uint32_t crc) {
    const BlockCrcs* known = piece.bytes.size() < kCrcBlockBytes ? nullptr : std::get_deleter<BlockCrcs>(piece.owner);
    if (known == nullptr) return crc32c(piece.bytes, crc);
    const size_t offset = piece.bytes.data() - static_cast<const char*>(piece.owner.get());
    const size_t first = (offset + kCrcBlockBytes - 1) / kCrcBlockBytes;
    const size_t end = (offset + piece.bytes.size()) / kCrcBlockBytes;
    SANDSTORE_CHECK(end <= known->crcs.size(), "end=", end, " blocks=", known->crcs.size());
    const size_t head_bytes = first * kCrcBlockBytes - offset;
    return combine_block_crcs(piece.bytes.substr(head_bytes), std::span(known->crcs).subspan(first, end - first),
                              crc32c(piece.bytes.substr(0, head_bytes), crc));
}

}  // namespace

void extend_block_crcs(std::string_view bytes, std::vector<uint32_t>* crcs) {
    while (crcs->size() < bytes.size() / kCrcBlockBytes)
        crcs->push_back(crc32c(bytes.substr(crcs->size() * kCrcBlockBytes, kCrcBlockBytes)));
}

uint32_t combine_block_crcs(std::string_view bytes, std::span<const uint32_t> crcs, uint32_t crc) {
    for (const uint32_t of_block : crcs) crc = shift_by_block(crc) ^ of_block;
    return crc32c(bytes.substr(crcs.size() * kCrcBlockBytes), crc);
}

uint32_t crc32c(const Payload& bytes, uint32_t crc) {
    for (const Payload::Piece& piece : bytes.pieces()) crc = crc_of_piece(piece, crc);
    return crc;
}

Payload with_block_crcs(Payload::Piece piece, std::vector<uint32_t> crcs) {
    SANDSTORE_CHECK(crcs.size() == piece.bytes.size() / kCrcBlockBytes, "blocks=", crcs.size(),
                    " bytes=", piece.bytes.size());
    if (crcs.empty()) return Payload::view_of(std::move(piece.owner), piece.bytes);
    return Payload::view_of({piece.bytes.data(), BlockCrcs{std::move(piece.owner), std::move(crcs)}}, piece.bytes);
}

Payload with_block_crcs(const Payload& bytes) {
    Payload result;
    for (const Payload::Piece& piece : bytes.pieces()) {
        std::vector<uint32_t> crcs;
        extend_block_crcs(piece.bytes, &crcs);
        result.append(with_block_crcs(piece, std::move(crcs)));
    }
    return result;
}

std::shared_ptr<const void> original_owner(const std::shared_ptr<const void>& owner) {
    const auto* known = std::get_deleter<BlockCrcs>(owner);
    return known == nullptr ? owner : known->owner;
}

// The reference count is allocated apart, so that a round capacity stays in its size class.
ChecksummedBuffer::ChecksummedBuffer(size_t capacity)
    : memory_(std::make_unique_for_overwrite<char[]>(capacity)), capacity_(capacity) {}

void ChecksummedBuffer::note_filled(size_t bytes) {
    SANDSTORE_CHECK(bytes <= capacity_ - size_, "bytes=", bytes, " space=", capacity_ - size_);
    size_ += bytes;
    extend_block_crcs({memory_.get(), size_}, &crcs_);
}

Payload ChecksummedBuffer::take() {
    ChecksummedBuffer full = std::exchange(*this, {});
    return with_block_crcs({full.memory_, {full.memory_.get(), full.size_}}, std::move(full.crcs_));
}

}  // namespace sandstore
