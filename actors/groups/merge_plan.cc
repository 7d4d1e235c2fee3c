#include "actors/groups/merge_plan.h"

#include <algorithm>
#include <set>
#include <tuple>
#include <vector>

#include "actors/placement/group_plan.h"

namespace sandstore {

void MergePlan::note(const pb::GroupFigures& figures) {
    for (const pb::GroupFigures::Figures& group : figures.groups()) figures_[group.group()] = group;
}

void MergePlan::forget() {
    figures_.clear();
    small_since_us_.clear();
}

bool MergePlan::are_small(uint32_t lower, uint32_t upper) const {
    const auto limits = figures_.find(0);
    const auto a = figures_.find(lower);
    const auto b = figures_.find(upper);
    if (limits == figures_.end() || a == figures_.end() || b == figures_.end()) return false;
    const uint64_t rows_max = limits->second.rows();
    const uint64_t bytes_max = limits->second.bytes();
    if (rows_max == 0 && bytes_max == 0) return false;  // Ranges are the operator's.
    const auto is_small = [](uint64_t together, uint64_t limit) { return limit == 0 || together < limit / kSmallPart; };
    return is_small(a->second.rows() + b->second.rows(), rows_max) &&
           is_small(a->second.bytes() + b->second.bytes(), bytes_max) &&
           is_small(a->second.changes() + b->second.changes(), RangeLoad::kBusyChanges) &&
           is_small(a->second.reads() + b->second.reads(), RangeLoad::kBusyChanges * RangeLoad::kReadsPerChange) &&
           b->second.bytes() <= kMovedBytesMax;
}

std::optional<GroupMerge> MergePlan::next(const std::map<uint32_t, pb::Group>& groups, uint64_t now_us,
                                          uint64_t small_for_us) {
    std::vector<const pb::Group*> ranges;  // In the order of their tables and keys.
    std::set<uint32_t> busy;
    std::set<std::string> recovered;  // Tables that may lack an end of some range: theirs are not merged.
    for (const auto& [id, group] : groups) {
        if (group.gone_at_us() == 0) ranges.push_back(&group);
        if (group.recovered_at() != 0) recovered.insert(group.name());
        if (is_moving(group)) busy.insert({id, group.begins() ? group.parent() : id});
        // A standby could learn that a merge has ended before it has the rows, and writes must not wait for it.
        if (group.has_standby()) busy.insert(id);
        if (group.joins() != 0) busy.insert({id, group.joins()});
    }
    std::ranges::sort(ranges, {},
                      [](const pb::Group* group) { return std::tie(group->name(), group->range().from()); });
    std::optional<GroupMerge> found;
    std::map<GroupMerge, uint64_t> small_since_us;
    for (size_t i = 1; i < ranges.size(); ++i) {
        const pb::Group& lower = *ranges[i - 1];
        const pb::Group& upper = *ranges[i];
        const bool are_free =
            !busy.contains(lower.id()) && !busy.contains(upper.id()) && !recovered.contains(lower.name());
        if (lower.name() != upper.name() || !are_free || !are_small(lower.id(), upper.id())) continue;
        const GroupMerge merge{lower.id(), upper.id()};
        const auto known = small_since_us_.find(merge);
        const uint64_t since_us = known == small_since_us_.end() ? now_us : known->second;
        small_since_us[merge] = since_us;
        if (!found && now_us - since_us >= small_for_us) found = merge;
    }
    small_since_us_ = std::move(small_since_us);
    return found;
}

}  // namespace sandstore
