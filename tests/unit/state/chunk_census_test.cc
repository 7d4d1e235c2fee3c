#include "actors/state/chunk_census.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "actors/state/chunk_table.h"
#include "runtime/random.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

class RandomChunks {
 public:
    explicit RandomChunks(uint64_t seed) : random_(seed, 1) {}

    // Ids arrive in any order, so that changes fall on both sides of the census's cursor.
    void change(ChunkTable* table) {
        const ChunkKey key{1 + random_.below(2), 1 + 3 * random_.below(60)};
        const ChunkTable::Chunk* known = table->find(key);
        if (known == nullptr) return add(key, table);
        const ChunkKey part{key.term, key.number + (table->stripe_of(key).valid() ? random_.below(3) : 0)};
        const uint64_t what = random_.below(4);
        if (what == 0) table->move(part, nodes(1 + random_.below(3)));
        if (what == 1) table->set_factor(part, 1 + static_cast<uint32_t>(random_.below(3)));
        if (what == 2 && known->references > 0) table->release(key, ++index_, 0);
        std::vector<ChunkKey> collected;
        if (what == 3) table->collect_unused(index_, kReleasedKeptUs, 2, &collected);
    }

 private:
    void add(const ChunkKey& key, ChunkTable* table) {
        const bool is_stripe = random_.below(3) == 0;
        const uint64_t length = 1 + random_.below(100);
        for (uint64_t i = 0; i < (is_stripe ? 3 : 1); ++i) {
            table->insert({key.term, key.number + i}, {length, 1, nodes(is_stripe ? 1 : 3), 0});
        }
        if (is_stripe) table->add_stripe(key, {2, 3});
        table->reference(key);
    }

    std::vector<std::string> nodes(uint64_t count) {
        std::vector<std::string> chosen;
        for (uint64_t first = random_.below(5); chosen.size() < count; ++first)
            chosen.push_back(str_cat("n", first % 5));
        return chosen;
    }

    RandomStream random_;
    uint64_t index_ = 0;
};

TEST(ChunkCensus, is_right_after_every_change_and_when_built_beside_changes) {
    for (uint64_t seed = 1; seed <= 10; ++seed) {
        RandomChunks changes(seed);
        ChunkTable table;
        for (int i = 0; i < 300; ++i) {
            changes.change(&table);
            ASSERT_TRUE(table.is_census_right()) << "seed " << seed << ", change " << i;
        }
        const uint64_t hash = table.hash();
        table.drop_census();
        table.build_census(SIZE_MAX);
        EXPECT_FALSE(table.census().is_complete()) << "not before the feature level";
        EXPECT_EQ(table.hash(), hash);
        table.store_census();
        while (table.census().is_building()) {
            table.build_census(2);
            for (int i = 0; i < 5; ++i) changes.change(&table);
        }
        ASSERT_TRUE(table.census().is_complete());
        EXPECT_TRUE(table.is_census_right()) << "seed " << seed;
    }
}

TEST(ChunkCensus, has_one_row_for_each_set_of_nodes_in_any_order_and_pages_them) {
    constexpr uint64_t kSets = 2 * ChunkCensus::kPiecesPerPageMax + 1;
    ChunkTable table;
    for (uint64_t i = 0; i < kSets; ++i) {
        table.insert({1, 1 + i}, {10, 1, {"all", str_cat("n", i)}, 0});
        table.insert({2, 1 + i}, {20, 1, {str_cat("n", i), "all"}, 0});
    }
    uint64_t rows = 0;
    pb::Census::Row after;
    for (bool more = true; more;) {
        pb::Census page;
        table.fill_census(after, &page);
        EXPECT_EQ(page.chunks(), 2 * kSets);
        EXPECT_EQ(page.nodes().size(), rows == 0 ? kSets + 1 : 0);
        EXPECT_LE(page.rows().size(), ChunkCensus::kPiecesPerPageMax);
        for (const pb::Census::Row& row : page.rows()) {
            EXPECT_EQ(std::pair(row.count(), row.bytes()), std::pair(uint64_t{2}, uint64_t{30}));
            EXPECT_EQ(key_of(row.last()), (ChunkKey{2, row.first().number()}));
            after = row;
            ++rows;
        }
        more = page.more();
    }
    EXPECT_EQ(rows, kSets);
}

}  // namespace
}  // namespace sandstore
