// How each strategy chooses: spread, what changes when nodes come and go, zones and racks.
#include "actors/placement/placement_strategy.h"

#include <gtest/gtest.h>

#include <map>
#include <set>

namespace sandstore {
namespace {

using NameSet = std::set<std::string>;

// Members as a strategy sees them: all free, empty, and in no known place.
struct Members {
    explicit Members(int count) {
        for (int i = 1; i <= count; ++i) names.push_back("node-" + std::to_string(i));
        homes.resize(names.size());
    }
    Home& operator[](size_t number) { return homes[number - 1]; }
    // In the order in which they are chosen.
    std::vector<std::string> choose(const PlacementStrategy& strategy, const ChunkKey& chunk, int copies = 3) {
        std::vector<Home> left = homes;
        for (size_t i = 0; i < left.size(); ++i) left[i].id = names[i];
        std::vector<std::string> chosen;
        for (int i = 0; i < copies; ++i) {
            Home& next = left[strategy.choose(chunk, left)];
            EXPECT_EQ(next.state, Home::State::kFree);
            next.state = Home::State::kTaken;
            chosen.emplace_back(next.id);
        }
        return chosen;
    }
    NameSet set_of(const PlacementStrategy& strategy, const ChunkKey& chunk, int copies = 3) {
        const std::vector<std::string> chosen = choose(strategy, chunk, copies);
        return {chosen.begin(), chosen.end()};
    }

    std::vector<std::string> names;
    std::vector<Home> homes;
};

// How many of so many chunks each node gets.
std::map<std::string, int> shares(const PlacementStrategy& strategy, Members members, int chunks) {
    std::map<std::string, int> shares;
    for (int i = 1; i <= chunks; ++i) {
        for (const std::string& node : members.choose(strategy, {7, static_cast<uint64_t>(i)})) ++shares[node];
    }
    return shares;
}

// --- By load ---------------------------------------------------------------------------------------------------------

TEST(LoadPlacement, the_emptiest_come_first_and_the_lot_decides_between_equals) {
    Members members(4);
    members[1].load_bytes = 30;
    members[2].load_bytes = 10;
    members[3].load_bytes = members[4].load_bytes = 20;
    members[3].lot = 2;
    members[4].lot = 1;
    EXPECT_EQ(members.choose(LoadPlacement(), {1, 1}), (std::vector<std::string>{"node-2", "node-4", "node-3"}));
}

TEST(LoadPlacement, another_zone_goes_before_less_load_and_an_unknown_one_is_no_hindrance) {
    Members members(4);
    members[1].zone = members[2].zone = "a";
    members[3].zone = "b";
    members[3].load_bytes = 1000;
    members[4].load_bytes = 500;
    EXPECT_EQ(members.choose(LoadPlacement(), {1, 1}), (std::vector<std::string>{"node-1", "node-4", "node-3"}));
}

TEST(LoadPlacement, a_nearly_full_node_is_worse_than_a_second_one_in_the_same_zone) {
    Members members(4);
    for (size_t i = 1; i <= 3; ++i) members[i].zone = "a";
    members[4].zone = "b";
    members[4].nearly_full = true;
    EXPECT_FALSE(members.set_of(LoadPlacement(), {1, 1}).contains("node-4"));
}

// --- The ring --------------------------------------------------------------------------------------------------------

TEST(RingPlacement, every_node_gets_about_the_same) {
    constexpr int kChunks = 20'000;
    for (const int count : {3, 5, 10, 30}) {
        const std::map<std::string, int> found = shares(RingPlacement(), Members(count), kChunks);
        ASSERT_EQ(found.size(), static_cast<size_t>(count));
        const double fair = 3.0 * kChunks / count;
        for (const auto& [node, share] : found) EXPECT_NEAR(share, fair, fair * 0.3) << node << " of " << count;
    }
}

TEST(RingPlacement, the_same_chunk_goes_to_the_same_nodes_whatever_they_hold) {
    Members members(7);
    const auto before = members.choose(RingPlacement(), {3, 12});
    members[2].load_bytes = 1'000'000;
    members[5].lot = 99;
    EXPECT_EQ(members.choose(RingPlacement(), {3, 12}), before);
}

// Of three copies on ten nodes one in ten or so is affected by a node that comes or goes, and only those.
TEST(RingPlacement, few_chunks_change_their_home_when_a_node_comes_or_goes) {
    constexpr uint64_t kChunks = 5000;
    const RingPlacement ring;
    Members with(10);
    Members without(9);
    uint64_t moved = 0;
    for (uint64_t i = 1; i <= kChunks; ++i) {
        const NameSet before = without.set_of(ring, {1, i});
        const NameSet after = with.set_of(ring, {1, i});
        if (!after.contains("node-10")) {
            EXPECT_EQ(after, before) << "it has nothing to do with the new node";
            continue;
        }
        ++moved;
        size_t kept = 0;
        for (const std::string& node : after) kept += before.contains(node);
        EXPECT_EQ(kept, 2u) << "one copy is moved to it, no others";
    }
    EXPECT_NEAR(static_cast<double>(moved), 0.3 * kChunks, 0.1 * kChunks);
}

TEST(RingPlacement, who_is_out_is_left_out_and_the_others_stay) {
    const RingPlacement ring;
    Members members(6);
    for (uint64_t i = 1; i <= 200; ++i) {
        members[2].state = Home::State::kFree;
        const std::vector<std::string> before = members.choose(ring, {1, i}, 6);
        members[2].state = Home::State::kOut;
        std::vector<std::string> expected = before;
        std::erase(expected, "node-2");
        EXPECT_EQ(members.choose(ring, {1, i}, 5), expected);
    }
}

// --- Modulo ----------------------------------------------------------------------------------------------------------

TEST(ModuloPlacement, chunks_go_round_and_all_get_exactly_the_same) {
    Members members(5);
    const ModuloPlacement modulo;
    EXPECT_EQ(members.choose(modulo, {1, 1}), (std::vector<std::string>{"node-3", "node-4", "node-5"}));
    EXPECT_EQ(members.choose(modulo, {1, 2}), (std::vector<std::string>{"node-4", "node-5", "node-1"}));
    for (const auto& [node, share] : shares(modulo, members, 500)) EXPECT_EQ(share, 300) << node;
    members[4].state = Home::State::kOut;
    EXPECT_EQ(members.choose(modulo, {1, 1}), (std::vector<std::string>{"node-3", "node-5", "node-1"}));
}

// --- Zones and racks -------------------------------------------------------------------------------------------------

TEST(ZonePlacement, copies_are_in_different_zones_then_in_different_racks_then_where_there_is_room) {
    Members members(6);  // Zone a: racks 1, 1, 2, 3; zone b: rack 1, 1.
    for (size_t i = 1; i <= 6; ++i) members[i].zone = i <= 4 ? "a" : "b";
    for (size_t i : {1, 2, 5, 6}) members[i].rack = "1";
    members[3].rack = "2";
    members[4].rack = "3";
    members[3].load_bytes = members[4].load_bytes = 1'000'000;
    members[4].lot = 1;
    members[6].load_bytes = 5;
    const auto chosen = members.choose(ZonePlacement(), {1, 1}, 5);
    EXPECT_EQ(chosen, (std::vector<std::string>{"node-1", "node-5", "node-3", "node-6", "node-4"}));
}

TEST(ZonePlacement, another_zone_is_worth_a_nearly_full_node) {
    Members members(4);
    for (size_t i = 1; i <= 3; ++i) members[i].zone = "a";
    members[4].zone = "b";
    members[4].nearly_full = true;
    EXPECT_TRUE(members.set_of(ZonePlacement(), {1, 1}, 2).contains("node-4"));
}

TEST(ZonePlacement, nodes_of_no_known_zone_are_together) {
    Members members(4);
    members[4].zone = "a";
    members[4].load_bytes = 1000;
    EXPECT_TRUE(members.set_of(ZonePlacement(), {1, 1}, 2).contains("node-4"));
    Members unknown(4);
    unknown[2].load_bytes = 1;
    EXPECT_FALSE(unknown.set_of(ZonePlacement(), {1, 1}).contains("node-2")) << "then by load";
}

// --- Names -----------------------------------------------------------------------------------------------------------

TEST(PlacementStrategy, each_has_a_name_and_there_are_no_others) {
    for (const auto& [name, which] : std::map<std::string, pb::PlacementStrategy>{{"load", pb::PLACEMENT_LOAD},
                                                                                  {"ring", pb::PLACEMENT_RING},
                                                                                  {"modulo", pb::PLACEMENT_MODULO},
                                                                                  {"zone", pb::PLACEMENT_ZONE}}) {
        EXPECT_EQ(placement_strategy_of(name), which);
        EXPECT_NE(make_placement_strategy(which), nullptr);
    }
    EXPECT_EQ(placement_strategy_of("random"), std::nullopt);
}

}  // namespace
}  // namespace sandstore
