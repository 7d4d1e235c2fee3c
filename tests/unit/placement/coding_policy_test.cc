// The scheme that follows from the members, and what writes get while some of them are down.
#include "actors/placement/coding_policy.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "actors/placement/placement.h"
#include "runtime/random.h"
#include "runtime/redundancy.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

class CodingPolicyTest : public testing::Test {
 protected:
    // The nodes are "a1", "a2", "b1" and so on, by host.
    void set_hosts(const std::vector<int>& drives, uint32_t tolerate = 0, bool has_labels = true) {
        members_.Clear();
        members_.set_tolerate(tolerate);
        for (size_t i = 0; i < drives.size(); ++i) {
            const std::string host(1, static_cast<char>('a' + i));
            for (int drive = 1; drive <= drives[i]; ++drive) {
                const std::string id = str_cat(host, drive);
                members_.add_voters(id);
                pb::RaftMember& address = *members_.add_addresses();
                address.set_id(id);
                address.set_address(id + ":1");
                pb::NodeProfile& profile = *members_.add_profiles();
                profile.set_id(id);
                if (has_labels) profile.set_host(host);
            }
        }
        nodes_.set_configuration(members_);
        for (const std::string& id : members_.voters()) nodes_.set_up(id, true);
    }
    std::string scheme(const std::vector<int>& drives, uint32_t tolerate = 0) {
        set_hosts(drives, tolerate);
        const pb::Coding coding = derive_coding_policy(nodes_, members_, kUsualCopies).automatic();
        return coding.data() == 0 ? "none" : str_cat(coding.data(), "+", coding.parity());
    }
    pb::ChunkPlace place_replicas(const std::vector<std::string>& avoid = {}) {
        pb::ChunkPlace place;
        std::string why;
        const Placement::Wish wish{.copies = 3, .chunk_bytes = 1, .avoid = avoid, .waits_for_all_healthy = true};
        const auto random = [this] { return random_.next(); };
        EXPECT_EQ(placement_.choose(wish, random, &place, &why), Placement::Choice::kMade) << why;
        return place;
    }

    pb::RaftConfiguration members_;
    ChunkNodes nodes_;
    Placement placement_{nodes_};
    RandomStream random_{1, 1};
};

TEST_F(CodingPolicyTest, the_scheme_follows_the_drives_of_one_host) {
    const char* const expected[] = {"none", "none", "2+1", "2+2", "3+2", "3+2", "4+2", "4+2", "6+2", "6+2"};
    for (int drives = 1; drives <= 10; ++drives) EXPECT_EQ(scheme({drives}), expected[drives - 1]) << drives;
}

TEST_F(CodingPolicyTest, no_host_gets_more_fragments_than_the_parity) {
    EXPECT_EQ(scheme({8, 8}), "2+2");
    EXPECT_EQ(scheme({8, 1}), "none");
    EXPECT_EQ(scheme({8, 8, 1}), "3+2");
    EXPECT_EQ(scheme({2, 2, 2}), "4+2");
    EXPECT_EQ(scheme({1, 1, 1, 1, 1, 1}), "4+2");
    EXPECT_EQ(scheme({8, 8, 8, 8}), "4+2");
    EXPECT_EQ(scheme({2, 2, 2, 2, 2}), "6+2");
}

TEST_F(CodingPolicyTest, labels_alone_do_not_weaken_three_replicas) {
    EXPECT_EQ(scheme({1, 1, 1}), "none");
    ASSERT_EQ(scheme({3, 3, 3}), "4+2");
    members_.mutable_profiles(0)->clear_host();
    nodes_.set_configuration(members_);
    EXPECT_FALSE(derive_coding_policy(nodes_, members_, kUsualCopies).has_automatic()) << "the layout is not known";
}

TEST_F(CodingPolicyTest, full_drives_do_not_break_the_promise_of_a_small_chunk) {
    const auto fill = [this](const std::vector<std::string>& nodes, uint64_t free_bytes) {
        for (const std::string& node : nodes) {
            pb::ChunkStats stats;
            stats.set_node_id(node);
            stats.set_disk_total_bytes(1'000'000);
            stats.set_disk_free_bytes(free_bytes);
            nodes_.set_stats(stats);
        }
    };
    const auto choose = [this] {
        pb::ChunkPlace place;
        std::string why;
        return placement_.choose(
            {.copies = 3, .chunk_bytes = 1, .avoid = {}, .waits_for_all_healthy = true},
            [this] { return random_.next(); }, &place, &why);
    };
    set_hosts({2, 2, 3}, 0);
    fill({"a1", "a2", "b1", "b2"}, 10'000);
    const pb::ChunkPlace place = place_replicas();
    EXPECT_FALSE(std::ranges::all_of(place.replicas(), [](const std::string& node) { return node[0] == 'c'; }));
    fill({"a1", "a2", "b1", "b2"}, 0);
    EXPECT_EQ(choose(), Placement::Choice::kNoRoom) << "one host";
    fill({"a1"}, 500'000);
    EXPECT_EQ(choose(), Placement::Choice::kMade);
    fill({"c1", "c2"}, 0);
    EXPECT_EQ(choose(), Placement::Choice::kNoRoom) << "two drives";
}

TEST_F(CodingPolicyTest, a_chosen_tolerance_is_the_parity) {
    EXPECT_EQ(scheme({4, 4, 4}, 3), "4+3");
    EXPECT_EQ(default_copies_for(kUsualCopies, members_), 4U);
    EXPECT_EQ(scheme({4, 4, 4, 4}, 3), "6+3");
    EXPECT_EQ(scheme({4, 4, 4}, 1), "2+1");
    EXPECT_EQ(default_copies_for(kUsualCopies, members_), 3U);
    EXPECT_EQ(scheme({3}, 2), "none");
}

TEST_F(CodingPolicyTest, auto_is_the_default_only_with_a_promise_and_the_usual_factor) {
    set_hosts({2, 2, 2});
    EXPECT_TRUE(derive_coding_policy(nodes_, members_, kUsualCopies).is_default());
    EXPECT_FALSE(derive_coding_policy(nodes_, members_, 5).is_default());
    set_hosts({2, 2, 2}, 0, false);
    const pb::CodingPolicy policy = derive_coding_policy(nodes_, members_, kUsualCopies);
    EXPECT_FALSE(policy.is_default());
    EXPECT_EQ(policy.automatic().data(), 4U);
}

TEST_F(CodingPolicyTest, a_stripe_narrows_with_the_writable_nodes) {
    set_hosts({2, 2, 2});
    EXPECT_EQ(placement_.writable_data_max(2, {}), 4U);
    EXPECT_EQ(placement_.writable_data_max(2, {"a1"}), 3U);
    nodes_.set_up("a1", false);
    pb::ChunkStats full;
    full.set_node_id("b1");
    full.set_disk_total_bytes(100);
    nodes_.set_stats(full);
    EXPECT_EQ(placement_.writable_data_max(2, {}), 2U);
}

TEST_F(CodingPolicyTest, a_small_chunk_waits_for_each_replica_that_is_not_known_to_be_bad) {
    set_hosts({2, 2, 2});
    for (const char* node : {"a1", "a2"}) nodes_.set_up(node, false);
    const pb::ChunkPlace place = place_replicas({"b1", "b2", "c1"});
    EXPECT_EQ(place.acknowledgements_needed(), 3U);
    EXPECT_TRUE(std::ranges::none_of(place.replicas(), [](const std::string& node) { return node[0] == 'a'; }));
    set_hosts({3});
    nodes_.set_up("a1", false);
    EXPECT_EQ(place_replicas().acknowledgements_needed(), 2U);
    nodes_.set_up("a1", true);
    pb::ChunkStats nearly_full;
    nearly_full.set_node_id("a1");
    nearly_full.set_disk_total_bytes(1000);
    nearly_full.set_disk_free_bytes(1);
    nodes_.set_stats(nearly_full);
    EXPECT_EQ(place_replicas().acknowledgements_needed(), 3U);
    EXPECT_EQ(place_replicas({"a1", "a2", "a3"}).acknowledgements_needed(), 2U);
}

}  // namespace
}  // namespace sandstore
