// Hosts as failure domains: the spread of pieces, and the margin.
#include <gtest/gtest.h>

#include <algorithm>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "actors/placement/failure_domains.h"
#include "runtime/failure_margin.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

// One node for each letter of `hosts`; '.' stands for no label.
class HostLayout {
 public:
    explicit HostLayout(std::string hosts) : hosts_(std::move(hosts)) {
        for (size_t i = 0; i < hosts_.size(); ++i) ids_.push_back(str_cat("node-", i));
        for (size_t i = 0; i < hosts_.size(); ++i)
            nodes_.push_back({ids_[i], "", "", std::string_view(hosts_).substr(i, hosts_[i] == '.' ? 0 : 1)});
    }
    const Locations& nodes() const { return nodes_; }
    FailureDomains domains() const { return FailureDomains(nodes_); }

    // Gives each piece the first of the least crowded nodes, and returns their sorted labels.
    std::string place(const SpreadRule& rule, size_t pieces) const {
        Locations free = nodes_;
        Locations taken;
        std::string labels;
        while (taken.size() < pieces) {
            const auto best =
                std::ranges::min_element(free, {}, [&](const auto& at) { return rule.crowding(at, taken); });
            labels += best->host.empty() ? "." : best->host;
            taken.push_back(*best);
            free.erase(best);
        }
        std::ranges::sort(labels);
        return labels;
    }

 private:
    std::string hosts_;
    std::vector<std::string> ids_;
    Locations nodes_;
};

TEST(HostDomains, pieces_are_spread_evenly) {
    const HostLayout three("aaaabbbbcccc");
    EXPECT_EQ(three.place(three.domains().rule_for_replicas(3), 3), "abc");
    EXPECT_EQ(three.place(three.domains().rule_for_stripe(4, 2), 6), "aabbcc");
    EXPECT_EQ(three.place(three.domains().rule_for_voters(5), 5), "aabbc");
    const HostLayout four("aaaabbbbccccdddd");
    EXPECT_EQ(four.place(four.domains().rule_for_voters(5), 5), "aabcd");
    const HostLayout six("aabbccddeeff");
    EXPECT_EQ(six.place(six.domains().rule_for_stripe(4, 2), 6), "abcdef");
}

TEST(HostDomains, a_node_without_a_label_is_a_host_of_its_own) {
    const HostLayout layout("aaaa..");
    EXPECT_EQ(layout.place(layout.domains().rule_for_replicas(3), 3), "..a");
    EXPECT_FALSE(HostLayout("aaaa").domains().rule_for_replicas(3).has_domains());
    EXPECT_FALSE(HostLayout("....").domains().rule_for_replicas(3).has_domains());
}

TEST(HostDomains, a_host_takes_no_more_fragments_than_the_parity) {
    const HostLayout unequal("aaaaaabbc");
    const SpreadRule rule = unequal.domains().rule_for_stripe(4, 2);
    EXPECT_FALSE(rule.hosts_suffice);
    EXPECT_EQ(rule.capacity(unequal.nodes(), 6), 5U);
    size_t count = 0;
    EXPECT_EQ(rule.overloaded_domain(std::span(unequal.nodes()).subspan(3), &count), "on host a");
    EXPECT_EQ(count, 3U);
}

TEST(HostDomains, an_uneven_share_does_not_forbid_a_stripe) {
    const HostLayout six("aabbccddeeff");
    EXPECT_EQ(six.domains().rule_for_stripe(4, 2).capacity(std::span(six.nodes()).first(6), 6), 6U);
}

TEST(FailureMargin, assumes_that_the_largest_domains_fail) {
    EXPECT_EQ(spare_domains({"a", "b", "c"}, 1), 2);
    EXPECT_EQ(spare_domains({"c", "a", "b", "a", "d"}, 3), 1);
    EXPECT_EQ(spare_domains({"b", "a", "a", "b", "a"}, 3), 0);
    EXPECT_EQ(spare_domains({"a", "b"}, 3), -1);
}

}  // namespace
}  // namespace sandstore
