// Which copies of a chunk are made, and which places it gets and loses.
#include "actors/placement/copy_plan.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace sandstore {
namespace {

using Names = std::vector<std::string>;

// Members "a" to "e", all up, three copies of each chunk; "e" is the next home.
class CopyPlanTest : public testing::Test {
 protected:
    CopyPlanTest() {
        nodes.homes = nodes.answering = {"a", "b", "c", "d", "e"};
        nodes.copies = 3;
    }
    Names next(Names places, std::set<std::string> holders, uint32_t own_number = 0) {
        const auto choose_another = [this](const Names& taken) {
            if (!another || std::ranges::count(taken, *another) > 0) return std::optional<std::string>();
            return another;
        };
        const auto choose_surplus = [this](const Names& which) {
            surplus = which;
            return which.front();
        };
        return next_places({std::move(places), std::move(holders), own_number}, nodes, choose_another, choose_surplus);
    }
    bool too_few(Names places, std::set<std::string> holders) {
        return has_too_few_copies({std::move(places), std::move(holders)}, nodes);
    }
    void leave(const std::string& node) { nodes.homes.erase(node); }
    void take_down(const std::string& node, bool for_long) {
        nodes.answering.erase(node);
        if (for_long) nodes.gone.insert(node);
    }

    CopyHomes nodes;
    std::optional<std::string> another = "e";
    Names surplus;  // That somebody was chosen from.
};

TEST_F(CopyPlanTest, a_chunk_that_has_its_copies_stays_where_it_is) {
    EXPECT_EQ(next({"a", "b", "c"}, {"a", "b", "c"}), (Names{"a", "b", "c"}));
    EXPECT_TRUE(copies_to_make({{"a", "b", "c"}, {"a", "b", "c"}}, nodes).empty());
    EXPECT_FALSE(too_few({"a", "b", "c"}, {"a", "b", "c"}));
}

TEST_F(CopyPlanTest, the_standby_gets_a_place_after_its_copy_and_stands_in_for_no_replica) {
    nodes = {.homes = {"a"}, .gone = {}, .answering = {"a", "b"}, .copies = 1, .standby = "b"};
    EXPECT_TRUE(needs_standby_copy({{"a"}, {"a"}}, nodes));
    EXPECT_EQ(next({"a"}, {"a"}), Names{"a"});
    EXPECT_EQ(next({"a"}, {"a", "b"}), (Names{"a", "b"}));
    EXPECT_EQ(next({"a", "b"}, {"a"}), (Names{"a", "b"})) << "a lost copy is fetched again";
    EXPECT_FALSE(too_few({"a"}, {"a"}));
    EXPECT_TRUE(too_few({"a", "b"}, {"b"}));
    EXPECT_EQ(copies_to_make({{"a", "b"}, {"b"}}, nodes), Names{"a"});
    take_down("b", false);
    EXPECT_FALSE(needs_standby_copy({{"a"}, {"a"}}, nodes));
    nodes.standby.clear();
    EXPECT_EQ(next({"a", "b"}, {"a"}), Names{"a"}) << "it is drained";
}

TEST_F(CopyPlanTest, whoever_lacks_its_copy_makes_it) {
    EXPECT_EQ(copies_to_make({{"a", "b", "c"}, {"b"}}, nodes), (Names{"a", "c"}));
    EXPECT_TRUE(too_few({"a", "b", "c"}, {"b"}));
    take_down("a", false);
    EXPECT_EQ(copies_to_make({{"a", "b", "c"}, {"b"}}, nodes), Names{"c"});
    EXPECT_TRUE(copies_to_make({{"a", "b", "c"}, {}}, nodes).empty()) << "there is nothing to copy from";
    EXPECT_EQ(copies_to_make({{"a", "b", "c"}, {"d"}}, nodes), (Names{"b", "c"})) << "a stranger's copy will do";
}

TEST_F(CopyPlanTest, a_leaver_goes_after_the_copy_in_its_place_has_been_seen) {
    leave("a");
    EXPECT_EQ(next({"a", "b", "c"}, {"a", "b", "c"}), (Names{"a", "b", "c", "e"})) << "first the new home";
    EXPECT_EQ(next({"a", "b", "c", "e"}, {"a", "b", "c"}), (Names{"a", "b", "c", "e"})) << "it has no copy yet";
    EXPECT_EQ(next({"a", "b", "c", "e"}, {"a", "b", "c", "e"}), (Names{"b", "c", "e"}));
    EXPECT_EQ(next({"a", "b", "c", "e"}, {"b", "c", "e"}), (Names{"b", "c", "e"})) << "also when the leaver is down";
}

TEST_F(CopyPlanTest, a_node_that_has_the_chunk_already_is_the_best_new_home) {
    leave("a");
    EXPECT_EQ(next({"a", "b", "c"}, {"a", "b", "c", "d"}), (Names{"a", "b", "c", "d"}));
}

TEST_F(CopyPlanTest, the_only_intact_copy_is_not_given_up) {
    leave("a");
    EXPECT_EQ(next({"a", "b", "c", "e"}, {"a"}), (Names{"a", "b", "c", "e"}));
    another.reset();
    EXPECT_EQ(next({"a", "b", "c"}, {"a"}), (Names{"a", "b", "c"}));
    take_down("b", false);
    take_down("c", false);
    EXPECT_EQ(next({"a", "b", "c"}, {"a"}), (Names{"a", "b", "c"}));
}

TEST_F(CopyPlanTest, of_three_members_one_may_leave_when_the_others_have_their_copies) {
    nodes.homes = nodes.answering = {"a", "b", "c"};
    leave("a");
    nodes.copies = 2;
    another.reset();
    EXPECT_EQ(next({"a", "b", "c"}, {"a", "b", "c"}), (Names{"b", "c"}));
    EXPECT_EQ(next({"a", "b", "c"}, {"a", "b"}), (Names{"a", "b", "c"}));
}

TEST_F(CopyPlanTest, a_short_absence_changes_nothing) {
    take_down("a", false);
    EXPECT_EQ(next({"a", "b", "c"}, {"b", "c"}), (Names{"a", "b", "c"}));
    EXPECT_FALSE(too_few({"a", "b", "c"}, {"b", "c"}));
}

TEST_F(CopyPlanTest, who_is_away_for_long_is_replaced_and_loses_its_place_last) {
    take_down("a", true);
    EXPECT_TRUE(too_few({"a", "b", "c"}, {"b", "c"}));
    EXPECT_EQ(next({"a", "b", "c"}, {"b", "c"}), (Names{"a", "b", "c", "e"}));
    EXPECT_EQ(next({"a", "b", "c", "e"}, {"b", "c", "e"}), (Names{"b", "c", "e"}));
    another.reset();
    EXPECT_EQ(next({"a", "b", "c"}, {"b", "c"}), (Names{"a", "b", "c"})) << "its copies are fine when it is back";
}

TEST_F(CopyPlanTest, a_leaver_may_go_while_another_is_away_when_a_majority_has_intact_copies) {
    nodes.homes = nodes.answering = {"a", "b", "c", "d"};
    another.reset();
    leave("a");
    take_down("b", false);
    EXPECT_EQ(next({"a", "b", "c", "d"}, {"a", "c", "d"}), (Names{"b", "c", "d"}));
    EXPECT_EQ(next({"a", "b", "c", "d"}, {"a", "c"}), (Names{"a", "b", "c", "d"})) << "d can still get one";
}

TEST_F(CopyPlanTest, a_leaver_keeps_its_copy_while_its_only_successor_is_down) {
    nodes.homes = nodes.answering = {"a", "b", "c", "d"};
    another.reset();
    leave("a");
    take_down("d", false);
    EXPECT_EQ(next({"a", "b", "c"}, {"a", "b", "c"}), (Names{"a", "b", "c"}));
    EXPECT_EQ(next({"a", "b", "c", "d"}, {"a", "b", "c"}), (Names{"a", "b", "c", "d"}));
    EXPECT_EQ(next({"a", "b", "c", "d"}, {"b", "c"}), (Names{"b", "c", "d"})) << "without a copy it is of no use";
    take_down("d", true);
    EXPECT_EQ(next({"a", "b", "c"}, {"a", "b", "c"}), (Names{"b", "c"})) << "no node is left to wait for";
}

TEST_F(CopyPlanTest, a_host_that_is_silent_or_starting_keeps_its_place_beside_the_substitute) {
    nodes.has_hosts = true;
    take_down("a", true);
    nodes.may_return = {"a"};
    EXPECT_EQ(next({"a", "b", "c", "e"}, {"b", "c", "e"}), (Names{"a", "b", "c", "e"}));
    nodes.gone.clear();
    nodes.may_return.clear();
    EXPECT_EQ(next({"a", "b", "c", "e"}, {"b", "c", "e"}), (Names{"a", "b", "c", "e"})) << "it does not answer yet";
    leave("a");
    nodes.gone = nodes.may_return = {"a"};
    EXPECT_EQ(next({"a", "b", "c", "e"}, {"b", "c", "e"}), (Names{"b", "c", "e"}));
}

TEST_F(CopyPlanTest, a_leaver_does_not_wait_for_the_repair_delay_of_another_node_that_is_down) {
    leave("a");
    take_down("a", false);
    take_down("b", false);
    EXPECT_EQ(next({"a", "b", "c", "d"}, {"c", "d"}), (Names{"a", "b", "c", "d", "e"}));
    EXPECT_EQ(next({"a", "b", "c", "d", "e"}, {"c", "d", "e"}), (Names{"b", "c", "d", "e"}));
}

TEST_F(CopyPlanTest, one_that_is_too_many_goes_when_as_many_as_promised_have_been_seen) {
    EXPECT_EQ(next({"a", "b", "c", "d"}, {"a", "b", "c", "d"}), (Names{"b", "c", "d"}));
    EXPECT_EQ(surplus, (Names{"a", "b", "c", "d"}));
    EXPECT_EQ(next({"a", "b", "c", "d"}, {"a", "b", "d"}), (Names{"a", "b", "d"})) << "who has no copy goes first";
    EXPECT_EQ(next({"a", "b", "c", "d"}, {"a", "b"}), (Names{"a", "b", "c", "d"})) << "there are too few of them";
}

TEST_F(CopyPlanTest, somebody_who_came_back_before_its_place_was_filled_keeps_it) {
    take_down("a", true);
    const Names places = next({"a", "b", "c"}, {"b", "c"});
    nodes.gone.clear();
    nodes.answering.insert("a");
    EXPECT_EQ(next(places, {"a", "b", "c"}), (Names{"a", "b", "c"}));
    EXPECT_EQ(next(places, {"a", "b", "c", "e"}).size(), 3u) << "and one goes when it has been filled";
}

TEST_F(CopyPlanTest, fewer_copies_than_members_allow_are_brought_up) {
    EXPECT_EQ(next({"a", "b"}, {"a", "b"}), (Names{"a", "b", "e"}));
    EXPECT_TRUE(too_few({"a", "b"}, {"a", "b"}));
}

// --- Chunks with a number of copies of their own ---------------------------------------------------------------------

TEST_F(CopyPlanTest, a_chunk_s_own_number_goes_before_that_of_all) {
    EXPECT_EQ(next({"a", "b", "c"}, {"a", "b", "c"}, 4), (Names{"a", "b", "c", "e"}));
    EXPECT_TRUE(has_too_few_copies({{"a", "b", "c"}, {"a", "b", "c"}, 4}, nodes));
    EXPECT_EQ(next({"a"}, {"a"}, 1), Names{"a"});
    EXPECT_FALSE(has_too_few_copies({{"a"}, {"a"}, 1}, nodes));
    nodes.homes = nodes.answering = {"a", "b", "c"};
    EXPECT_FALSE(has_too_few_copies({{"a", "b", "c"}, {"a", "b", "c"}, 4}, nodes)) << "no more than there are members";
}

TEST_F(CopyPlanTest, fewer_than_there_are_one_goes_after_the_other_once_enough_intact_copies_have_been_seen) {
    EXPECT_EQ(next({"a", "b", "c"}, {"a", "b", "c"}, 2), (Names{"b", "c"}));
    EXPECT_EQ(next({"a", "b", "c"}, {"a", "b"}, 1), (Names{"a", "b"}));
    EXPECT_EQ(next({"a", "b"}, {"a", "b"}, 1), Names{"b"});
    EXPECT_EQ(next({"a", "b", "c"}, {"b"}, 2), (Names{"a", "b", "c"}));
    leave("c");
    EXPECT_EQ(next({"a", "b", "c"}, {"b", "c"}, 2), (Names{"a", "b", "c"}));
}

TEST_F(CopyPlanTest, none_goes_while_nobody_can_be_chosen) {
    const auto another = [](const Names&) { return std::optional<std::string>(); };
    EXPECT_EQ(next_places({{"a", "b"}, {"a", "b"}, 1}, nodes, another, another), (Names{"a", "b"}));
}

}  // namespace
}  // namespace sandstore
