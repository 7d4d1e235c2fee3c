// Which members get a vote in the root group, and how many replicas ranges get under a promise.
#include "actors/placement/vote_plan.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "actors/raft/configuration.h"
#include "runtime/features/latest.h"
#include "runtime/members.h"
#include "runtime/node_pools.h"
#include "runtime/node_profile.h"
#include "runtime/text.h"
#include "runtime/tolerance.h"

namespace sandstore {
namespace {

// A node is named by its host and a digit, such as a1. A name that ends in "s" is a metadata drive.
class TolerantCluster : public testing::Test {
 protected:
    void begin(const std::vector<std::string>& voters, const std::vector<std::string>& spares, bool labeled = true) {
        members_.Clear();
        nodes_.clear();
        members_.set_feature_level(feature::kLatest);
        members_.mutable_voters()->Assign(voters.begin(), voters.end());
        members_.mutable_hosts()->Assign(spares.begin(), spares.end());
        for (const std::string& id : members_of(members_)) {
            pb::RaftStorage& directory = *members_.add_directories();
            directory.set_id(id);
            directory.set_storage(nodes_.size() + 1);
            nodes_[id] = {true, false, false, true, ""};
            if (!labeled) continue;
            pb::NodeProfile& profile = *members_.add_profiles();
            profile.set_id(id);
            profile.set_host(id.substr(0, 1));
            profile.set_metadata_drive(id.ends_with('s'));
            nodes_[id].set_profile(profile);
        }
    }

    void lose(const std::string& id) {
        nodes_[id].is_up = false;
        nodes_[id].is_away = true;
    }

    // Carries out all steps, and returns them.
    std::string vote_steps() {
        std::string text;
        while (const std::optional<VoteStep> step = plan_vote_step(members_, nodes_, "a1")) {
            for (const auto& change : step->change.changes())
                str_append(&text, pb::ChangeMembership::Change::Kind_Name(change.kind()), " ", change.node_id(), " ");
            text.back() = ';';
            pb::RaftConfiguration planned;
            std::string problem;
            if (!plan_change(Configuration(members_), step->change, &planned, &problem)) return problem;
            *planned.mutable_directories() = members_.directories();
            members_ = Configuration(planned).without_old_voters();
        }
        return text;
    }

    static std::string replicas_text(const google::protobuf::RepeatedPtrField<pb::GroupReplica>& replicas) {
        std::set<std::string> sorted;
        for (const pb::GroupReplica& replica : replicas) {
            if (replica.phase() != pb::GroupReplica::GOES) sorted.insert(replica.node());
        }
        std::string hosts;
        for (const std::string& id : sorted) hosts += id[0];
        return hosts;
    }

    // The hosts of a range's replicas after each move.
    std::string range_moves(const std::vector<std::string>& replicas) const {
        pb::Group group;
        for (const std::string& id : replicas) group.add_replicas()->set_node(id);
        std::string text;
        for (const GroupMove& move : plan_group_moves({group}, nodes_, 10, range_policy(members_)))
            str_append(&text, replicas_text(move.change.replicas()), ";");
        return text;
    }

    std::string new_table(const std::set<std::string>& absent = {}) const {
        pb::Group group;
        place_table("t", {}, nodes_, &group, range_policy(members_), absent);
        return replicas_text(group.replicas());
    }

    std::string voters() const { return joined({members_.voters().begin(), members_.voters().end()}); }

    // A range's nodes after all moves.
    std::string settled(const std::vector<std::string>& replicas) const {
        pb::Group group;
        for (const std::string& id : replicas) group.add_replicas()->set_node(id);
        const std::vector<GroupMove> moves = plan_group_moves({group}, nodes_, 20, range_policy(members_));
        if (!moves.empty()) *group.mutable_replicas() = moves.back().change.replicas();
        return moves.size() == 20 ? "endless moves" : joined(voters_of(group).back());
    }

    static std::string joined(const std::set<std::string>& ids) {
        std::string text;
        for (const std::string& id : ids) str_append(&text, text.empty() ? "" : " ", id);
        return text;
    }

    pb::RaftConfiguration members_;
    GroupNodes nodes_;
};

TEST_F(TolerantCluster, the_replicas_follow_the_promise_and_the_expected_size) {
    begin({"a1", "a2", "a3"}, {"a4", "a5", "a6", "a7"}, false);
    EXPECT_EQ(metadata_replicas(members_), 3U);
    members_.set_tolerate(3);
    EXPECT_EQ(metadata_replicas(members_), 7U);
    begin({"a1", "a2", "a3"}, {"a4"});
    EXPECT_EQ(metadata_replicas(members_), 3U);
    begin({"a1", "a2", "a3"}, {"a4", "a5"});
    members_.add_leaving("a5");
    EXPECT_EQ(metadata_replicas(members_), 5U);
    EXPECT_EQ(root_voters(members_), 3U);
    *members_.mutable_expected_nodes() = declared_size(members_);
    EXPECT_EQ(metadata_replicas(members_), 3U);
}

TEST_F(TolerantCluster, only_one_to_three_failures_can_be_chosen_and_not_at_an_earlier_level) {
    for (const char* wrong : {"", "0", "4", "-", "22", "x"}) EXPECT_EQ(parse_tolerance(wrong), 0U) << wrong;
    begin({"a1"}, {});
    EXPECT_EQ(problem_with_tolerance(members_, parse_tolerance("3")), "");
    EXPECT_NE(problem_with_tolerance(members_, 4), "");
    members_.set_feature_level(15);
    EXPECT_NE(problem_with_tolerance(members_, 2), "");
}

TEST_F(TolerantCluster, a_lost_voter_is_replaced_on_its_host_in_one_change) {
    begin({"a1", "b1", "c1", "d1", "d2"}, {"a2", "b2", "d3"});
    nodes_["d1"].is_up = false;
    EXPECT_EQ(vote_steps(), "");
    lose("d1");
    EXPECT_EQ(vote_steps(), "RECRUIT d3;PROMOTE d3 MAKE_HOST d1;");
    EXPECT_TRUE(members_.learners().empty() && members_.recruits().empty());
}

TEST_F(TolerantCluster, no_vote_moves_at_an_earlier_level) {
    begin({"a1", "b1", "c1"}, {"d1"}, false);
    lose("b1");
    members_.set_feature_level(15);
    EXPECT_EQ(vote_steps(), "");
}

TEST_F(TolerantCluster, a_spare_is_a_registered_master_that_is_up_and_has_room) {
    begin({"a1", "b1", "c1"}, {"d1", "e1", "f1", "g1", "h1", "i1"}, false);
    lose("b1");
    nodes_["d1"].is_master = false;
    nodes_["e1"].is_up = false;
    nodes_["f1"].is_full = true;
    nodes_["g1"].is_leaving = true;
    std::ranges::find(*members_.mutable_directories(), "h1", &pb::RaftStorage::id)->clear_storage();
    EXPECT_EQ(vote_steps(), "RECRUIT i1;PROMOTE i1 MAKE_HOST b1;");
}

TEST_F(TolerantCluster, a_replacement_gives_no_host_the_majority_unless_one_has_it) {
    begin({"a1", "a2", "b1", "b2", "c1"}, {"a3", "b3"});
    lose("c1");
    EXPECT_EQ(vote_steps(), "");
    begin({"a1", "a2", "a3", "b1", "b2"}, {"b3"});
    lose("a3");
    EXPECT_EQ(vote_steps(), "RECRUIT b3;PROMOTE b3 MAKE_HOST a3;");
}

TEST_F(TolerantCluster, a_voter_that_is_lost_while_it_rejoins_is_replaced) {
    begin({"a1", "b1"}, {"d1"}, false);
    members_.add_learners("c1");
    members_.add_rejoining("c1");
    nodes_["c1"] = {true, false, true, false, ""};
    EXPECT_EQ(vote_steps(), "RECRUIT d1;PROMOTE d1 MAKE_HOST c1;");
}

TEST_F(TolerantCluster, voters_grow_in_one_change_and_only_to_an_odd_number) {
    begin({"a1", "b1", "c1"}, {"a2", "b2"});
    nodes_["b2"].is_up = false;
    EXPECT_EQ(vote_steps(), "");
    nodes_["b2"].is_up = true;
    EXPECT_EQ(vote_steps(), "RECRUIT a2 RECRUIT b2;PROMOTE a2 PROMOTE b2;");
}

TEST_F(TolerantCluster, crowded_voters_are_spread_but_the_leader_keeps_its_vote) {
    begin({"a1", "a2", "a3", "a4", "a5"}, {"b1", "b2", "c1", "c2", "d1", "d2"});
    vote_steps();
    EXPECT_EQ(std::vector(members_.voters().begin(), members_.voters().end()),
              (std::vector<std::string>{"a1", "a5", "b1", "c1", "d1"}));
}

TEST_F(TolerantCluster, a_draining_voter_is_replaced_unless_the_operator_has_a_successor) {
    begin({"a1", "a2", "a3", "a4", "a5"}, {"a6"});
    nodes_["a2"].is_leaving = true;
    members_.add_learners("a7");
    EXPECT_EQ(vote_steps(), "");
    members_.clear_learners();
    EXPECT_EQ(vote_steps(), "RECRUIT a6;PROMOTE a6 MAKE_HOST a2;");
}

TEST_F(TolerantCluster, a_range_grows_and_shrinks_in_one_move) {
    begin({"a1", "b1", "c1"}, {"a2", "b2"});
    EXPECT_EQ(range_moves({"a1", "b1", "c1"}), "aabbc;");
    nodes_["b2"].is_up = false;
    EXPECT_EQ(range_moves({"a1", "b1", "c1"}), "");
    members_.set_tolerate(1);
    EXPECT_EQ(range_moves({"a1", "a2", "b1", "b2", "c1"}), "abc;");
}

TEST_F(TolerantCluster, a_range_uses_every_host) {
    begin({"a1", "a2", "b1", "b2", "c1"}, {"d1"});
    EXPECT_EQ(range_moves({"a1", "a2", "b1", "b2", "c1"}), "abbcd;");
}

TEST_F(TolerantCluster, of_two_hosts_that_of_the_root_groups_majority_gets_every_majority) {
    begin({"a1", "a2", "b1", "b2", "b3"}, {"a3", "a4"});
    EXPECT_EQ(new_table(), "aabbb");
    EXPECT_EQ(range_moves({"a1", "a2", "a3", "b1", "b2"}), "aabbb;");
}

TEST_F(TolerantCluster, a_new_table_includes_a_host_that_is_rebooting) {
    begin({"a1", "a2", "b1", "b2", "c1"}, {"a3", "b3", "c2"});
    EXPECT_EQ(new_table(), "aabbc");
    nodes_["c1"].is_up = nodes_["c2"].is_up = false;
    EXPECT_EQ(new_table({"c1", "c2"}), "aabbc");
}

TEST_F(TolerantCluster, votes_and_ranges_move_to_metadata_drives_and_other_drives_fill_up_to_five) {
    begin({"a1", "a2", "b1", "c1", "d1"}, {"as", "b2", "bs", "c2", "cs", "d2", "ds"});
    vote_steps();
    EXPECT_EQ(voters(), "a1 as bs cs ds");
    EXPECT_EQ(settled({"a1", "b1", "b2", "c1", "d1"}), "as bs cs d1 ds");
    pb::Group table;
    place_table("t", {}, nodes_, &table, range_policy(members_));
    EXPECT_EQ(joined(voters_of(table).back()), "a1 as bs cs ds");

    lose("bs");
    vote_steps();
    EXPECT_EQ(voters(), "a1 as b1 cs ds");
}

TEST_F(TolerantCluster, one_host_uses_its_metadata_drives_too) {
    begin({"a1", "a2", "a3", "a4", "a5"}, {"a1s", "a2s", "a3s", "a6"});
    vote_steps();
    EXPECT_EQ(voters(), "a1 a1s a2s a3s a5");
    EXPECT_EQ(settled({"a1", "a2", "a3", "a4", "a5"}), "a1s a2s a3s a4 a5");
}

TEST_F(TolerantCluster, metadata_drives_never_cost_the_spread_over_hosts) {
    begin({"a1", "a2", "b1", "b2", "c1"}, {"c1s", "c2s", "c3s", "c4s"});
    vote_steps();
    EXPECT_EQ(voters(), "a1 b1 b2 c1s c2s");
    EXPECT_EQ(range_moves({"a1", "a2", "b1", "b2", "c1"}).ends_with("cc;"), true);
    EXPECT_EQ(range_moves({"a1", "a2", "b1", "c1s", "c2s"}), "");

    begin({"a1", "a2", "a3", "b1", "b2"}, {"b1s", "b2s", "b3s"});
    vote_steps();
    EXPECT_EQ(voters(), "a1 a2 a3 b1s b2s") << "of two hosts, the same one keeps the majority";
    EXPECT_EQ(settled({"a1", "a2", "a3", "b1", "b2"}), "a1 a2 a3 b1s b2s");
}

TEST_F(TolerantCluster, metadata_drives_count_for_ranges_but_not_for_chunks) {
    begin({"a1", "a2", "a3"}, {"a1s", "a2s"});
    EXPECT_EQ(metadata_replicas(members_), 5U);
    EXPECT_EQ(joined(data_nodes_of(members_)), "a1 a2 a3");
    pb::RaftConfiguration after = members_;
    after.clear_hosts();
    after.mutable_profiles()->Clear();
    keep_expected_nodes(members_, &after);
    EXPECT_EQ(pool_size(expected_nodes(after), kDataPool), 3U) << "no chunk is short of a node";
    EXPECT_EQ(pool_size(expected_nodes(after), range_pool(after)), 5U);
    EXPECT_EQ(pool_size(staying_nodes(after), range_pool(after)), 3U);
}

TEST_F(TolerantCluster, nobody_is_told_to_move_a_vote_that_the_leader_moves) {
    const auto advice = [this] {
        const std::string text =
            voters_exposure({members_.voters().begin(), members_.voters().end()}, nodes_, members_);
        return text.substr(text.find("; ") + 2);
    };
    begin({"a1", "a2", "a3", "b1", "c1"}, {"b2"});
    EXPECT_TRUE(advice().starts_with("a vote moves automatically")) << advice();
    members_.clear_hosts();
    members_.add_learners("b2");
    EXPECT_EQ(advice(), "promote b2 and demote a1") << "an operator has demoted b2";
    begin({"a1", "a2", "a3", "b1", "c1"}, {"a4"});
    EXPECT_EQ(advice(), "add a node elsewhere, and a vote moves there automatically");
}

}  // namespace
}  // namespace sandstore
