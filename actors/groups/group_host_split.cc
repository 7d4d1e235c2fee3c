// GroupHost: a group that is split.
//
// The first group's log decides it, at the Balancer's proposal: from that entry on there is a new group for the upper
// half of the keys. Then the old group's own log is told, once more by whoever leads it: from that entry on it knows
// those keys no more, and each of its replicas holds their rows for the new group's replica on the same node. That one
// begins with them as its first snapshot: nothing goes over the network, and nobody can write to both groups. When the
// new group has a leader and a majority, the first group notes that it has begun, and the old group lets the rows go.
//
// Every step follows from the two logs: whoever leads next goes on with it, and what is proposed twice is done once.
#include <algorithm>
#include <utility>

#include "actors/groups/group_host.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {

void GroupHost::note_family(const pb::Group& group) {
    if (group.parent() == 0) return;
    const auto family = beginning_.find(group.parent());
    if (group.begins()) {
        if (family == beginning_.end()) split_asked_us_.erase(group.parent());
        beginning_[group.parent()] = group;
        begun_.erase(group.id());
        return;
    }
    begun_.insert(group.id());
    if (family == beginning_.end() || family->second.id() != group.id()) return;
    beginning_.erase(family);
    split_asked_us_.erase(group.parent());
}

void GroupHost::on_group_shape(const Message& message, Context& context) {
    const uint32_t group = message->from_instance();
    const pb::GroupShape& shape = message->group_shape();
    if (!running_.contains(group)) return;
    if (shape.into() == 0 && shape.middle().empty()) {
        shapes_.erase(group);
    } else {
        shapes_[group] = shape;
    }
    split_asked_us_.erase(group);
    go_on(context);
    see_to_splits(context);
}

// One that begins does so with what its parent holds for it: it waits for that. Whoever comes too late for it hears
// that the group has begun, and gets everything from its leader.
bool GroupHost::can_start(const pb::Group& group) const {
    if (!group.begins()) return true;
    const auto parent = shapes_.find(group.parent());
    return parent != shapes_.end() && parent->second.into() == group.id();
}

// The same on all of its nodes.
pb::SaveSnapshot GroupHost::first_state_of(const pb::Group& group) const {
    pb::SaveSnapshot first;
    first.set_from_group(group.parent());
    const pb::GroupShape& parent = shapes_.at(group.parent());
    pb::SnapshotMeta& meta = *first.mutable_meta();
    meta.set_index(parent.index());
    meta.set_term(parent.term());
    meta.set_configuration_index(meta.index());
    pb::RaftConfiguration& configuration = *meta.mutable_configuration();
    for (const pb::RaftStorage& founder : group.founders()) configuration.add_voters(founder.id());
    std::ranges::sort(*configuration.mutable_voters());
    if (group.has_standby()) configuration.add_learners(group.standby().node());
    *configuration.mutable_storages() = group.founders();
    configuration.set_founding(str_cat("group-", group.id(), "-", group.created()));
    configuration.set_feature_level(group.feature_level());
    return first;
}

// --- What the leader of the old group sees to ------------------------------------------------------------------------

void GroupHost::see_to_splits(Context& context) {
    for (const auto& [parent, child] : beginning_) {
        const auto shape = shapes_.find(parent);
        const bool is_divided = shape != shapes_.end() && shape->second.into() != 0;
        if (!led_.contains(parent) || is_divided || is_asked_already(parent, context)) continue;
        pb::DivideRows begin;
        begin.set_into(child.id());
        begin.set_at(child.range().from());
        divide(parent, std::move(begin), context);
    }
    for (const auto& [group, shape] : shapes_) {
        const bool is_over = shape.into() != 0 && (begun_.contains(shape.into()) || planted("rows-let-go-early"));
        const bool is_large = shape.into() == 0 && !beginning_.contains(group) && !first_leader_.empty();
        if (!led_.contains(group) || (!is_over && !is_large) || is_asked_already(group, context)) continue;
        if (is_over) {
            pb::DivideRows end;
            end.set_into(shape.into());
            end.set_done(true);
            divide(group, std::move(end), context);
            continue;
        }
        pb::SplitWanted wanted;
        wanted.set_group(group);
        wanted.set_at(shape.middle());
        context.send(balancer(), message_of(std::move(wanted)));
    }
}

bool GroupHost::is_asked_already(uint32_t group, Context& context) {
    uint64_t& asked_us = split_asked_us_[group];
    if (asked_us != 0 && context.now_us() - asked_us < kSplitAgainUs) return true;
    asked_us = context.now_us();
    return false;
}

void GroupHost::divide(uint32_t group, pb::DivideRows divide, Context& context) {
    pb::Command command;
    command.set_time_us(context.wall_us());
    command.set_clock_us(1);  // No wall clock moves the cluster's.
    *command.mutable_mutation()->mutable_divide_rows() = std::move(divide);
    const Address raft{pb::ACTOR_RAFT, group};
    pb::Propose propose;
    propose.set_on_full_disk(true);  // A group takes no snapshot until its split has ended.
    divisions_.insert(context.ask(raft, message_of(propose, Payload(command.SerializeAsString())), kRetryUs));
}

}  // namespace sandstore
