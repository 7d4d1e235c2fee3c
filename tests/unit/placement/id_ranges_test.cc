#include "actors/placement/id_ranges.h"

#include <gtest/gtest.h>

#include <set>

#include "runtime/random.h"

namespace sandstore {
namespace {

TEST(IdRanges, has_the_ids_that_were_added_in_as_few_ranges_as_possible) {
    RandomStream random(1, 1);
    for (int trial = 0; trial < 200; ++trial) {
        IdRanges ranges;
        std::set<ChunkKey> added;
        for (int i = 0; i < 8; ++i) {
            const ChunkKey first{1 + random.below(2), 1 + random.below(40)};
            const ChunkKey last{first.term, first.number + random.below(8)};
            ranges.add({first, last});
            for (ChunkKey key = first; key <= last; ++key.number) added.insert(key);
        }
        std::set<ChunkKey> found;
        for (auto range = ranges.next_after({}); range; range = ranges.next_after(range->last)) {
            EXPECT_FALSE(found.contains({range->first.term, range->first.number - 1}));
            for (ChunkKey key = range->first; key <= range->last; ++key.number) found.insert(key);
        }
        EXPECT_EQ(found, added);
    }
}

}  // namespace
}  // namespace sandstore
