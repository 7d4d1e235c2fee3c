// What the log may hold: the level rises when all members know the next one, and whoever does not know it stops before
// it takes in anything of it.
#include <gtest/gtest.h>

#include "actors/raft/feature_check.h"
#include "actors/raft/storage_starts.h"
#include "messages/log.pb.h"
#include "tests/unit/raft/core_cluster.h"

namespace sandstore {
namespace {

using Change = pb::ChangeMembership::Change;
using Outcome = RaftCore::RequestOutcome;

class Features : public ::testing::Test {
 protected:
    Features() : cluster(3, 29, {}, [this](RaftOptions* options) { adjust(options); }) {
        await_settled();
        cluster.run_for(kSecond);
    }

    void adjust(RaftOptions* options) {
        const auto other = levels.find(options->node_id);
        options->feature_level = other == levels.end() ? level : other->second;
        // As real nodes have them: the log of an older program notes them with its first heartbeats, which tells it
        // from a new one.
        std::vector<uint64_t>& known = starts[options->node_id];
        options->storage = storage_of(options->node_id);
        for (const std::string& voter : options->bootstrap_voters)
            options->bootstrap_storages[voter] = storage_of(voter);
        known.push_back(next_start(options->storage, known, known.size() + 1));
        options->starts = known;
    }
    static uint64_t storage_of(const std::string& name) { return std::hash<std::string>()(name); }
    bool settled() {
        const std::string name = cluster.leader();
        return !name.empty() && core(name).commit_index() == core(name).last_index() && core(name).is_change_done();
    }
    void await_settled() {
        ASSERT_TRUE(cluster.run_until([&] { return settled(); }, 5 * kSecond)) << cluster.describe();
    }
    std::string leader() { return cluster.leader(); }
    std::string follower() { return leader() == "n1" ? "n2" : "n1"; }
    RaftCore& core(const std::string& name) { return *cluster.core(name); }
    uint32_t log_level(const std::string& name) { return core(name).configuration().feature_level(); }
    void restart(const std::string& name) {
        cluster.crash(name);
        cluster.restart(name);
    }
    // All of them, one after the other.
    void update_to(uint32_t next) {
        level = next;
        for (const std::string& name : cluster.names()) {
            restart(name);
            await_settled();
        }
        cluster.run_for(kSecond);  // The leader hears what they know.
    }
    Outcome raise(uint32_t to) {
        pb::ChangeMembership request;
        request.set_raise_feature_level(to);
        return cluster.change(leader(), request);
    }
    bool all_at(uint32_t wanted) {
        return cluster.run_until(
            [&] {
                for (const std::string& name : cluster.names()) {
                    if (cluster.is_up(name) && log_level(name) != wanted) return false;
                }
                return settled();
            },
            2 * kSecond);
    }

    uint32_t level = 1;
    std::map<std::string, uint32_t> levels;  // Of single nodes.
    std::map<std::string, std::vector<uint64_t>> starts;
    CoreCluster cluster;
};

TEST_F(Features, a_log_that_names_no_level_is_of_the_first) {
    EXPECT_EQ(log_level(leader()), 1u);
    EXPECT_EQ(core(leader()).configuration().message().feature_level(), 0u);
}

TEST_F(Features, an_update_of_all_nodes_raises_nothing_by_itself) {
    update_to(3);
    EXPECT_TRUE(all_at(1));
}

TEST(NewLog, gets_the_level_of_its_programs_also_when_its_first_leader_went_at_once) {
    CoreCluster cluster(3, 29, {}, [](RaftOptions* options) { options->feature_level = 3; });
    ASSERT_TRUE(cluster.run_until([&] { return !cluster.leader().empty(); }, 5 * kSecond));
    cluster.crash(cluster.leader());  // Nothing is raised while a member is not heard.
    ASSERT_TRUE(cluster.run_until([&] { return !cluster.leader().empty(); }, 5 * kSecond));
    cluster.run_for(kSecond);
    EXPECT_EQ(cluster.core(cluster.leader())->configuration().feature_level(), 1u);
    for (const std::string& name : cluster.names()) {
        if (!cluster.is_up(name)) cluster.restart(name);
    }
    EXPECT_TRUE(cluster.run_until(
        [&] {
            const std::string leader = cluster.leader();
            return !leader.empty() && cluster.core(leader)->configuration().feature_level() == 3;
        },
        5 * kSecond))
        << cluster.describe();
}

TEST(NewLog, gets_the_founded_level_before_any_change_of_members_and_without_a_dead_founder) {
    CoreCluster cluster(3, 29, {}, [](RaftOptions* options) {
        options->feature_level = 4;
        options->founded_level = 3;
    });
    cluster.crash("n3");
    EXPECT_EQ(cluster.core("n1")->awaited_level(), 3u);
    const auto is_removed = [&] {
        const std::string leader = cluster.leader();
        return !leader.empty() && cluster.change(leader, Change::REMOVE, "n3") == Outcome::kAccepted;
    };
    ASSERT_TRUE(cluster.run_until(is_removed, 5 * kSecond)) << cluster.refusal();
    EXPECT_EQ(cluster.core(cluster.leader())->awaited_level(), 0u);
    cluster.run_for(kSecond);
    for (const char* name : {"n1", "n2"}) {
        EXPECT_EQ(cluster.core(name)->configuration().feature_level(), 3u);
        EXPECT_EQ(cluster.core(name)->awaited_level(), 0u);
    }
}

TEST(NewLog, of_an_earlier_release_keeps_its_level_and_awaits_none) {
    CoreCluster cluster(3, 29, {}, [](RaftOptions* options) {
        options->feature_level = 3;
        options->founded_level = 1;
    });
    cluster.run_for(3 * kSecond);
    EXPECT_EQ(cluster.core(cluster.leader())->configuration().feature_level(), 1u);
    EXPECT_EQ(cluster.core(cluster.leader())->awaited_level(), 0u);
}

// Each read sends heartbeats, and puts off the next ones.
TEST(NewLog, gets_the_level_also_from_a_leader_that_is_asked_for_reads_all_the_time) {
    CoreCluster cluster(3, 31, {}, [](RaftOptions* options) { options->feature_level = 3; });
    ASSERT_TRUE(cluster.run_until([&] { return !cluster.leader().empty(); }, 5 * kSecond));
    const std::string leader = cluster.leader();
    for (int i = 0; i < 2000 && cluster.core(leader)->configuration().feature_level() < 3; ++i) {
        cluster.read(leader);
        cluster.run_for(1000);
    }
    EXPECT_EQ(cluster.core(leader)->configuration().feature_level(), 3u) << cluster.describe();
}

TEST_F(Features, an_operator_raises_it_once_all_members_know_it) {
    update_to(2);
    EXPECT_EQ(raise(2), Outcome::kAccepted) << cluster.refusal();
    EXPECT_TRUE(all_at(2));
    const uint64_t index = core(leader()).last_index();
    EXPECT_EQ(raise(2), Outcome::kAccepted) << "it is done already";
    EXPECT_EQ(raise(1), Outcome::kAccepted) << "it never falls";
    EXPECT_EQ(core(leader()).last_index(), index);
    EXPECT_TRUE(all_at(2));
}

TEST_F(Features, it_is_refused_while_a_member_knows_less_and_that_one_is_named) {
    const std::string older = follower();
    levels[older] = 1;
    update_to(2);
    while (leader() == older) {
        cluster.transfer(older, older == "n1" ? "n2" : "n1");
        cluster.run_for(kSecond);
    }
    EXPECT_EQ(raise(2), Outcome::kImpossible);
    EXPECT_EQ(cluster.refusal(), "not all members are known to support feature level 2: " + older +
                                     " supports level 1. Upgrade them first, or remove them");
    EXPECT_TRUE(all_at(1));
}

TEST_F(Features, it_is_refused_while_a_member_is_not_heard) {
    update_to(2);
    const std::string away = follower();
    cluster.crash(away);
    cluster.run_for(kSecond);
    EXPECT_EQ(raise(2), Outcome::kNotNow);
    EXPECT_NE(cluster.refusal().find("no response from " + away), std::string::npos) << cluster.refusal();
    cluster.restart(away);
    cluster.run_for(kSecond);
    EXPECT_EQ(raise(2), Outcome::kAccepted) << cluster.refusal();
}

TEST_F(Features, a_leader_that_knows_less_refuses_and_says_so) {
    EXPECT_EQ(raise(2), Outcome::kImpossible);
    EXPECT_EQ(cluster.refusal(), "the leader, " + leader() + ", supports feature level 1 but not 2: upgrade it first");
}

TEST_F(Features, it_is_raised_alone) {
    update_to(2);
    pb::ChangeMembership request;
    request.set_raise_feature_level(2);
    request.add_changes()->set_kind(Change::DEMOTE);
    request.mutable_changes(0)->set_node_id(follower());
    EXPECT_EQ(cluster.change(leader(), request), Outcome::kImpossible);
    EXPECT_TRUE(all_at(1));
}

TEST_F(Features, a_change_of_members_keeps_the_level) {
    update_to(2);
    ASSERT_EQ(raise(2), Outcome::kAccepted);
    await_settled();
    ASSERT_EQ(cluster.change(leader(), Change::DEMOTE, follower()), Outcome::kAccepted);
    await_settled();
    EXPECT_TRUE(all_at(2));
}

TEST_F(Features, a_node_that_goes_back_stops_at_its_own_log) {
    update_to(2);
    ASSERT_EQ(raise(2), Outcome::kAccepted);
    cluster.run_for(kSecond);  // Durable on all.
    const std::string older = follower();
    levels[older] = 1;
    restart(older);
    EXPECT_EQ(cluster.stopped(older),
              "the Raft log is at feature level 2, but this version supports only level 1: upgrade this node to the "
              "version that the other nodes run");
    levels.clear();
    cluster.restart(older);
    EXPECT_EQ(cluster.stopped(older), "");
}

TEST_F(Features, a_learner_that_knows_less_stops_before_it_takes_anything_in) {
    update_to(2);
    ASSERT_EQ(raise(2), Outcome::kAccepted);
    await_settled();
    levels["n4"] = 1;
    cluster.add_node("n4");
    ASSERT_EQ(cluster.change(leader(), Change::ADD_LEARNER, "n4"), Outcome::kAccepted);
    EXPECT_TRUE(cluster.run_until([&] { return !cluster.is_up("n4"); }, 2 * kSecond));
    EXPECT_NE(cluster.stopped("n4").find("feature level 2"), std::string::npos) << cluster.stopped("n4");
    EXPECT_NE(cluster.change(leader(), Change::PROMOTE, "n4"), Outcome::kAccepted);
    levels.clear();
    cluster.restart("n4");
    cluster.run_for(2 * kSecond);
    EXPECT_EQ(cluster.change(leader(), Change::PROMOTE, "n4"), Outcome::kAccepted) << cluster.refusal();
}

TEST_F(Features, a_snapshot_of_a_higher_level_is_not_taken_in_either) {
    update_to(2);
    ASSERT_EQ(raise(2), Outcome::kAccepted);
    await_settled();
    const std::string first = leader();
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < 10; i++) cluster.propose(first, "entry");
        await_settled();
        cluster.take_snapshot(first);
    }
    ASSERT_GT(core(first).first_index(), core(first).configuration_index());
    levels["n4"] = 1;
    cluster.add_node("n4");
    ASSERT_EQ(cluster.change(first, Change::ADD_LEARNER, "n4"), Outcome::kAccepted);
    EXPECT_TRUE(cluster.run_until([&] { return !cluster.is_up("n4"); }, 3 * kSecond));
    EXPECT_NE(cluster.stopped("n4").find("feature level 2"), std::string::npos) << cluster.stopped("n4");
}

// Not in the first entry, which each of the first voters makes by itself: their programs may differ.
TEST(FeaturesOfANewLog, it_gets_the_level_of_its_programs_when_all_were_heard) {
    for (const bool one_is_older : {false, true}) {
        CoreCluster cluster(3, 31, {}, [&](RaftOptions* options) {
            options->feature_level = one_is_older && options->node_id == "n3" ? 1 : 2;
            if (options->node_id == "n3") options->election_priority = 0;
        });
        cluster.run_for(3 * kSecond);
        for (const std::string& name : cluster.names()) {
            EXPECT_EQ(cluster.core(name)->configuration().feature_level(), one_is_older ? 1u : 2u);
            EXPECT_TRUE(cluster.core(name)->is_configuration_committed());
        }
    }
}

TEST(FeatureProblem, what_is_on_disk_is_looked_at_whole) {
    pb::RaftConfiguration configuration;
    configuration.add_voters("n1");
    pb::LogRecovered recovered;
    recovered.add_configurations()->set_configuration(configuration.SerializeAsString());
    EXPECT_EQ(feature_problem(recovered, nullptr, 1), "");
    pb::SnapshotMeta snapshot;
    *snapshot.mutable_configuration() = configuration;
    snapshot.mutable_configuration()->set_feature_level(2);
    EXPECT_NE(feature_problem(recovered, &snapshot, 1), "");
    EXPECT_EQ(feature_problem(recovered, &snapshot, 2), "");
    configuration.set_feature_level(3);
    recovered.add_configurations()->set_configuration(configuration.SerializeAsString());
    EXPECT_NE(feature_problem(recovered, &snapshot, 2), "");
}

// Nodes in `released` behave as those of level 0: they report no storage, and repeat no sequence number.
class Level0 : public ::testing::Test {
 protected:
    Level0() : cluster(3, 31, {}, [this](RaftOptions* options) { adjust(options); }) {
        cluster.filter = [this](const std::string& from, const std::string&, const Message& message) {
            if (!released.contains(from) || !message->has_append_reply()) return true;
            const_cast<Message&>(message)->mutable_append_reply()->clear_sequence();
            return true;
        };
    }
    void adjust(RaftOptions* options) {
        const bool is_released = released.contains(options->node_id);
        options->upgrade_founding = "upgraded";
        options->storage = is_released ? 0 : static_cast<uint64_t>(options->node_id.back());
        options->election_priority = is_released ? 0 : kElectionPriorityDefault;
    }
    bool await_all(const std::function<bool(const RaftCore&)>& holds) {
        const auto all_hold = [&] {
            return std::ranges::all_of(cluster.names(), [&](const auto& name) { return holds(*cluster.core(name)); });
        };
        return cluster.run_until(all_hold, 5 * kSecond);
    }

    std::set<std::string> released = {"n3"};
    CoreCluster cluster;
};

TEST_F(Level0, ends_when_the_last_member_is_upgraded_and_binds_every_vote) {
    cluster.run_for(3 * kSecond);
    EXPECT_TRUE(cluster.core(cluster.leader())->is_at_level_0());
    pb::ChangeMembership raise;
    raise.set_raise_feature_level(2);
    EXPECT_NE(cluster.change(cluster.leader(), raise), Outcome::kAccepted);
    released.clear();
    cluster.crash("n3");
    cluster.restart("n3");
    ASSERT_TRUE(await_all([](const RaftCore& core) { return !core.is_at_level_0(); })) << cluster.describe();
    cluster.run_for(kSecond);
    const Configuration& upgraded = cluster.core("n3")->configuration();
    EXPECT_EQ(upgraded.feature_level(), 1u) << "higher levels are for the operator to enable";
    EXPECT_EQ(upgraded.message().founding(), "upgraded");
    for (const std::string& name : cluster.names()) EXPECT_EQ(upgraded.storage_of(name), uint64_t(name.back()));
}

TEST_F(Level0, a_peer_that_repeats_no_sequence_number_catches_up_with_a_new_leader) {
    cluster.run_for(3 * kSecond);
    cluster.crash("n3");
    const std::string first = cluster.leader();
    ASSERT_TRUE(cluster.propose(first, "missed"));
    cluster.run_for(kSecond);
    ASSERT_TRUE(cluster.transfer(first, first == "n1" ? "n2" : "n1"));
    cluster.run_for(kSecond);
    cluster.restart("n3");
    const uint64_t last = cluster.core(cluster.leader())->last_index();
    EXPECT_TRUE(await_all([last](const RaftCore& core) { return core.commit_index() >= last; })) << cluster.describe();
}

}  // namespace
}  // namespace sandstore
