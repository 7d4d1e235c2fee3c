#include <gtest/gtest.h>

#include <array>
#include <cstdio>
#include <map>
#include <optional>
#include <vector>

#include "actors/chunk/chunk_index.h"
#include "runtime/random.h"

namespace sandstore {
namespace {

// Its fields are mostly near each other's, and sometimes anywhere in their ranges.
ChunkIndex::Entry random_entry(ChunkKey key, RandomStream& random, uint64_t outliers) {
    const auto draw = [&] { return random.below(outliers) == 0 ? random.next() : 1000 + random.below(100); };
    ChunkIndex::Entry entry;
    entry.key = key;
    entry.allocated_at_us = draw();
    entry.length = static_cast<uint32_t>(draw());
    entry.volume = draw() & 0xffffff;
    entry.disk = draw() & 0xff;
    entry.offset_8 = static_cast<uint32_t>(draw());
    entry.damaged = random.below(5) == 0;
    entry.time_known = random.below(5) != 0;
    return entry;
}

TEST(ChunkIndex, does_what_an_ordered_map_does) {
    RandomStream random(3, 3);
    for (int round = 0; round < 20; round++) {
        ChunkIndex index;
        std::map<ChunkKey, ChunkIndex::Entry> model;
        const uint64_t keys = 1 + random.below(3000);
        const uint64_t outliers = 2 + random.below(500);
        for (int step = 0; step < 6000; step++) {
            ChunkKey key{1 + random.below(3), 1 + random.below(keys)};
            if (random.below(outliers) == 0) key = {random.next() | 1, random.next()};
            const size_t bytes_before = index.memory_bytes();
            const size_t step_bytes = index.put_bytes_max();
            if (random.below(step < 4000 ? 3 : 1) > 0) {
                const auto entry = random_entry(key, random, outliers);
                index.put(entry);
                model[key] = entry;
            } else if (random.below(4) > 0) {
                index.erase(key);
                model.erase(key);
                ASSERT_LE(index.memory_bytes(), bytes_before);
            } else if (model.contains(key)) {
                model[key].damaged = random.below(2) == 0;
                index.set_damaged(key, model[key].damaged);
            }
            ASSERT_LE(index.memory_bytes(), bytes_before + step_bytes);
            const ChunkKey probe{1 + random.below(3), random.below(keys + 2)};
            const auto next = model.upper_bound(probe);
            std::optional<ChunkIndex::Entry> found = index.first_after(probe);
            ASSERT_EQ(!found, next == model.end());
            if (found) {
                ASSERT_EQ(found->key, next->first);
            }
            ASSERT_EQ(index.find(probe).has_value(), model.contains(probe));
            const auto some = index.some_after(probe);
            ASSERT_EQ(some.empty(), !found);
            ASSERT_TRUE(some.empty() || some.front() == found);
        }
        uint64_t intact = 0;
        uint64_t bytes = 0;
        std::optional<ChunkIndex::Entry> entry = index.first_after({});
        for (const auto& [key, expected] : model) {
            ASSERT_TRUE(entry == expected) << to_string(key);
            intact += !expected.damaged;
            bytes += expected.damaged ? 0 : expected.length;
            entry = index.first_after(key);
        }
        EXPECT_FALSE(entry.has_value());
        size_t seen = 0;
        for (auto some = index.some_after({}); !some.empty(); some = index.some_after(some.back().key)) {
            seen += some.size();
        }
        EXPECT_EQ(seen, model.size());
        EXPECT_EQ(index.size(), model.size());
        EXPECT_EQ(index.intact(), intact);
        EXPECT_EQ(index.intact_bytes(), bytes);
        std::vector<ChunkKey> in_volume;
        for (const auto& [key, expected] : model) {
            if (expected.volume == 1050) in_volume.push_back(key);
        }
        EXPECT_EQ(index.keys_in_volume(1050), in_volume);
        for (const auto& [key, expected] : model) index.erase(key);
        EXPECT_EQ(index.memory_bytes(), 0u);
    }
}

// Three gateways hold batches of 64 ids, which a cluster hands out at ten a second. The disk gets every `share`th.
std::vector<ChunkKey> fill_from_three_gateways(ChunkIndex* index, uint64_t share, uint64_t length_max) {
    constexpr uint64_t kBatch = 64;
    RandomStream random(4, share);
    std::array<uint64_t, 3> next{};
    uint64_t handed_out = kBatch;
    uint64_t written_bytes = 0;
    std::vector<ChunkKey> keys;
    while (keys.size() < 100'000) {
        uint64_t& number = next[random.below(next.size())];
        if (number % kBatch == 0) number = handed_out += kBatch;
        ChunkIndex::Entry entry;
        entry.key = {5, number++};
        if (random.below(share) != 0) continue;
        entry.allocated_at_us = 1'800'000'000'000'000 + entry.key.number * 100'000 + random.below(1000);
        entry.length = static_cast<uint32_t>(1 + random.below(length_max));
        entry.volume = (1 + (written_bytes >> 30)) & 0xffffff;
        entry.offset_8 = static_cast<uint32_t>(written_bytes % (1 << 30) / 8);
        written_bytes += entry.length;
        index->put(entry);
        keys.push_back(entry.key);
    }
    return keys;
}

double bytes_per_chunk(const ChunkIndex& index) {
    return static_cast<double>(index.memory_bytes()) / static_cast<double>(index.size());
}

TEST(ChunkIndex, takes_at_most_20_bytes_per_chunk) {
    struct Load {
        const char* figure;
        uint64_t share;
        uint64_t length_max;
    };
    for (const Load& load : {Load{"index_bytes_per_chunk", 10, 200'000}, Load{"index_bytes_all_ids", 1, 200'000},
                             Load{"index_bytes_large_chunks", 10, kChunkBytesStored}}) {
        ChunkIndex index;
        const std::vector<ChunkKey> keys = fill_from_three_gateways(&index, load.share, load.length_max);
        std::printf("figure %s %.1f\n", load.figure, bytes_per_chunk(index));
        EXPECT_LE(bytes_per_chunk(index), ChunkIndex::kPlannedBytesPerChunk);
        // Four of five are deleted, and compaction scatters the rest over the volumes of a full drive.
        RandomStream random(5, 5);
        for (const ChunkKey key : keys) {
            ChunkIndex::Entry moved = index.find(key).value();
            moved.volume = (1 + random.below(16'000)) & 0xffffff;
            moved.offset_8 = static_cast<uint32_t>(random.below(1 << 27));
            index.put(moved);
            if (random.below(5) != 0) index.erase(key);
        }
        std::printf("figure %s_aged %.1f\n", load.figure, bytes_per_chunk(index));
        EXPECT_LE(bytes_per_chunk(index), ChunkIndex::kPlannedBytesPerChunk);
    }
}

}  // namespace
}  // namespace sandstore
