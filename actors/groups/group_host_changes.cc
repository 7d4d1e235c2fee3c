// GroupHost: keeps track of the root group's list of groups.
//
// The list arrives whole at startup and after a snapshot is installed, and otherwise as differences. Each difference
// names the epoch that it starts from. A node that has missed one ignores those that follow and fetches the whole list
// with its next confirmation.
#include <algorithm>
#include <utility>
#include <vector>

#include "actors/groups/group_host.h"
#include "actors/placement/group_plan.h"
#include "runtime/standby.h"

namespace sandstore {

namespace {

// Returns true if the key was added or removed.
template <typename Key>
bool count_use(std::map<Key, int>* uses, const Key& key, int sign) {
    const auto [use, is_new] = uses->try_emplace(key, 0);
    use->second += sign;
    if (use->second != 0) return is_new;
    uses->erase(use);
    return true;
}

}  // namespace

void GroupHost::on_groups_changed(const Message& message, Context& context) {
    const pb::GroupsChanged& changed = message->groups_changed();
    const bool is_told = !message->from_node().empty();
    if (!settings_) {
        if (!is_told) return context.unexpected(message);
        // The Balancer sends the list as soon as a restarted node connects, and repeats it only after seconds.
        if (!changed.has_changes()) early_groups_ = message.clone();
        return;
    }
    // Current and former leaders repeat themselves, a node that gets a log of its own starts with older entries, and a
    // confirmation may have brought a later list.
    if ((changed.has_changes() ? changed.changes().index() : changed.index()) <= known_index_) return;
    is_confirmed_ = false;
    if (changed.has_changes()) return take_changes(changed.changes(), is_told, context);
    is_told_by_others_ = is_told;
    known_index_ = changed.index();
    needs_all_ = false;
    take_up(changed.groups(), context);
}

void GroupHost::take_changes(const pb::GroupChanges& changes, bool is_told, Context& context) {
    // The Balancer's lists hold only what concerns this node, which is no basis for the state machine's differences.
    const bool has_new_source = std::exchange(is_told_by_others_, is_told) != is_told;
    if (has_new_source || changes.since() > known_index_) {
        needs_all_ = true;
        return go_on(context);
    }
    known_index_ = changes.index();
    for (const uint32_t id : changes.removed()) forget_group(id);
    for (const pb::Group& group : changes.groups()) note_group(group, context);
    end_changes(changes.groups(), context);
}

void GroupHost::take_up(const google::protobuf::RepeatedPtrField<pb::Group>& groups, Context& context) {
    std::set<uint32_t> unlisted = known_;
    for (const pb::Group& group : groups) unlisted.erase(group.id());
    for (const uint32_t id : unlisted) forget_group(id);
    for (const pb::Group& group : groups) note_group(group, context);
    end_changes(groups, context);
}

void GroupHost::note_group(const pb::Group& group, Context& context) {
    known_.insert(group.id());
    const bool is_wanted = own_replica(group) != nullptr;
    if (is_wanted) count_replicas(group, 1);
    // A running replica reports its own condition, until end().
    if (!running_.contains(group.id()) && is_wanted != wanted_.contains(group.id())) {
        watch_.forget(group.id());
        if (is_wanted) watch_.expect(group.id(), context.now_us());
    }
    drop_wanted(group.id());
    if (is_wanted) {
        wanted_.emplace(group.id(), group);
        unsettled_.insert(group.id());
        note_record(group);
        if (own_replica(group) != &group.standby()) watch_.end_standing_by(group.id(), context.now_us());
    }
    note_family(group);
    end_former_life(group, context);
    note_shard(group, context);
    note_merge(group);
}

void GroupHost::forget_group(uint32_t id) {
    known_.erase(id);
    if (!running_.contains(id)) watch_.forget(id);
    drop_wanted(id);
    begun_.erase(id);
    std::erase_if(beginning_, [id](const auto& family) { return family.second.id() == id; });
    std::erase_if(handings_, [id](const auto& merge) { return merge.first == id || merge.second.to.id() == id; });
}

void GroupHost::drop_wanted(uint32_t id) {
    const auto group = wanted_.find(id);
    if (group == wanted_.end()) return;
    count_replicas(group->second, -1);
    wanted_.erase(group);
    unsettled_.insert(id);
}

void GroupHost::count_replicas(const pb::Group& group, int sign) {
    for (const pb::GroupReplica& replica : replicas_and_standby(group)) {
        if (replica.node() == settings_->node_id()) continue;
        if (count_use(&neighbour_uses_, replica.node(), sign)) have_uses_changed_ = true;
    }
    if (group.gone_at_us() != 0) return;
    for (const std::set<std::string>& voters : voters_of(group)) {
        if (count_use(&voter_uses_, voters, sign)) have_uses_changed_ = true;
    }
}

void GroupHost::end_changes(const google::protobuf::RepeatedPtrField<pb::Group>& groups, Context& context) {
    if (std::exchange(have_uses_changed_, false)) {
        voters_.Clear();
        for (const auto& [nodes, uses] : voter_uses_) voters_.Add()->mutable_nodes()->Add(nodes.begin(), nodes.end());
        std::set<std::string> neighbours;
        for (const auto& [node, uses] : neighbour_uses_) neighbours.insert(node);
        pulse_.set_neighbours(neighbours, context.now_us());
        is_here_stale_ = true;
    }
    note_merge_targets(groups);
    report_health_soon(kHealthSoonUs, context);
    go_on(context);
    see_to_splits(context);
    see_to_merges(context);
}

}  // namespace sandstore
