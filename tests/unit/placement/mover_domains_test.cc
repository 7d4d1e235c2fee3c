// The Mover keeps chunks and stripes spread over zones and racks, and reports those that are not.
#include "runtime/random.h"
#include "tests/unit/placement/mover_fixture.h"

namespace sandstore {
namespace {

class MoverDomainsTest : public MoverTest {
 protected:
    static std::string node_name(size_t number) { return str_cat("node-", number); }
    // One member for each letter of `zones`, and of `racks` if given; '.' stands for no label.
    void cluster(std::string_view zones, std::string_view racks = "", const Names& leaving = {}) {
        Names members;
        for (size_t i = 1; i <= zones.size(); ++i) {
            members.push_back(node_name(i));
            peer_up(members.back());
        }
        configure(members, leaving);
        label(zones, racks);
    }
    void label(std::string_view zones, std::string_view racks = "") {
        pb::ClusterView view;
        for (size_t i = 0; i < zones.size(); ++i) {
            pb::Member* member = view.add_members();
            member->set_id(node_name(i + 1));
            member->set_address(member->id() + ":1");
            if (zones[i] != '.') member->set_zone(std::string(1, zones[i]));
            if (i < racks.size() && racks[i] != '.') member->set_rack(std::string(1, racks[i]));
        }
        kit.deliver(message_of(view), {pb::ACTOR_BOOTSTRAP});
    }
    void store(uint64_t number, const std::vector<size_t>& nodes) {
        places[number].clear();
        for (const size_t node : nodes) {
            places[number].push_back(node_name(node));
            held[node_name(node)].insert(number);
        }
    }
    // Two data fragments, and parity for the rest.
    void store_stripe(const std::vector<size_t>& nodes) {
        parts = nodes.size();
        for (size_t i = 0; i < nodes.size(); ++i) store(first_part + i, {nodes[i]});
    }
    // Runs rounds until several in a row change nothing.
    pb::CopiesReport settle() {
        pb::CopiesReport report;
        int quiet = 0;
        for (int i = 0; i < 30 && quiet < 3; ++i) {
            const auto before = std::pair(places, fetches.size());
            report = round();
            quiet = before == std::pair(places, fetches.size()) ? quiet + 1 : 0;
        }
        EXPECT_EQ(quiet, 3) << "the moves do not end";
        return report;
    }
    // The sorted labels of all places from chunk `first` on.
    std::string spread_of(std::string_view labels, uint64_t first) const {
        std::string found;
        for (auto chunk = places.lower_bound(first); chunk != places.end(); ++chunk) {
            for (const std::string& node : chunk->second) found += labels[std::stoul(node.substr(5)) - 1];
        }
        std::ranges::sort(found);
        return found;
    }
    double gauge(std::string_view name) { return kit.metrics().gauge(std::string(name), "").value(); }
};

TEST_F(MoverDomainsTest, a_chunk_in_one_zone_is_reported_until_the_other_zone_returns) {
    cluster("aaab");
    store(1, {1, 2, 3});
    peer_down("node-4");
    lead();
    const pb::CopiesReport waiting = settle();
    EXPECT_EQ(waiting.exposed_chunks(), 1u);
    EXPECT_EQ(waiting.exposure(),
              "chunk 1-1 has all its 3 replicas in zone a; it moves automatically once a node elsewhere is up and has "
              "free space");
    EXPECT_EQ(gauge("sandstore_chunks_exposed"), 1);
    peer_up("node-4");
    EXPECT_EQ(settle().exposure(), "");
    EXPECT_EQ(spread_of("aaab", 1), "aab");
    EXPECT_EQ(fetches, Names{"node-4 1"});
    EXPECT_EQ(gauge("sandstore_chunks_exposed"), 0);
}

TEST_F(MoverDomainsTest, new_rack_labels_move_chunks_before_the_next_regular_round) {
    cluster("....");
    store(1, {1, 2, 3});
    lead();
    settle();
    const uint64_t labeled_us = kit.now_us();
    label("....", "xxxy");
    round();
    EXPECT_LT(kit.now_us() - labeled_us, kIntervalUs);
    EXPECT_EQ(spread_of("xxxy", 1), "xxy");
}

TEST_F(MoverDomainsTest, an_unlabeled_node_is_no_second_zone) {
    cluster("aaa.");
    store(1, {1, 2, 3});
    store_stripe({1, 2, 3});
    lead();
    EXPECT_EQ(settle().exposure(), "");
    EXPECT_TRUE(fetches.empty());
}

TEST_F(MoverDomainsTest, a_zone_that_only_its_node_reports_is_used_and_passed_to_the_balancer) {
    cluster("aaa.");
    store(1, {1, 2, 3});
    pb::ChunkStats stats;
    stats.set_node_id("node-4");
    stats.set_zone("b");
    for (int i = 0; i < 2; ++i) kit.deliver(message_of(stats), Address("node-4", pb::ACTOR_CHUNKS));
    const Message passed = kit.take(Body::kChunkStats);
    EXPECT_EQ(passed->to_actor(), pb::ACTOR_BALANCER);
    EXPECT_EQ(passed->chunk_stats().zone(), "b");
    EXPECT_FALSE(kit.has(Body::kChunkStats)) << "only changes";
    lead();
    settle();
    EXPECT_EQ(spread_of("aaab", 1), "aab");
}

TEST_F(MoverDomainsTest, missing_replicas_on_later_pages_are_made_before_anything_is_spread) {
    page_chunks = 1;
    cluster("aaab");
    store(1, {1, 2, 3});
    store(2, {1, 2, 4});
    held["node-2"].erase(2);
    lead();
    EXPECT_EQ(settle().exposed_chunks(), 0u);
    EXPECT_EQ(fetches, (Names{"node-2 2", "node-4 1"}));
}

TEST_F(MoverDomainsTest, a_stripe_is_spread_when_the_zone_returns) {
    cluster("aabc");
    store_stripe({1, 2, 3});
    peer_down("node-4");
    lead();
    EXPECT_EQ(settle().exposed_stripes(), 1u);
    EXPECT_EQ(gauge("sandstore_stripes_exposed"), 1);
    peer_up("node-4");
    EXPECT_EQ(settle().exposed_stripes(), 0u);
    EXPECT_EQ(spread_of("aabc", first_part), "abc");
    EXPECT_EQ(fetches.size(), 1u);
}

TEST_F(MoverDomainsTest, replicas_of_fragments_do_not_expose_their_stripe_and_leave_it_spread) {
    cluster("abc");
    store_stripe({1, 2, 3});
    own_numbers = {{first_part, 3}, {first_part + 1, 3}};
    lead();
    const pb::CopiesReport report = settle();
    EXPECT_EQ(report.exposed_stripes() + report.exposed_chunks() + report.fewer(), 0U);
    EXPECT_EQ(spread_of("abc", first_part), "aabbccc");
    own_numbers.clear();
    EXPECT_EQ(settle().exposed_stripes(), 0U);
    EXPECT_EQ(spread_of("abc", first_part), "abc");
}

TEST_F(MoverDomainsTest, a_stripe_is_exposed_when_the_cluster_has_become_too_small) {
    cluster("....", "", {"node-4"});
    store_stripe({1, 2, 3, 4});
    lead();
    const pb::CopiesReport report = settle();
    EXPECT_EQ(report.exposed_stripes(), 1u);
    EXPECT_EQ(report.exposure(),
              str_cat("stripe 1-3e8 (erasure coding 2+2) has 2 of its 4 fragments on ", places[first_part + 3].front(),
                      "; a stripe of 4 fragments needs as many nodes, but the cluster has 3: add nodes, or choose "
                      "another scheme with `fs setcoding` and rewrite the files"));
}

TEST_F(MoverDomainsTest, a_move_that_another_leader_began_ends_at_the_better_place) {
    cluster("....", "xxyz");
    store_stripe({1, 2, 3});
    store(first_part, {1, 4});
    tell_stats(1000);
    lead();
    round();
    EXPECT_EQ(places[first_part], Names{"node-4"});
    EXPECT_TRUE(fetches.empty());
}

TEST_F(MoverDomainsTest, rebalancing_does_not_crowd_a_stripe) {
    cluster("abca");
    // The plan meets the fragment on node-3 first, but on node-4 it would join another one in zone a.
    store_stripe({1, 2, 3});
    store(2000, {3});
    own_numbers = {{2000, 1}};
    held["node-4"] = {};
    tell_stats(1000);
    start_job(7);
    lead();
    settle();
    EXPECT_EQ(places[first_part + 2], Names{"node-3"});
    EXPECT_EQ(places[2000], Names{"node-4"});
}

TEST_F(MoverDomainsTest, from_any_placement_a_stripe_ends_spread_if_the_cluster_can_hold_it) {
    RandomStream random(2, 2);
    lead();
    for (int run = 0; run < 40; ++run) {
        std::string zones;
        std::string racks;
        for (int i = 0; i < 6; ++i) {
            zones += "abc"[random.next() % (1 + static_cast<uint64_t>(run % 3))];
            racks += "xyz"[random.next() % 3];
        }
        places.clear();
        held.clear();
        std::vector<size_t> nodes(3 + random.next() % 3);
        for (size_t& node : nodes) node = 1 + random.next() % 6;
        store_stripe(nodes);
        store(1, {1, 2, 3});
        cluster(zones, racks);
        const pb::CopiesReport report = settle();
        EXPECT_EQ(report.exposed_chunks(), 0u) << zones << " " << racks;
        const bool needs_nodes = report.exposure().find("add nodes") != std::string::npos;
        EXPECT_EQ(report.exposed_stripes(), needs_nodes ? 1u : 0u) << zones << " " << racks << " " << report.exposure();
    }
}

TEST_F(MoverDomainsTest, one_of_two_dead_nodes_is_emptied_when_the_others_have_room) {
    cluster(".....", "", {"node-5"});
    store(1, {1, 4, 5});
    for (const char* node : {"node-4", "node-5"}) peer_down(node);
    lead();
    EXPECT_EQ(count_of(round(), "node-5").places(), 0u);
    EXPECT_EQ(spread_of("12345", 1), "123");
}

TEST_F(MoverDomainsTest, a_drain_that_is_stuck_names_the_nodes_in_its_way) {
    cluster("....", "", {"node-4"});
    store(1, {1, 2, 4});
    peer_down("node-2");
    pb::ChunkStats stats;
    stats.set_node_id("node-3");
    stats.set_disk_total_bytes(1000);
    kit.deliver(message_of(stats), Address("node-3", pb::ACTOR_CHUNKS));
    lead();
    EXPECT_EQ(round().problem(), "too few nodes can take a replica: node-2 is down, node-3 is full or nearly full");
}

}  // namespace
}  // namespace sandstore
