// Placement by free space, through Placement itself. bench/reference reads the lines "figure ...".
#include "actors/placement/space_draw.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <iostream>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "actors/placement/placement.h"
#include "runtime/random.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

// Nodes whose space is counted in chunks of one byte.
class SizedNodes {
 public:
    struct Size {
        uint64_t total = 0;
        uint64_t used = 0;
        std::string zone = {};
    };

    explicit SizedNodes(std::vector<Size> sizes) : sizes_(std::move(sizes)) {
        pb::ClusterView view;
        for (size_t i = 0; i < sizes_.size(); ++i) view.add_members()->set_id(name(i));
        nodes_.set_members(view);
        for (size_t i = 0; i < sizes_.size(); ++i) nodes_.set_up(name(i), true);
        report();
    }

    static std::string name(size_t number) { return str_cat("node-", 100 + number); }
    uint64_t promised(uint32_t copies) const { return nodes_.usable_capacity().free_bytes(copies); }

    void report() {
        for (size_t i = 0; i < sizes_.size(); ++i) {
            pb::ChunkStats stats;
            stats.set_node_id(name(i));
            stats.set_zone(sizes_[i].zone);
            stats.set_chunk_bytes(sizes_[i].used);
            stats.set_disk_total_bytes(sizes_[i].total);
            stats.set_disk_free_bytes(sizes_[i].total - sizes_[i].used);
            nodes_.set_stats(stats);
        }
    }

    std::set<std::string> choose(uint32_t copies, uint32_t parity = 0) {
        pb::ChunkPlace place;
        std::string why;
        placement_.choose(
            {.copies = copies, .parity = parity}, [this] { return random_.next(); }, &place, &why);
        return {place.replicas().begin(), place.replicas().end()};
    }

    // Returns whether the chunk got all its replicas.
    bool store(uint32_t copies) {
        const std::set<std::string> chosen = choose(copies);
        for (size_t i = 0; i < sizes_.size(); ++i) {
            if (chosen.contains(name(i)) && sizes_[i].used++ == sizes_[i].total) return false;
        }
        report();
        return chosen.size() == copies;
    }

    double chance_of_last(uint32_t copies) {
        constexpr int kDraws = 10'000;
        int got = 0;
        for (int i = 0; i < kDraws; ++i) got += static_cast<int>(choose(copies).count(name(sizes_.size() - 1)));
        return static_cast<double>(got) / kDraws;
    }

 private:
    std::vector<Size> sizes_;
    ChunkNodes nodes_;
    Placement placement_{nodes_};
    RandomStream random_{1, 1};
};

TEST(SpaceDraw, unequal_nodes_fill_to_nine_tenths_of_what_was_promised) {
    double least = 1;
    for (const std::vector<uint64_t>& totals : std::vector<std::vector<uint64_t>>{
             {1, 1, 2, 2}, {1, 1, 1, 3}, {1, 2, 4, 8, 8}, {1, 1, 1, 1, 1, 1, 4, 4}, {2, 2, 2, 2}}) {
        std::vector<SizedNodes::Size> sizes;
        sizes.reserve(totals.size());
        for (const uint64_t total : totals) sizes.push_back({total * 1000});
        SizedNodes nodes(sizes);
        const uint64_t promised = nodes.promised(3);
        uint64_t stored = 0;
        while (nodes.store(3)) ++stored;
        const double filled = static_cast<double>(stored) / static_cast<double>(promised);
        EXPECT_GE(filled, 0.9) << testing::PrintToString(totals);
        least = std::min(least, filled);
    }
    std::cout << "figure filled_share " << least << '\n';
}

TEST(SpaceDraw, an_added_node_gets_more_than_its_share_and_at_most_twice_that) {
    double most = 0;
    for (const size_t old : {4, 7, 15, 31}) {
        for (const uint64_t used : {500, 900}) {
            std::vector<SizedNodes::Size> sizes(old, {1000, used});
            sizes.push_back({1000, 0});
            const double over_share = SizedNodes(sizes).chance_of_last(3) / (3.0 / static_cast<double>(old + 1));
            EXPECT_GT(over_share, 1.3) << old << " nodes, " << used;
            EXPECT_LE(over_share, 2) << old << " nodes, " << used;
            most = std::max(most, over_share);
        }
    }
    std::cout << "figure added_node_over_share " << most << '\n';
}

TEST(SpaceDraw, zones_come_before_free_space_and_the_limit_holds_within_one) {
    std::vector<SizedNodes::Size> sizes;
    for (const char* zone : {"a", "b", "c"}) sizes.insert(sizes.end(), 4, {1000, 800, zone});
    sizes.push_back({1000, 0, "c"});
    SizedNodes nodes(sizes);
    EXPECT_LE(nodes.chance_of_last(3), 2 * 3.0 / 13);
    for (int i = 0; i < 100; ++i) {
        std::set<size_t> zones;
        for (const std::string& node : nodes.choose(3))
            zones.insert(std::min<size_t>((std::stoul(node.substr(5)) - 100) / 4, 2));
        EXPECT_EQ(zones.size(), 3U);
    }
}

TEST(SpaceDraw, a_large_cluster_uses_a_bounded_number_of_sets_evenly) {
    SizedNodes nodes(std::vector<SizedNodes::Size>(32, {1000, 0}));
    std::set<std::set<std::string>> sets;
    std::map<std::string, int> pieces;
    constexpr int kStripes = 3 * Placement::kPatterns;
    for (int i = 0; i < kStripes; ++i) {
        const std::set<std::string> chosen = nodes.choose(6, 2);
        sets.insert(chosen);
        for (const std::string& node : chosen) ++pieces[node];
    }
    EXPECT_LE(sets.size(), Placement::kPatterns);
    for (const auto& [node, count] : pieces) EXPECT_NEAR(count, kStripes * 6.0 / 32, kStripes * 6.0 / 32 / 8) << node;
}

TEST(SpaceDraw, a_node_of_unknown_size_counts_as_the_fullest) {
    const std::vector<NodeSpace> spaces = {{100, 80}, {100, 40}, {}, {100, 40}};
    EXPECT_EQ(chances_by_space(spaces, 1), (std::vector<double>{0.4, 0.2, 0.2, 0.2}));
    EXPECT_TRUE(chances_by_space(std::vector<NodeSpace>(3), 1).empty());
}

}  // namespace
}  // namespace sandstore
