#include "actors/groups/group_metrics.h"

#include <algorithm>
#include <string>
#include <utility>

#include "runtime/text.h"

namespace sandstore {

GroupMetrics::GroupMetrics(MetricsRegistry& registry)
    : registry_(registry),
      hosted_(registry.gauge("sandstore_groups", "Table group replicas on this node.")),
      led_(registry.gauge("sandstore_groups_led", "Table groups that this node leads.")),
      asleep_(registry.gauge("sandstore_groups_asleep", "Table group replicas on this node that are idle (quiesced).")),
      leaderless_(registry.gauge("sandstore_groups_leaderless",
                                 "Table group replicas on this node that have no known leader.")) {}

GroupMetrics::Counters GroupMetrics::make_counters(const std::string& label) {
    return {registry_.counter("sandstore_group_commits_total", "Entries committed in table groups on this node.",
                              {{"group", label}}),
            registry_.counter("sandstore_group_elections_total", "Raft terms started in table groups on this node.",
                              {{"group", label}})};
}

GroupMetrics::Counters& GroupMetrics::counters_of(uint32_t group) {
    if (const auto named = named_.find(group); named != named_.end()) return named->second;
    if (named_.size() < kNamedMax) return named_.emplace(group, make_counters(str_cat(group))).first->second;
    if (!others_) others_.emplace(make_counters("other"));
    return *others_;
}

void GroupMetrics::set(const std::vector<Look>& replicas) {
    const auto count = [&](bool Look::*what, bool wanted) {
        return static_cast<double>(std::ranges::count(replicas, wanted, what));
    };
    hosted_.set(static_cast<double>(replicas.size()));
    led_.set(count(&Look::leads, true));
    asleep_.set(count(&Look::is_asleep, true));
    leaderless_.set(count(&Look::has_leader, false));
    const std::map<uint32_t, Look> before = std::exchange(seen_, {});
    for (const Look& now : replicas) {
        seen_.emplace(now.group, now);
        const auto last = before.find(now.group);
        // Series are never removed, so short-lived groups must not use them up.
        if (last == before.end() && !before.empty()) continue;
        Counters& counters = counters_of(now.group);
        if (last == before.end()) continue;
        // A replica that left and came back begins anew.
        const auto risen = [](uint64_t from, uint64_t to) { return to > from ? to - from : 0; };
        counters.commits.add(risen(last->second.commit_index, now.commit_index));
        counters.elections.add(risen(last->second.term, now.term));
    }
}

}  // namespace sandstore
