#include "runtime/block_crcs.h"

#include <gtest/gtest.h>

#include "runtime/crc32c.h"
#include "runtime/random.h"

namespace sandstore {
namespace {

TEST(BlockCrcs, every_slice_has_the_checksum_of_its_bytes) {
    RandomStream random(1, 2);
    ChecksummedBuffer buffer(4 * kCrcBlockBytes + 100);
    for (char& byte : buffer.space()) byte = static_cast<char>(random.next());
    while (!buffer.space().empty()) buffer.note_filled(1 + random.below(buffer.space().size()));
    Payload bytes = buffer.take();
    bytes.append(with_block_crcs(bytes.slice(7, 3 * kCrcBlockBytes)));
    const std::vector<size_t> sizes = {
        0, 1, kCrcBlockBytes - 1, kCrcBlockBytes, kCrcBlockBytes + 1, 3 * kCrcBlockBytes, bytes.size()};
    for (const size_t offset : sizes) {
        for (const size_t length : sizes) {
            const Payload slice = bytes.slice(offset, length);
            EXPECT_EQ(crc32c(slice, 77), crc32c(slice.to_string(), 77)) << offset << " " << length;
        }
    }
}

// So a bit that flips in this node's memory fails the check at the next node, or at the next read from the disk.
TEST(BlockCrcs, whole_blocks_are_not_read_again) {
    const auto memory = std::make_shared<std::string>(2 * kCrcBlockBytes, 'a');
    const uint32_t original = crc32c(*memory);
    const Payload bytes = with_block_crcs(Payload::view_of(memory, *memory));
    memory->back() = 'b';
    EXPECT_EQ(crc32c(bytes), original);
}

TEST(BlockCrcs, a_weak_reference_does_not_keep_the_bytes) {
    Payload bytes = with_block_crcs(Payload(std::string(kCrcBlockBytes, 'a')));
    const std::weak_ptr<const void> outer = bytes.pieces().front().owner;
    const std::weak_ptr<const void> inner = original_owner(outer.lock());
    bytes = {};
    EXPECT_TRUE(inner.expired());
}

}  // namespace
}  // namespace sandstore
