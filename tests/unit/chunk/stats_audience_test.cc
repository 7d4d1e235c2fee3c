#include "actors/chunk/stats_audience.h"

#include <gtest/gtest.h>

#include <set>
#include <string>

namespace sandstore {
namespace {

TEST(StatsAudience, a_change_reaches_all_nodes_and_a_repetition_a_few_in_turn) {
    std::set<std::string> nodes;
    for (int i = 0; i < 64; ++i) nodes.insert(std::to_string(i));
    pb::ChunkStats stats;
    stats.set_disk_free_bytes(2000);
    stats.set_disk_reserve_bytes(1000);
    StatsAudience audience;
    EXPECT_EQ(audience.choose(stats, nodes), nodes);

    std::set<std::string> reached;
    stats.set_disk_free_bytes(1995);
    for (int round = 0; round < 8; ++round) {
        std::set<std::string> chosen = audience.choose(stats, nodes);
        EXPECT_EQ(chosen.size(), 8U);
        reached.merge(chosen);
    }
    EXPECT_EQ(reached, nodes);
    for (int round = 0; round < 2; ++round) {
        audience.forget("7");
        EXPECT_TRUE(audience.choose(stats, nodes).contains("7"));
    }

    stats.set_disk_free_bytes(1980);
    EXPECT_EQ(audience.choose(stats, nodes), nodes);
    stats.set_problem("the disk has failed");
    EXPECT_EQ(audience.choose(stats, nodes), nodes);
    const std::set<std::string> few{"1", "2"};
    EXPECT_EQ(audience.choose(stats, few), few);
}

}  // namespace
}  // namespace sandstore
