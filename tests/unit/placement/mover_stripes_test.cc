// Parts of stripes: one copy each, made anew from the others, and each on a node of its own.
#include "mover_fixture.h"

namespace sandstore {
namespace {

// Any two of three parts, each on a node of its own.
class MoverOfPartsTest : public MoverTest {
 protected:
    MoverOfPartsTest() {
        parts = 3;
        for (uint64_t i = 0; i < parts; ++i) {
            const std::string node = str_cat("node-", i + 1);
            place(first_part + i, {node});
            hold(node, {first_part + i});
        }
    }
    void add_fourth_node() {
        peer_up("node-4");
        configure({"node-1", "node-2", "node-3", "node-4"});
    }
};

TEST_F(MoverOfPartsTest, no_single_node_has_the_last_of_anything) {
    lead();
    const pb::CopiesReport report = round();
    EXPECT_EQ(report.chunks(), 3u);
    EXPECT_EQ(report.fewer() + report.none(), 0u);
    for (const char* node : {"node-1", "node-2", "node-3"}) EXPECT_EQ(count_of(report, node).last(), 0u);
}

TEST_F(MoverOfPartsTest, a_lost_part_is_made_anew_where_it_was) {
    hold("node-2", {});
    lead();
    EXPECT_EQ(round().fewer(), 0u);
    EXPECT_EQ(fetches, Names{"node-2 1001"});
}

TEST_F(MoverOfPartsTest, a_lost_part_of_a_full_node_is_rebuilt_on_one_with_space) {
    hold("node-2", {});
    full = {"node-2"};
    add_fourth_node();
    lead();
    EXPECT_EQ(round().fewer(), 0u);
    EXPECT_EQ(fetches, (Names{"node-2 1001", "node-4 1001"}));
}

TEST_F(MoverOfPartsTest, while_a_part_is_lost_the_others_are_needed) {
    hold("node-2", {});
    full = {"node-1", "node-2", "node-3"};
    lead();
    const pb::CopiesReport report = round();
    EXPECT_EQ(report.fewer(), 1u);
    EXPECT_EQ(report.none(), 0u) << "it can be computed";
    EXPECT_EQ(count_of(report, "node-1").last(), 1u);
    EXPECT_EQ(count_of(report, "node-3").last(), 1u);
}

TEST_F(MoverOfPartsTest, with_too_few_parts_left_they_are_lost) {
    hold("node-2", {});
    hold("node-3", {});
    lead();
    const pb::CopiesReport report = round();
    EXPECT_EQ(report.none(), 2u);
    EXPECT_TRUE(fetches.empty());
}

TEST_F(MoverOfPartsTest, the_part_of_a_node_that_stays_away_gets_a_node_without_one) {
    add_fourth_node();
    lead();
    round();
    peer_down("node-2");
    held.erase("node-2");
    kit.advance(kDelayUs);
    round();
    EXPECT_EQ(places.at(first_part + 1), Names{"node-4"});
    EXPECT_EQ(fetches, Names{"node-4 1001"});
}

TEST_F(MoverOfPartsTest, two_parts_part_company_when_there_is_a_node_for_one) {
    place(first_part + 1, {"node-1"});
    hold("node-1", {first_part, first_part + 1});
    hold("node-2", {});
    lead();
    round();
    round();
    Names nodes;
    for (const auto& [number, replicas] : places) nodes.insert(nodes.end(), replicas.begin(), replicas.end());
    std::ranges::sort(nodes);
    EXPECT_EQ(nodes, (Names{"node-1", "node-2", "node-3"}));
}

}  // namespace
}  // namespace sandstore
