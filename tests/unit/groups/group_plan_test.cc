// Which replica moves where.
#include "actors/placement/group_plan.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "runtime/random.h"

namespace sandstore {
namespace {

using Phase = pb::GroupReplica;

pb::Group group(uint32_t id, const std::vector<std::string>& nodes) {
    pb::Group group;
    group.set_id(id);
    group.set_epoch(id);
    for (const std::string& node : nodes) group.add_replicas()->set_node(node);
    return group;
}

GroupNodes nodes(int count) {
    GroupNodes nodes;
    for (int i = 1; i <= count; ++i) nodes["n" + std::to_string(i)] = {true, false, false, true, ""};
    return nodes;
}

// "n1 n2 -n3 +n4": who stays, goes and comes.
std::string text(const std::optional<GroupMove>& move) {
    if (!move) return "nothing";
    std::string text;
    for (const pb::GroupReplica& replica : move->change.replicas()) {
        const char* sign = replica.phase() == Phase::GOES ? "-" : replica.phase() == Phase::COMES ? "+" : "";
        text += (text.empty() ? "" : " ") + std::string(sign) + replica.node();
    }
    return text;
}

TEST(GroupPlan, where_all_is_well_nothing_moves) {
    EXPECT_EQ(text(plan_group_move({group(1, {"n1", "n2", "n3"})}, nodes(4))), "nothing");
}

TEST(GroupPlan, who_leaves_or_was_away_for_long_gets_a_successor) {
    GroupNodes some = nodes(4);
    some["n2"].is_leaving = true;
    EXPECT_EQ(text(plan_group_move({group(1, {"n1", "n2", "n3"})}, some)), "n1 -n2 n3 +n4");
    some["n2"] = {true, false, true, false, ""};
    EXPECT_EQ(text(plan_group_move({group(1, {"n1", "n2", "n3"})}, some)), "n1 -n2 n3 +n4");
    some.erase("n2");
    EXPECT_EQ(text(plan_group_move({group(1, {"n1", "n2", "n3"})}, some)), "n1 -n2 n3 +n4");
}

TEST(GroupPlan, a_replica_that_is_given_up_is_not_called_back_unless_the_others_need_it) {
    pb::Group shedding = group(1, {"n1", "n2", "n3"});
    shedding.mutable_replicas(1)->set_phase(Phase::GOES);
    GroupNodes some = nodes(3);
    EXPECT_EQ(text(plan_group_move({shedding}, some)), "nothing");
    some["n3"].is_up = false;
    EXPECT_EQ(text(plan_group_move({shedding}, some)), "n1 +n2 n3");
}

TEST(GroupPlan, without_a_successor_only_those_go_who_leave) {
    GroupNodes some = nodes(3);
    some["n2"].is_away = true;
    some["n2"].is_up = false;
    EXPECT_EQ(text(plan_group_move({group(1, {"n1", "n2", "n3"})}, some)), "nothing");
    some["n2"] = {true, true, false, true, ""};
    EXPECT_EQ(text(plan_group_move({group(1, {"n1", "n2", "n3"})}, some)), "n1 -n2 n3");
}

TEST(GroupPlan, a_cluster_that_grows_gets_the_replicas_it_lacked) {
    EXPECT_EQ(text(plan_group_move({group(1, {"n1"})}, nodes(3))), "n1 +n2");
}

TEST(GroupPlan, one_that_is_moving_is_left_alone_unless_its_new_node_is_lost) {
    pb::Group moving = group(1, {"n1", "n2", "n3", "n4"});
    moving.mutable_replicas(2)->set_phase(Phase::GOES);
    moving.mutable_replicas(3)->set_phase(Phase::COMES);
    GroupNodes some = nodes(4);
    EXPECT_EQ(text(plan_group_move({moving}, some)), "nothing");
    some["n4"].is_away = true;
    some["n4"].is_up = false;
    EXPECT_EQ(text(plan_group_move({moving}, some)), "n1 n2 +n3 -n4");  // Who was to go has everything still.
}

TEST(GroupPlan, shares_become_even_and_zones_stay_apart) {
    std::vector<pb::Group> groups;
    for (uint32_t id = 1; id <= 6; ++id) groups.push_back(group(id, {"n1", "n2", "n3"}));
    GroupNodes some = nodes(4);
    some["n1"].zone = some["n4"].zone = "a";
    some["n2"].zone = "b";
    some["n3"].zone = "c";
    const std::vector<GroupMove> moves = plan_group_moves(groups, some, 10);
    EXPECT_EQ(moves.size(), 3u);
    for (const GroupMove& move : moves) EXPECT_EQ(text(move), "-n1 n2 n3 +n4");  // It may only take what n1 has.
}

TEST(GroupPlan, a_plan_of_all_moves_goes_on_where_each_one_ends) {
    std::vector<pb::Group> groups;
    for (uint32_t id = 1; id <= 4; ++id) groups.push_back(group(id, {"n1", "n2", "n3"}));
    // What is on its way is as good as done: three replicas are on n4 then, and one has yet to leave n3.
    groups[0].mutable_replicas(0)->set_phase(Phase::GOES);
    groups[0].add_replicas()->set_node("n4");
    groups[0].mutable_replicas(3)->set_phase(Phase::COMES);
    GroupNodes some = nodes(5);
    some["n3"].is_leaving = true;
    const std::vector<GroupMove> moves = plan_group_moves(groups, some, 100);
    ASSERT_GE(moves.size(), 4u);
    std::map<std::string, int> replicas = {{"n1", 3}, {"n2", 4}, {"n3", 4}, {"n4", 1}, {"n5", 0}};
    for (const GroupMove& move : moves) {
        for (const pb::GroupReplica& replica : move.change.replicas()) {
            replicas[replica.node()] += replica.phase() == Phase::COMES ? 1 : replica.phase() == Phase::GOES ? -1 : 0;
        }
    }
    EXPECT_EQ(replicas, (std::map<std::string, int>{{"n1", 3}, {"n2", 3}, {"n3", 0}, {"n4", 3}, {"n5", 3}}));
    EXPECT_EQ(plan_group_moves(groups, some, 2).size(), 2u) << "there is a bound";
}

// One node for each letter of `zones`, and of `racks` if given; '.' stands for no label.
GroupNodes labeled(std::string_view zones, std::string_view racks = "") {
    GroupNodes some = nodes(static_cast<int>(zones.size()));
    for (size_t i = 0; i < zones.size(); ++i) {
        GroupNode& node = some["n" + std::to_string(i + 1)];
        if (zones[i] != '.') node.zone = zones[i];
        if (i < racks.size() && racks[i] != '.') node.rack = racks[i];
    }
    return some;
}

TEST(GroupPlan, a_majority_in_one_zone_is_reported_and_moved_even_against_the_balance) {
    const GroupNodes some = labeled("aabc");
    const pb::Group crowded = group(1, {"n1", "n2", "n3"});
    EXPECT_EQ(group_exposure(crowded, some), "2 of its 3 replicas are in zone a");
    const pb::Group spread = group(2, {"n1", "n3", "n4"});
    EXPECT_EQ(group_exposure(spread, some), "");
    EXPECT_EQ(text(plan_group_move({crowded, spread}, some)), "-n1 n2 n3 +n4");
}

TEST(GroupPlan, a_majority_in_one_rack_is_reported_and_moved) {
    const pb::Group crowded = group(1, {"n1", "n2", "n3"});
    EXPECT_EQ(group_exposure(crowded, labeled("....", "xxyz")), "2 of its 3 replicas are in rack x");
    EXPECT_EQ(text(plan_group_move({crowded}, labeled("....", "xxyz"))), "-n1 n2 n3 +n4");
    EXPECT_EQ(group_exposure(crowded, labeled("aaba", "xxxy")), "2 of its 3 replicas are in rack x of zone a");
    EXPECT_EQ(group_exposure(crowded, labeled("abcc", "xxxy")), "") << "rack names are local to their zone";
}

TEST(GroupPlan, a_group_is_not_exposed_where_the_cluster_allows_nothing_better) {
    const pb::Group some = group(1, {"n1", "n2", "n3"});
    for (const char* zones : {"aabb", "aaaa", "aaa.", "...."}) {
        EXPECT_EQ(group_exposure(some, labeled(zones)), "") << zones;
        EXPECT_EQ(text(plan_group_move({some}, labeled(zones))), "nothing") << zones;
    }
    EXPECT_EQ(group_exposure(some, labeled("aaab")), "3 of its 3 replicas are in zone a");
    GroupNodes shrinking = labeled("aabc");
    shrinking["n4"].is_leaving = true;
    EXPECT_EQ(group_exposure(some, shrinking), "");
}

TEST(GroupPlan, a_group_stays_exposed_until_the_zone_is_back_and_the_move_is_complete) {
    GroupNodes some = labeled("aabc");
    pb::Group crowded = group(1, {"n1", "n2", "n3"});
    some["n4"].is_up = false;
    EXPECT_NE(group_exposure(crowded, some), "");
    EXPECT_EQ(text(plan_group_move({crowded}, some)), "nothing");
    some["n4"].is_up = true;
    *crowded.mutable_replicas() = plan_group_move({crowded}, some).value().change.replicas();
    EXPECT_NE(group_exposure(crowded, some), "");
    EXPECT_EQ(text(plan_group_move({crowded}, some)), "nothing");
}

TEST(GroupPlan, a_replacement_goes_to_the_free_rack_and_precedes_spreading) {
    GroupNodes some = labeled(".....", "xyzxz");
    some["n3"].is_leaving = true;
    const std::optional<GroupMove> move =
        plan_group_move({group(1, {"n1", "n2", "n4"}), group(2, {"n1", "n2", "n3"}), group(3, {"n5"})}, some);
    EXPECT_EQ(text(move), "n1 n2 -n3 +n5");
}

TEST(GroupPlan, from_any_placement_the_moves_end_with_no_group_exposed) {
    RandomStream random(1, 1);
    for (int run = 0; run < 200; ++run) {
        std::string zones;
        std::string racks;
        for (uint64_t left = 3 + random.next() % 7; left > 0; --left) {
            zones += "abc."[random.next() % (1 + static_cast<uint64_t>(run % 4))];
            racks += "xyz."[random.next() % 4];
        }
        const GroupNodes some = labeled(zones, racks);
        std::vector<pb::Group> groups;
        for (uint32_t id = 1; id <= 8; ++id) {
            std::set<std::string> chosen;
            while (chosen.size() < kGroupReplicasMin)
                chosen.insert("n" + std::to_string(1 + random.next() % some.size()));
            groups.push_back(group(id, {chosen.begin(), chosen.end()}));
        }
        const std::vector<GroupMove> moves = plan_group_moves(groups, some, 100);
        ASSERT_LT(moves.size(), 100u) << zones << " " << racks;
        for (const GroupMove& move : moves) {
            pb::Group& moved = groups[move.change.id() - 1];
            const bool was_spread = group_exposure(moved, some).empty();
            moved.clear_replicas();
            for (const pb::GroupReplica& replica : move.change.replicas()) {
                if (replica.phase() != Phase::GOES) moved.add_replicas()->set_node(replica.node());
            }
            if (was_spread) {
                EXPECT_EQ(group_exposure(moved, some), "") << zones << " " << racks << " " << text(move);
            }
        }
        for (const pb::Group& one : groups) EXPECT_EQ(group_exposure(one, some), "") << zones << " " << racks;
    }
}

TEST(GroupPlan, exposed_voters_of_the_root_group_come_with_the_remedy) {
    EXPECT_EQ(voters_exposure({"n1", "n2", "n3"}, labeled("aabc")),
              "2 of its 3 voters are in zone a; promote n4 and demote n1");
    EXPECT_EQ(voters_exposure({"n1", "n2", "n3", "n4"}, labeled("aabc")),
              "2 of its 4 voters are in zone a; keep three voters that share no zone or rack, or add voters elsewhere");
    EXPECT_EQ(voters_exposure({"n1", "n2", "n3", "n4", "n5"}, labeled("aabbcc")), "");
    EXPECT_EQ(voters_exposure({"n1", "n2", "n3"}, labeled("aabb")), "");
    EXPECT_EQ(voters_exposure({"n1"}, labeled("abc")), "");
    EXPECT_EQ(voters_exposure({}, labeled("abc")), "");
}

}  // namespace
}  // namespace sandstore
