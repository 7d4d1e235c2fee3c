// Where search shards are placed, and how they move (actors/placement/shard_plan.h).
#include "actors/placement/shard_plan.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <string>
#include <vector>

#include "actors/table/search_tables.h"

namespace sandstore {
namespace {

class ShardPlanTest : public testing::Test {
 protected:
    // The first letter gives the roles: m(aster), d(ata), c(oordination) or a(ll).
    void add_nodes(const std::vector<std::string>& ids) {
        for (const std::string& id : ids) {
            GroupNode& node = nodes_[id];
            node.is_member = node.is_up = true;
            node.is_master = id[0] == 'm' || id[0] == 'a';
            node.is_data = id[0] == 'd' || id[0] == 'a';
        }
    }
    void lose(const std::string& id) {
        nodes_[id].is_up = false;
        nodes_[id].is_away = true;
    }
    // "d1 d2- d3+ (m1)": d2 goes, d3 comes, and m1 is a witness.
    static std::string text_of(const google::protobuf::RepeatedPtrField<pb::GroupReplica>& replicas) {
        std::string text;
        for (const pb::GroupReplica& replica : replicas) {
            const std::string node = replica.node() + std::vector{"", "+", "-"}.at(replica.phase());
            text += (text.empty() ? "" : " ") + (replica.witness() ? "(" + node + ")" : node);
        }
        return text;
    }
    static void finish(pb::Group* group) {
        auto& replicas = *group->mutable_replicas();
        const auto goes = [](const pb::GroupReplica& replica) { return replica.phase() == pb::GroupReplica::GOES; };
        replicas.erase(std::remove_if(replicas.begin(), replicas.end(), goes), replicas.end());
        for (pb::GroupReplica& replica : replicas) replica.set_phase(pb::GroupReplica::STAYS);
    }
    // Returns the replicas, or the refusal.
    std::string create(const std::string& index, uint32_t data_replicas, const std::vector<std::string>& tiers = {}) {
        std::vector<const pb::Group*> shards;
        shards.reserve(groups_.size());
        for (const pb::Group& group : groups_) shards.push_back(&group);
        pb::ShardPlacement placement;
        placement.set_data_replicas(data_replicas);
        placement.mutable_tiers()->Add(tiers.begin(), tiers.end());
        pb::Group shard;
        shard.set_id(static_cast<uint32_t>(groups_.size()) + 1);
        const pb::Status status = ShardPlanner(shards, nodes_).place(shard_table(index, shard.id()), placement, &shard);
        if (status.code() != pb::STATUS_OK) return pb::StatusCode_Name(status.code()) + " " + status.message();
        finish(&shard);
        groups_.push_back(shard);
        return text_of(shard.replicas());
    }
    // Plans one move, and carries it out if `finishes`.
    std::string step(bool finishes = true) {
        const std::optional<GroupMove> move = plan_group_move(groups_, nodes_);
        if (!move) return "none";
        pb::Group& group = groups_.at(move->change.id() - 1);
        for (const pb::GroupReplica& before : group.replicas()) {
            const auto after = std::ranges::find(move->change.replicas(), before.node(), &pb::GroupReplica::node);
            EXPECT_TRUE(after != move->change.replicas().end() && after->witness() == before.witness());
        }
        *group.mutable_replicas() = move->change.replicas();
        if (finishes) finish(&group);
        return text_of(move->change.replicas());
    }

    GroupNodes nodes_;
    std::vector<pb::Group> groups_;
};

TEST_F(ShardPlanTest, an_even_number_of_data_replicas_gets_a_witness_on_a_master) {
    add_nodes({"c1", "d1", "d2"});
    EXPECT_EQ(create("a", 2), "d1 d2") << "a coordination node holds nothing";
    add_nodes({"d3", "m1", "m2"});
    EXPECT_EQ(create("b", 2), "d3 d1 (m1)");
    EXPECT_EQ(create("b", 2), "d2 d3 (m2)");
    EXPECT_EQ(create("c", 1), "d1");
    EXPECT_EQ(create("d", 9), "d2 d3 d1");
    EXPECT_EQ(step(), "d1 d2 (m1+)");
}

TEST_F(ShardPlanTest, an_index_on_every_node_is_fully_redundant_with_three) {
    pb::ShardPlacement placement;
    placement.set_data_replicas(5);
    EXPECT_EQ(shard_target(placement, nodes_).configured, 5U);
    placement.set_data_replicas(1024);  // auto_expand_replicas "0-all"
    EXPECT_EQ(shard_target(placement, nodes_).configured, 3U);
}

TEST_F(ShardPlanTest, replicas_are_spread_over_zones) {
    add_nodes({"d1", "d2", "d3", "m1", "m2", "m3"});
    for (const auto& [node, zone] :
         {std::pair("d1", "x"), {"d2", "x"}, {"m1", "x"}, {"d3", "y"}, {"m2", "y"}, {"m3", "z"}}) {
        nodes_[node].zone = zone;
    }
    nodes_["m3"].is_up = false;
    EXPECT_EQ(create("a", 2), "d1 d3 (m1)");
    EXPECT_EQ(shard_exposure(groups_[0], nodes_), "2 of its 3 replicas are in zone x");
    nodes_["m3"].is_up = true;
    EXPECT_EQ(step(), "d1 d3 (m1-) (m3+)");
    EXPECT_EQ(shard_exposure(groups_[0], nodes_), "");
}

TEST_F(ShardPlanTest, tiers_and_limits_steer_placement) {
    add_nodes({"m1"});
    EXPECT_TRUE(create("a", 1).starts_with("STATUS_ENOSPC no node can take another shard: the cluster has no data"));
    add_nodes({"d1", "d2", "d3"});
    nodes_["d1"].tier = "hot";
    nodes_["d2"].tier = "warm";
    nodes_["d2"].max_shards = 1;
    nodes_["d3"].has_search = false;
    EXPECT_EQ(create("a", 2, {"cold", "warm", "hot"}), "d2");
    EXPECT_EQ(create("a", 1, {"warm"}), "STATUS_ENOSPC no node can take another shard: d2 has reached --max-shards=1");
    EXPECT_EQ(create("b", 2, {"cold"}), "d1") << "no node has the tier, and d2 is at its limit";
    nodes_["d1"].is_up = false;
    EXPECT_TRUE(create("c", 1).starts_with("STATUS_UNAVAILABLE"));
    nodes_["d1"].is_up = true;
    groups_[0].mutable_shard()->set_data_replicas(1);
    groups_[0].mutable_shard()->set_tiers(0, "hot");
    EXPECT_EQ(step(), "d2- d1+");
    EXPECT_EQ(step(), "d1 d2+ (m1+)");
    EXPECT_EQ(step(), "none");
}

TEST_F(ShardPlanTest, a_replica_changes_its_kind_only_by_leaving_the_node) {
    add_nodes({"a1", "a2", "a3"});
    EXPECT_EQ(create("a", 2), "a1 a2 (a3)");
    groups_[0].mutable_shard()->set_data_replicas(3);
    EXPECT_EQ(step(), "a1 a2 (a3-)");
    EXPECT_EQ(step(), "a1 a2 a3+");
    groups_[0].mutable_shard()->set_data_replicas(2);
    EXPECT_EQ(step(), "a1- a2 a3");
    EXPECT_EQ(step(), "a2 a3 (a1+)");
    lose("a2");
    EXPECT_EQ(step(), "a2- a3 (a1-)");
    EXPECT_EQ(step(), "a3 a1+");
    EXPECT_EQ(step(), "none");
}

TEST_F(ShardPlanTest, a_lost_replica_is_kept_until_it_has_a_successor) {
    add_nodes({"d1", "d2", "m1"});
    create("a", 2);
    lose("d2");
    EXPECT_EQ(step(), "none");
    add_nodes({"d3", "d4"});
    EXPECT_EQ(step(false), "d1 d2- (m1) d3+");
    lose("d3");
    EXPECT_EQ(step(), "d1 d2- (m1) d3- d4+");
}

TEST_F(ShardPlanTest, a_drain_never_removes_the_last_data_replica) {
    add_nodes({"d1", "d2", "m1"});
    create("a", 2);
    nodes_["d2"].is_data = false;
    EXPECT_EQ(step(), "d1 d2- (m1-)");
    nodes_["d1"].is_leaving = true;
    EXPECT_EQ(step(), "none");
}

TEST_F(ShardPlanTest, tables_belong_on_data_nodes_and_the_catalog_on_masters) {
    add_nodes({"c1", "d1", "d2", "m1", "m2"});
    for (const char* name : {kSearchCatalogTable, "jobs"}) {
        pb::Group& group = groups_.emplace_back();
        group.set_id(static_cast<uint32_t>(groups_.size()));
        group.set_name(name);
        for (const char* node : {"m1", "d1"}) group.add_replicas()->set_node(node);
    }
    EXPECT_EQ(step(), "m1 d1- m2+");
    EXPECT_EQ(step(), "m1- d1 d2+");
    EXPECT_EQ(step(), "none");
}

TEST_F(ShardPlanTest, moves_end_with_every_shard_at_its_target) {
    for (uint32_t seed = 0; seed < 150; ++seed) {
        SCOPED_TRACE(seed);
        std::mt19937 random(seed);
        nodes_.clear();
        groups_.clear();
        const auto add_random_node = [&](const std::string& roles) {
            const std::string id = roles[random() % roles.size()] + std::to_string(nodes_.size());
            add_nodes({id});
            if (seed % 2 == 0) nodes_[id].zone = std::to_string(random() % 3);
        };
        add_random_node("ad");
        for (size_t i = random() % 4; i > 0; --i) add_random_node("admc");
        for (int i = 0; i < 6; ++i) create(i % 2 == 0 ? "a" : "b", 1 + random() % 4);
        for (size_t i = random() % 4; i > 0; --i) add_random_node("admc");
        if (random() % 2 == 0)
            std::next(nodes_.begin(), static_cast<int>(random() % nodes_.size()))->second.is_leaving = true;
        add_random_node("ad");
        for (pb::Group& group : groups_) group.mutable_shard()->set_data_replicas(1 + random() % 4);
        int moves = 0;
        while (step() != "none") ASSERT_LT(++moves, 100);
        for (const pb::Group& group : groups_) {
            const ShardTarget target = shard_target(group.shard(), nodes_);
            const auto witnesses = std::ranges::count_if(group.replicas(), &pb::GroupReplica::witness);
            EXPECT_EQ(witnesses, target.witness ? 1 : 0) << text_of(group.replicas());
            EXPECT_EQ(static_cast<size_t>(group.replicas_size() - witnesses), target.data_replicas);
            for (const pb::GroupReplica& replica : group.replicas()) {
                const GroupNode& node = nodes_.at(replica.node());
                EXPECT_TRUE(node.is_home() && (node.is_data || (replica.witness() && node.is_master)));
            }
        }
    }
}

TEST_F(ShardPlanTest, no_two_voters_of_a_shard_share_one_of_three_hosts) {
    add_nodes({"a1", "a2", "a3", "a4", "a5", "a6", "a7"});
    for (const auto& [id, host] :
         {std::pair{"a1", "x"}, {"a2", "x"}, {"a3", "x"}, {"a4", "x"}, {"a5", "y"}, {"a6", "y"}})
        nodes_[id].host = host;
    for (uint32_t i = 0; i < 12; ++i) create("index", 2 + i % 2);
    ASSERT_EQ(groups_.size(), 12U);
    for (const pb::Group& shard : groups_) {
        std::string hosts;
        for (const pb::GroupReplica& replica : shard.replicas()) hosts += nodes_[replica.node()].host;
        std::ranges::sort(hosts);
        EXPECT_EQ(hosts, "xy") << text_of(shard.replicas());
        EXPECT_EQ(shard.replicas_size(), 3);
        EXPECT_EQ(shard_exposure(shard, nodes_), "");
    }
    nodes_["a7"].host = "x";
    nodes_["a1"].host = "z";
    EXPECT_TRUE(std::ranges::any_of(groups_, [this](const pb::Group& shard) {
        return shard_exposure(shard, nodes_) == "2 of its 3 replicas are on host x";
    }));
}

TEST_F(ShardPlanTest, shards_prefer_metadata_drives_until_those_reach_their_limit) {
    add_nodes({"a1", "a2", "a3"});
    EXPECT_EQ(create("x", 1), "a1");
    nodes_["a3"].is_metadata_drive = true;
    EXPECT_EQ(step(), "a1- a3+");
    for (const char* index : {"y", "z"}) EXPECT_EQ(create(index, 1), "a3");
    EXPECT_EQ(step(), "none");
    nodes_["a3"].max_shards = 2;
    EXPECT_EQ(step(), "a3- a1+");
    EXPECT_EQ(step(), "none");
}

}  // namespace
}  // namespace sandstore
