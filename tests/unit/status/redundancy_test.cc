#include "runtime/redundancy.h"

#include <gtest/gtest.h>

#include "runtime/node_pools.h"
#include "runtime/usable_capacity.h"
#include "runtime/vote_domains.h"
#include "services/status/departure.h"

namespace sandstore {
namespace {

pb::RaftConfiguration voting(const std::vector<std::string>& nodes) {
    pb::RaftConfiguration members;
    members.mutable_voters()->Assign(nodes.begin(), nodes.end());
    return members;
}

std::string lacks(const pb::RaftConfiguration& members, pb::NodeDemand::Kind kind, const std::string& pool,
                  uint32_t nodes) {
    NodeDemands demands;
    demand_for(kind, pool, nodes, &demands).set_table("t");
    return shortfalls_text(shortfalls(members, demands));
}

TEST(Redundancy, is_limited_by_the_size_that_the_cluster_had_or_was_declared_to_have) {
    const auto chunks = [](const pb::RaftConfiguration& members) {
        return lacks(members, pb::NodeDemand::CHUNKS, kDataPool, 3);
    };
    EXPECT_EQ(chunks(voting({"a", "b"})), "");
    EXPECT_EQ(chunks(after_departure(voting({"a", "b", "c", "d"}), {"d"}, Departure::kRemove)), "");
    for (const Departure departure : {Departure::kDrain, Departure::kRemove}) {
        pb::RaftConfiguration members = after_departure(voting({"a", "b", "c"}), {"c"}, departure);
        EXPECT_EQ(chunks(members), "chunks of files and objects: 2 of 3 replicas");
        EXPECT_EQ(lacks(members, pb::NodeDemand::CHUNKS, kDataPool, 2), "");
        EXPECT_EQ(shortfalls(members, root_group_demands()).size(), departure == Departure::kRemove ? 1U : 0U);
        *members.mutable_expected_nodes() = declared_size(members);
        EXPECT_EQ(chunks(members), "");
        EXPECT_EQ(chunks(after_departure(members, {"b"}, departure)), "chunks of files and objects: 1 of 2 replicas");
        members.add_hosts("e");
        EXPECT_EQ(chunks(after_departure(members, {"e"}, departure)), "chunks of files and objects: 2 of 3 replicas");
    }
}

TEST(Redundancy, of_a_shard_is_judged_within_its_tier) {
    pb::RaftConfiguration members = voting({"a", "b", "c", "d"});
    for (const std::string node : {"a", "b", "c", "d"}) {
        pb::NodeProfile& profile = *members.add_profiles();
        profile.set_id(node);
        profile.set_tier(node < "c" ? "hot" : "warm");
    }
    const auto hot = [&](const std::vector<std::string>& removed) {
        return lacks(after_departure(members, removed, Departure::kRemove), pb::NodeDemand::SHARDS, search_pool("hot"),
                     2);
    };
    EXPECT_EQ(hot({"c"}), "");
    EXPECT_EQ(hot({"a"}), "t (group 0): 1 of 2 data replicas");
    EXPECT_EQ(hot({"a", "b"}), "") << "its replicas move to the warm tier";
}

TEST(UsableCapacity, needs_a_different_node_for_each_replica_and_spares_the_reserve) {
    EXPECT_EQ(usable_bytes({90, 90, 90, 90}, 3), 120U);
    EXPECT_EQ(usable_bytes({1000, 1000, 10}, 3), 10U);
    EXPECT_EQ(usable_bytes({1000, 30, 30, 30}, 3), 45U);
    EXPECT_EQ(usable_bytes({70, 50}, 3), 50U);
    EXPECT_EQ(usable_bytes({70, 50}, 1), 120U);
    EXPECT_EQ(usable_bytes({}, 3), 0U);
    UsableCapacity capacity;
    capacity.add(100, 50, 10);
    capacity.add(100, 5, 10);
    EXPECT_EQ(capacity.free_bytes(1), 40U);
    EXPECT_EQ(capacity.total_bytes(2), 90U);
}

TEST(UsableCapacity, follows_the_scheme_and_the_smallest_hosts) {
    const auto estimate = [](const std::vector<uint64_t>& drive_of_host, bool narrows) {
        UsableCapacity capacity;
        for (size_t drive = 0; drive < 2 * drive_of_host.size(); ++drive) {
            const uint64_t bytes = drive_of_host[drive / 2];
            capacity.add(bytes, bytes / 2, 0, {"", "", std::to_string(drive / 2)});
        }
        pb::Coding coding;
        coding.set_data(4);
        coding.set_parity(2);
        coding.set_narrows(narrows);
        const UsableCapacity::Estimate found = capacity.estimate(coding, 3);
        return std::vector{found.total_bytes, found.free_bytes, found.stranded_bytes};
    };
    using Bytes = std::vector<uint64_t>;
    EXPECT_EQ(estimate({600, 600, 600}, true), Bytes({2400, 1200, 0}));
    EXPECT_EQ(estimate({600, 600, 6000}, true), Bytes({2400, 1200, 10800}));
    EXPECT_EQ(estimate({600, 600, 0}, true), Bytes({1200, 600, 0})) << "2+2 while a host is down";
    EXPECT_EQ(estimate({600, 600, 0}, false), Bytes({800, 400, 0})) << "replicas";
}

TEST(UsableCapacity, space_that_a_narrower_stripe_fills_is_not_stranded) {
    UsableCapacity capacity;
    for (const uint64_t bytes : {10, 1000, 1000, 1000, 1000, 1000}) capacity.add(bytes, bytes, 0, {"", "", "a"});
    pb::Coding coding;
    coding.set_data(4);
    coding.set_parity(2);
    coding.set_narrows(true);
    EXPECT_EQ(capacity.estimate(coding, 3).total_bytes, 3006U) << "3+2";
    EXPECT_EQ(capacity.estimate(coding, 3).stranded_bytes, 0U);
    coding.set_narrows(false);
    EXPECT_EQ(capacity.estimate(coding, 3).stranded_bytes, 0U) << "replicas fill all drives";
}

// The first letter of a node's name is its zone.
std::vector<std::string> new_voters(const std::vector<std::string>& voters, const std::vector<std::string>& candidates,
                                    size_t voters_max = 5) {
    NodeDomains domains;
    for (const auto* nodes : {&voters, &candidates}) {
        for (const std::string& node : *nodes) domains[node].set_zone(node.substr(0, 1));
    }
    return choose_new_voters(voters, candidates, voters_max, domains);
}

TEST(VoteDomains, a_vote_never_makes_the_root_group_depend_on_one_more_domain) {
    using Nodes = std::vector<std::string>;
    EXPECT_EQ(new_voters({"a1", "b1", "c1"}, {"a2"}), Nodes{});
    EXPECT_EQ(new_voters({"a1", "b1", "c1"}, {"a2", "a3"}), Nodes{});
    EXPECT_EQ(new_voters({"a1", "b1", "c1"}, {"a2", "a3", "b2"}), (Nodes{"a2", "b2"}));
    EXPECT_EQ(new_voters({"a1", "b1", "c1"}, {"a2", "b2"}, 4), Nodes{});
    EXPECT_EQ(new_voters({"a1", "b1", "c1"}, {"a2", "d1"}), Nodes{"d1"});
    EXPECT_EQ(new_voters({"a1", "a2", "b1"}, {"b2"}), Nodes{}) << "it survives the loss of zone b now";
    EXPECT_EQ(new_voters({"a1", "b1"}, {"a2", "c1"}, 3), Nodes{"c1"});
    EXPECT_EQ(new_voters({"a1", "a2", "a3"}, {"a4"}), Nodes{"a4"});

    NodeDomains racks;
    for (const std::string node : {"r1", "s1", "t1", "r2"}) racks[node].set_rack(node.substr(0, 1));
    EXPECT_EQ(weakened_by_votes({"r1", "s1", "t1"}, {"r1", "s1", "t1", "r2"}, racks),
              "2 of 4 voters would be in rack r");
}

}  // namespace
}  // namespace sandstore
