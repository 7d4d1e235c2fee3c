#include "actors/groups/replica_watch.h"

#include <algorithm>

#include "actors/groups/table_label.h"
#include "runtime/planted.h"
#include "runtime/replica_condition.h"
#include "runtime/standby.h"
#include "runtime/text.h"

namespace sandstore {

void ReplicaWatch::expect(uint32_t group, uint64_t now_us) {
    unsound_[group] = {.condition = pb::REPLICA_STARTING, .since_us = now_us, .was_sound = false};
    incomplete_.erase(group);
    disk_full_.erase(group);
    sound_without_vote_.erase(group);
}

void ReplicaWatch::forget(uint32_t group) {
    incomplete_.erase(group);
    unsound_.erase(group);
    disk_full_.erase(group);
    sound_without_vote_.erase(group);
}

void ReplicaWatch::on_state(uint32_t group, const pb::ReplicaState& state, uint64_t now_us, bool stands_by) {
    set_aside_.erase(group);
    if (state.disk_full()) {
        disk_full_.insert(group);
    } else {
        disk_full_.erase(group);
    }
    sound_without_vote_.erase(group);
    if (stands_by && state.learns()) sound_without_vote_.insert(group);
    const bool is_sound = state.condition() == pb::REPLICA_SOUND || sound_without_vote_.contains(group);
    const auto incomplete = incomplete_.find(group);
    if (is_sound && (incomplete == incomplete_.end() || incomplete->second)) {
        unsound_.erase(group);
        return;
    }
    const Unsound lapsed = {.condition = state.condition(), .since_us = now_us, .was_sound = true};
    Unsound& replica = unsound_.try_emplace(group, lapsed).first->second;
    replica.condition = is_sound ? pb::REPLICA_STARTING : state.condition();
    replica.needs_leader = !state.has_leader();
    replica.only_opens_segments = is_sound;
}

void ReplicaWatch::end_standing_by(uint32_t group, uint64_t now_us) {
    if (sound_without_vote_.erase(group) > 0) unsound_[group] = {.condition = pb::REPLICA_NO_VOTE, .since_us = now_us};
}

void ReplicaWatch::on_copy_state(uint32_t group, bool is_complete, bool is_rebuilding, uint64_t now_us) {
    if (is_complete) {
        incomplete_.erase(group);
    } else {
        incomplete_[group] = is_rebuilding;
    }
    if (!is_complete && !is_rebuilding) {
        unsound_.try_emplace(group, Unsound{.since_us = now_us, .was_sound = true, .only_opens_segments = true});
    } else if (const auto found = unsound_.find(group); found != unsound_.end() && found->second.only_opens_segments) {
        unsound_.erase(found);
    }
}

const pb::GroupReplica* ReplicaWatch::own_replica(const pb::Group& group) const {
    return copy_on(group, node_);
}

void ReplicaWatch::on_assignments(const google::protobuf::RepeatedPtrField<pb::Group>& groups) {
    uint64_t index = 0;
    for (const pb::Group& group : groups) {
        if (const pb::GroupReplica* own = own_replica(group)) index = std::max(index, assigned_at(group, *own));
    }
    assigned_index_ = index;
}

// Replicas that are created or moved while the node runs do not take it out of a load balancer.
bool ReplicaWatch::delays_readiness(const pb::Group& group, const Unsound& replica, uint64_t now_us) const {
    const pb::GroupReplica& own = *own_replica(group);
    if (own.phase() != pb::GroupReplica::STAYS || set_aside_.contains(group.id())) return false;
    if (replica.condition == pb::REPLICA_LOST) return true;
    if (replica.condition == pb::REPLICA_DAMAGED) return false;  // The node serves everything else.
    if (settled_ || assigned_at(group, own) > assigned_index_.value_or(UINT64_MAX)) return false;
    return replica.condition != pb::REPLICA_LEADERLESS || now_us - replica.since_us < kLeaderPatienceUs;
}

pb::ReplicasHere ReplicaWatch::report(const Groups& assigned, uint64_t known_index, uint64_t now_us) {
    pb::ReplicasHere here;
    here.set_known_index(known_index);
    std::map<std::pair<pb::ReplicaCondition, bool>, pb::ReplicasHere::Set> sets;
    size_t delaying = 0;
    std::string example;
    for (const auto& [id, replica] : unsound_) {
        const auto found = assigned.find(id);
        if (found == assigned.end() || found->second.gone_at_us() != 0 || planted("assigned-replica-counted")) continue;
        const pb::Group& group = found->second;
        const bool is_founder = own_replica(group)->since() == group.created();
        const bool is_transient = settled_ && replica.condition != pb::REPLICA_LOST &&
                                  replica.condition != pb::REPLICA_DAMAGED && (replica.was_sound || is_founder) &&
                                  now_us - replica.since_us < kTransientUs;
        sets[{replica.condition, is_transient}].add_groups(id);
        if (delays_readiness(group, replica, now_us) && delaying++ == 0) {
            example = str_cat("the replica of ", table_label(group.name()), " ", condition_text(replica.condition));
        }
    }
    for (auto& [key, set] : sets) {
        set.set_condition(key.first);
        set.set_transient(key.second);
        *here.add_unsound() = std::move(set);
    }
    here.mutable_disk_full()->Add(disk_full_.begin(), disk_full_.end());
    for (const auto& [id, is_rebuilding] : incomplete_) {
        here.add_incomplete(id);
        if (is_rebuilding) here.add_rebuilding(id);
    }
    const bool knows_all = assigned_index_ && known_index >= *assigned_index_;
    settled_ = settled_ || (knows_all && delaying == 0);
    here.set_settled(settled_);
    if (delaying > 0) {
        here.set_not_ready(delaying == 1 ? example : str_cat(delaying, " table replicas are not in sync; ", example));
    } else if (!settled_) {
        here.set_not_ready("the node has not learned yet which tables and buckets it holds");
    }
    return here;
}

std::map<std::string, std::vector<uint32_t>> ReplicaWatch::next_to_wake(const Groups& assigned) {
    std::map<std::string, std::vector<uint32_t>> by_node;
    auto next = unsound_.upper_bound(woken_last_);
    for (size_t left = std::min(unsound_.size(), kLeaderlessToldMax); left > 0; --left, ++next) {
        if (next == unsound_.end()) next = unsound_.begin();
        woken_last_ = next->first;
        const auto group = assigned.find(next->first);
        if (group == assigned.end() || !next->second.needs_leader) continue;
        for (const pb::GroupReplica& replica : group->second.replicas()) {
            if (replica.node() != node_) by_node[replica.node()].push_back(next->first);
        }
    }
    return by_node;
}

}  // namespace sandstore
