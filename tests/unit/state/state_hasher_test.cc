#include "actors/state/state_hasher.h"

#include <gtest/gtest.h>

namespace sandstore {
namespace {

// Nodes of different releases compare their hashes, and backups name chunks by them.
TEST(StateHasher, a_text_is_its_length_and_then_its_bytes_by_eight_with_the_first_lowest) {
    const auto hasher = [] { return StateHasher(StateHasher::Kind::kRow); };
    EXPECT_EQ(hasher().add("").value(), hasher().add(0).value());
    EXPECT_EQ(hasher().add("\xff\x01").value(), hasher().add(2).add(0x01ff).value());
    EXPECT_EQ(hasher().add("abcdefgh").value(), hasher().add(8).add(0x6867666564636261).value());
    EXPECT_EQ(hasher().add("abcdefghi").value(), hasher().add(9).add(0x6867666564636261).add(0x69).value());
}

}  // namespace
}  // namespace sandstore
