// What /metrics tells of many groups.
#include "actors/groups/group_metrics.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

namespace sandstore {
namespace {

using Look = GroupMetrics::Look;

size_t lines_with(const std::string& text, const std::string& sought) {
    size_t lines = 0;
    for (size_t at = 0; (at = text.find("\n" + sought, at)) != std::string::npos; ++at) ++lines;
    return lines;
}

TEST(GroupMetrics, they_say_how_many_groups_are_here_led_asleep_and_without_a_leader) {
    MetricsRegistry registry;
    GroupMetrics metrics(registry);
    metrics.set({{1, 1, 1, true, true, true}, {2, 1, 1, false, true, true}, {3, 1, 1, false, false, false}});
    EXPECT_EQ(registry.gauge_total("sandstore_groups"), 3);
    EXPECT_EQ(registry.gauge_total("sandstore_groups_led"), 1);
    EXPECT_EQ(registry.gauge_total("sandstore_groups_asleep"), 2);
    EXPECT_EQ(registry.gauge_total("sandstore_groups_leaderless"), 1);
    metrics.set({});
    EXPECT_EQ(registry.gauge_total("sandstore_groups"), 0);
}

TEST(GroupMetrics, what_was_committed_counts_from_the_first_look_on) {
    MetricsRegistry registry;
    GroupMetrics metrics(registry);
    metrics.set({{7, 3, 1'000'000, false, true, false}});
    EXPECT_NE(registry.render().find("sandstore_group_commits_total{group=\"7\"} 0\n"), std::string::npos);
    metrics.set({{7, 5, 1'000'020, false, true, false}});
    EXPECT_EQ(registry.counter_total("sandstore_group_commits_total"), 20u);
    EXPECT_EQ(registry.counter_total("sandstore_group_elections_total"), 2u);
    metrics.set({});
    metrics.set({{7, 1, 4, false, true, false}});  // It left, and came back.
    metrics.set({{7, 1, 5, false, true, false}});
    EXPECT_EQ(registry.counter_total("sandstore_group_commits_total"), 21u);
}

TEST(GroupMetrics, groups_that_only_one_scrape_sees_leave_no_series) {
    MetricsRegistry registry;
    GroupMetrics metrics(registry);
    const Look lasting{1, 1, 1, false, true, true};
    metrics.set({lasting});
    for (uint32_t id = 2; id < 10; ++id) metrics.set({lasting, {id, 1, 1, false, true, true}});
    EXPECT_EQ(lines_with(registry.render(), "sandstore_group_commits_total{"), 1u);
}

TEST(GroupMetrics, only_so_many_have_series_of_their_own_however_many_come_and_go) {
    MetricsRegistry registry;
    GroupMetrics metrics(registry);
    for (uint32_t first : {1u, 501u, 1001u}) {
        std::vector<Look> replicas;
        for (uint32_t id = first; id < first + 400; ++id) replicas.push_back({id, 1, 1, false, true, true});
        metrics.set(replicas);
        for (Look& replica : replicas) ++replica.commit_index;
        metrics.set(replicas);
    }
    EXPECT_EQ(registry.counter_total("sandstore_group_commits_total"), 1200u);
    const std::string text = registry.render();
    EXPECT_EQ(lines_with(text, "sandstore_group_commits_total{"), GroupMetrics::kNamedMax + 1) << text;
    EXPECT_NE(text.find("sandstore_group_commits_total{group=\"other\"} 1100\n"), std::string::npos) << text;
}

}  // namespace
}  // namespace sandstore
