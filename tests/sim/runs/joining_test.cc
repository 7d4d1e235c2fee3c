// Nodes that add themselves to a simulated cluster while others lose power.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <string>

#include "actors/raft/raft_node.h"
#include "runtime/member_directories.h"
#include "runtime/members.h"
#include "runtime/message_of.h"
#include "runtime/random.h"
#include "tests/sim/runs/time_units.h"
#include "tests/sim/sim_cluster.h"

namespace sandstore {
namespace {

pb::RaftConfiguration committed_members(SimCluster& cluster) {
    const RaftCore* leader = cluster.leader().empty() ? nullptr : cluster.core_of(cluster.leader());
    if (leader == nullptr || !leader->is_configuration_committed()) return {};
    return leader->configuration().message();
}

void expect_five_voters_of_six(SimCluster& cluster, RandomStream& random) {
    for (int i = 0; i < 6; ++i) {
        const std::string& victim = cluster.ids()[random.below(cluster.ids().size())];
        cluster.runtime().run_for(random.below(kSecond / 2));
        cluster.power_cut(victim);
        cluster.runtime().run_for(random.below(kSecond / 2));
        cluster.start(victim);
    }
    const auto has_settled = [&] {
        const pb::RaftConfiguration members = committed_members(cluster);
        return members_of(members).size() == 6 && members.rejoining().empty() && members.voters_size() >= 5;
    };
    ASSERT_TRUE(cluster.runtime().run_until(has_settled, 60 * kSecond)) << cluster.describe();
    EXPECT_EQ(committed_members(cluster).voters_size(), 5);
    cluster.runtime().run_for(3 * kSecond);  // Every node has seen that it is a member.
    const pb::RaftConfiguration members = committed_members(cluster);
    for (const std::string& id : members_of(members)) {
        if (const RaftCore* core = cluster.core_of(id)) {
            EXPECT_EQ(directory_of(members, id), core->options().storage) << id;
        }
    }
    EXPECT_TRUE(ousted_directories(members).empty());
}

TEST(SimJoining, new_and_removed_nodes_join_once_for_each_start) {
    const char* wanted = std::getenv("SANDSTORE_JOIN_SEEDS");
    const uint64_t seeds = wanted != nullptr ? std::strtoull(wanted, nullptr, 10) : 2;
    for (uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
        SCOPED_TRACE(testing::Message() << "seed " << seed);
        SimOptions options;
        options.spares = 3;
        options.voters = 5;
        options.self_joining = true;
        SimCluster cluster(3, seed, options);
        RandomStream random(seed, 1);
        cluster.start_all();
        expect_five_voters_of_six(cluster, random);

        const std::string removed = cluster.ids()[random.below(cluster.ids().size())];
        if (seed % 2 == 0) cluster.kill(removed);
        cluster.runtime().run_for(2 * kSecond);
        pb::ChangeMembership removal;
        removal.add_changes()->set_kind(pb::ChangeMembership::Change::REMOVE);
        removal.mutable_changes(0)->set_node_id(removed);
        Message request = message_of(std::move(removal));
        cluster.runtime().node(cluster.leader())->send(pb::ACTOR_RAFT, std::move(request));
        cluster.runtime().run_for(5 * kSecond);
        EXPECT_EQ(members_of(committed_members(cluster)).size(), 5U);

        if (cluster.is_running(removed)) cluster.kill(removed);
        cluster.start(removed);
        expect_five_voters_of_six(cluster, random);
        EXPECT_TRUE(cluster.stops().empty());
    }
}

}  // namespace
}  // namespace sandstore
