// Balancer: small neighbours become one group (merge_plan.h says which).
//
// Two entries of the first group's log: with one the upper group is on its way into the lower one, and nothing takes
// that back; with the other, when all rows are there, the lower one has the keys. What happens between, those who lead
// the two see to (group_host_merge.cc).
#include <algorithm>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "actors/frontend/admission.h"
#include "actors/groups/balancer.h"
#include "actors/objects/object_quota.h"
#include "actors/raft/feature_level.h"
#include "actors/root/group_table.h"
#include "messages/fs.pb.h"
#include "runtime/message_of.h"

namespace sandstore {

void Balancer::on_group_figures(const pb::GroupFigures& figures, Context& context) {
    if (!leads_) return;
    merges_.note(figures);
    go_on_soon(small_for_us(), context);
}

void Balancer::on_table_usage(const Message& message, Context& context) {
    std::unordered_map<std::string_view, std::vector<const pb::ObjectUsage*>> ranges;
    for (const pb::TableUsage::Table& table : message->table_usage().tables()) ranges[table.name()] = {};
    for (const auto& [id, group] : groups_) {
        const auto table = ranges.find(group.name());
        if (table != ranges.end() && group.gone_at_us() == 0) table->second.push_back(merges_.usage_of(id));
    }
    pb::TableUsage sums = message->table_usage();
    for (pb::TableUsage::Table& table : *sums.mutable_tables()) {
        const std::vector<const pb::ObjectUsage*>& reported = ranges.at(table.name());
        if (std::ranges::count(reported, nullptr) > 0) continue;
        for (const pb::ObjectUsage* range : reported) *table.mutable_usage() = add_usage(table.usage(), *range);
    }
    context.reply(reply_to(message), message_of(std::move(sums)));
}

// No longer than a node that is away is waited for, by far.
uint64_t Balancer::small_for_us() const {
    return std::min(MergePlan::kSmallForUs, settings_->replace_delay_us() / 10);
}

void Balancer::on_rows_moved(const pb::RowsMoved& moved, Context& context) {
    if (!leads_) return;
    moved_.insert(moved.group());
    go_on_soon(0, context);
}

// True: the first group is asked.
bool Balancer::end_merges(Context& context) {
    while (!moved_.empty()) {
        const auto upper = groups_.find(*moved_.begin());
        moved_.erase(moved_.begin());  // It is said again until the first group has heard of it.
        if (upper == groups_.end() || upper->second.joins() == 0) continue;
        record_merge({upper->second.joins(), upper->first}, true, context);
        return true;
    }
    return false;
}

bool Balancer::begin_merge(Context& context) {
    if (members_.feature_level() < GroupTable::kMergeLevel) return false;
    const std::optional<GroupMerge> merge = merges_.next(ranges_, context.now_us(), small_for_us());
    if (!merge || put_off_us_[merge->into] > context.now_us() || put_off_us_[merge->id] > context.now_us()) {
        return false;
    }
    merge_ = merge;
    group_ = merge->into;
    asked_.clear();
    ask_for_leader(groups_.at(group_), "", context);
    return true;
}

// The logs of both must be of a level that permits it, before it is decided. The first group's level is known to all
// members.
void Balancer::merge(const pb::Group& group, const pb::RaftStatus& status, Context& context) {
    if (feature_level_of(status.configuration().feature_level()) < GroupTable::kMergeLevel) {
        pb::ChangeMembership raise;
        raise.set_raise_feature_level(members_.feature_level());
        return ask(Step::kMembership, raft_of(asked_last_, group.id()), message_of(std::move(raise)), context);
    }
    const auto upper = groups_.find(merge_->id);
    if (upper == groups_.end()) return put_off("the adjacent group no longer exists", context);
    if (!status.state_damage().empty()) return put_off("its state is damaged", context);
    if (group.id() == merge_->into) {
        if (status.disk_full()) return put_off("no disk space for the adjacent group's rows", context);
        if (!has_room_to_merge(status.limits(), MergePlan::kMovedBytesMax)) {
            return put_off("a replica is short of memory or disk space", context);
        }
        group_ = merge_->id;
        asked_.clear();
        return ask_for_leader(upper->second, "", context);
    }
    if (!groups_.contains(merge_->into)) return put_off("the adjacent group no longer exists", context);
    context.info("Merging two ranges of a table",
                 {{"group", merge_->into}, {"takes", merge_->id}, {"table", group.name()}});
    record_merge(*merge_, false, context);
}

// By way of the door, which knows the cluster's clock: the group that has no keys any more is to stay for a while.
void Balancer::record_merge(const GroupMerge& merge, bool done, Context& context) {
    pb::Mutation mutation;
    pb::MergeGroup& request = *mutation.mutable_merge_group();
    request.set_id(merge.id);
    request.set_epoch(groups_.at(merge.id).epoch());
    request.set_into(merge.into);
    request.set_into_epoch(groups_.at(merge.into).epoch());
    request.set_done(done);
    group_ = merge.id;
    ask(Step::kRecord, pb::ACTOR_FILES, message_of(std::move(mutation)), context);
}

}  // namespace sandstore
