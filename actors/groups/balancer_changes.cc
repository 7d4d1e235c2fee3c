// Balancer: keeps track of the root group's list of groups, passes it on to the non-voting data nodes (hosts), and
// decides when the whole list has to be searched for a move.
#include <algorithm>
#include <utility>
#include <vector>

#include "actors/groups/balancer.h"
#include "actors/groups/standby_plan.h"
#include "runtime/check.h"
#include "runtime/message_of.h"
#include "runtime/standby.h"

namespace sandstore {

void Balancer::on_groups_changed(const pb::GroupsChanged& changed, Context& context) {
    if (std::exchange(maintenance_, changed.maintenance()) != maintenance_) plan_rests_until_us_ = 0;
    if (changed.has_changes()) {
        const pb::GroupChanges& changes = changed.changes();
        SANDSTORE_CHECK(changes.since() == groups_index_, "since=", changes.since(), " known=", groups_index_);
        groups_index_ = changes.index();
        for (const uint32_t id : changes.removed()) forget_group(id);
        for (const pb::Group& group : changes.groups()) note_group(group, context);
        tell_hosts(changes, context);
    } else {
        groups_index_ = changed.index();
        plan_rests_until_us_ = 0;
        std::set<uint32_t> unlisted;
        for (const auto& [id, group] : groups_) unlisted.insert(id);
        for (const pb::Group& group : changed.groups()) unlisted.erase(group.id());
        for (const uint32_t id : unlisted) forget_group(id);
        for (const pb::Group& group : changed.groups()) note_group(group, context);
        tell_hosts(context);
    }
    go_on_soon(kSoonUs, context);
}

void Balancer::note_group(const pb::Group& group, Context& context) {
    const uint32_t id = group.id();
    const bool is_new = groups_.insert_or_assign(id, group).second;
    chosen_.erase(group.name());
    moving_.erase(id);
    leaderless_.erase(id);
    if (is_moving(group) || is_standby_changing(group)) moving_.insert(id);
    ranges_.erase(id);
    if (!group.range().from().empty() || !group.range().to().empty()) ranges_.emplace(id, group);
    // A new group that is well placed can only make the load uneven, and that can wait for the next plan.
    if (plan_rests_until_us_ != 0 && leads_ && is_new && members_.standby().empty() &&
        !plan_group_move({group}, known_nodes(context), {}, policy_)) {
        return;
    }
    plan_rests_until_us_ = 0;
}

void Balancer::forget_group(uint32_t id) {
    groups_.erase(id);
    moving_.erase(id);
    ranges_.erase(id);
    put_off_us_.erase(id);
    leaderless_.erase(id);
    merges_.forget(id);
    standby_progress_.forget(id);
    standby_splits_.forget(id);
}

std::optional<GroupMove> Balancer::plan_move(Context& context) {
    GroupNodes nodes = known_nodes(context);
    const bool may_rest = groups_.size() > kPlanAlwaysGroups && nodes == planned_nodes_;
    if (may_rest && context.now_us() < plan_rests_until_us_) return std::nullopt;
    std::erase_if(put_off_us_, [&](const auto& entry) { return entry.second <= context.now_us(); });
    std::set<uint32_t> blocked = leaderless_;
    for (const auto& [id, until_us] : put_off_us_) {
        if (!moving_.contains(id)) blocked.insert(id);  // A move that is put off may need another successor.
    }
    const StandbyPlan standby(members_, up_);
    if (std::optional<GroupMove> move = standby.next_move(groups_, blocked)) return move;
    for (const auto& [id, group] : groups_) {
        if (standby.has_former_standby(group)) blocked.insert(id);
    }
    // The groups are lent to the planner, because copying them would take longer than the plan.
    std::vector<pb::Group> groups;
    groups.reserve(groups_.size());
    for (auto& [id, group] : groups_) groups.push_back(std::move(group));
    std::optional<GroupMove> move = plan_group_move(groups, nodes, blocked, policy_);
    auto lent = groups.begin();
    for (auto& [id, group] : groups_) group = std::move(*lent++);
    planned_nodes_ = std::move(nodes);
    plan_rests_until_us_ = move ? 0 : context.now_us() + groups_.size() * kPlanRestPerGroupUs;
    return move;
}

// --- Hosts: the other members learn of groups from their own state of the root group ---------------------------------

void Balancer::tell_hosts(Context& context) {
    if (!settings_ || !leads_ || groups_index_ == 0) return;
    told_hosts_us_ = context.now_us();
    for (const std::string& host : members_.hosts()) {
        if (up_.contains(host)) context.send({host, pb::ACTOR_GROUPS}, message_of(groups_of(host)));
    }
}

void Balancer::tell_hosts(const pb::GroupChanges& changes, Context& context) {
    if (members_.feature_level() < kGroupChangesLevel) return tell_hosts(context);
    if (!settings_ || !leads_ || groups_index_ == 0) return;
    told_hosts_us_ = context.now_us();
    // A host that joins an existing group also needs the groups that were split off it, which have not changed.
    std::set<std::string> joining;
    for (const pb::Group& group : changes.groups()) {
        for (const pb::GroupReplica& replica : group.replicas()) {
            const bool has_joined = replica.since() > changes.since() && replica.since() > group.created();
            if (has_joined) joining.insert(replica.node());
        }
    }
    pb::GroupsChanged told;
    *told.mutable_changes() = changes;
    for (const std::string& host : members_.hosts()) {
        if (!up_.contains(host)) continue;
        context.send({host, pb::ACTOR_GROUPS}, message_of(joining.contains(host) ? groups_of(host) : told));
    }
}

// An empty difference shows a host whether it has missed one.
void Balancer::remind_hosts(Context& context) {
    pb::GroupChanges none;
    none.set_since(groups_index_);
    none.set_index(groups_index_);
    tell_hosts(none, context);
}

// Those that the node has, and their families: a replica begins with what its group's parent has on the same node, and
// rows may be on their way to another group.
pb::GroupsChanged Balancer::groups_of(const std::string& node) const {
    std::set<uint32_t> here;
    std::set<uint32_t> takers;
    for (const auto& [id, group] : groups_) {
        if (std::ranges::count(group.replicas(), node, &pb::GroupReplica::node) == 0) continue;
        here.insert(id);
        takers.insert(group.joins());
    }
    pb::GroupsChanged told;
    told.set_index(groups_index_);
    for (const auto& [id, group] : groups_) {
        if (here.contains(id) || here.contains(group.parent()) || takers.contains(id)) *told.add_groups() = group;
    }
    return told;
}

}  // namespace sandstore
