// GroupHost: nodes that share groups tell each other that they are alive, and share the work of leading.
#include <algorithm>
#include <utility>

#include "actors/groups/group_host.h"
#include "runtime/message_of.h"
#include "runtime/node_condition.h"
#include "runtime/standby.h"
#include "runtime/text.h"

namespace sandstore {

void GroupHost::beat(Context& context) {
    const uint64_t set_us = settings_->raft().election_timeout_max_ms() * 1000;
    const uint64_t beat_us = std::min((set_us == 0 ? kElectionTimeoutUs : set_us) / kBeatsInTimeout, kBeatMaxUs);
    const uint64_t timeout_us = std::max(settings_->raft().election_timeout_min_ms() * 1000, kBeatsInTimeout * beat_us);
    beat_ = running_.empty() ? 0 : context.arm_timer(beat_us, kBeatTimer);
    std::map<std::string, std::vector<uint32_t>> to_wake = watch_.next_to_wake(wanted_);
    const bool never_leads = settings_->raft().has_election_priority() && settings_->raft().election_priority() == 0;
    const bool declines = never_leads || watch_.is_disk_full() || peers_.should_not_lead();
    const uint32_t led = declines ? kWantsNoLeadership : static_cast<uint32_t>(led_.size());
    for (const auto& [node, neighbour] : pulse_.neighbours()) {
        pb::GroupsAlive alive;
        if (const auto groups = to_wake.find(node); groups != to_wake.end()) {
            alive.mutable_leaderless()->Add(groups->second.begin(), groups->second.end());
        }
        alive.set_led(led);
        context.send(Address(node, pb::ACTOR_GROUPS), message_of(alive));
    }
    for (const std::string& node : pulse_.newly_silent(context.now_us(), timeout_us)) {
        tell_peer(node, false, context);
    }
    raise_levels(context);
    spread_leaders(context);
    see_to_splits(context);
    see_to_merges(context);
    tell_figures(context);
    if (std::exchange(is_here_stale_, false)) tell_what_is_here(context);
}

void GroupHost::on_groups_alive(const Message& message, Context& context) {
    const std::string& node = message->from_node();
    if (pulse_.hear(node, message->groups_alive().led(), context.now_us())) return tell_peer(node, true, context);
    // A node that restarts quickly is never found silent, and a replica without a log cannot call for a leader itself.
    for (const uint32_t group : message->groups_alive().leaderless()) {
        if (!led_.contains(group)) continue;
        pb::PeerUp peer;
        peer.set_node_id(node);
        context.send({pb::ACTOR_RAFT, group}, message_of(std::move(peer)));
    }
}

// Groups that follow the node may be asleep, and rely on that. A leader goes on trying to reach whom it does not hear.
void GroupHost::tell_peer(const std::string& node, bool up, Context& context) {
    for (const auto& [id, life] : running_) {
        const auto group = wanted_.find(id);
        if (group == wanted_.end() || (!up && led_.contains(id))) continue;
        if (copy_on(group->second, node) == nullptr) continue;
        if (up) {
            pb::PeerUp peer;
            peer.set_node_id(node);
            context.send({pb::ACTOR_RAFT, id}, message_of(std::move(peer)));
        } else {
            pb::PeerDown peer;
            peer.set_node_id(node);
            peer.set_reason("silent");
            context.send({pb::ACTOR_RAFT, id}, message_of(std::move(peer)));
        }
    }
}

void GroupHost::on_peer_view(const pb::PeerView& view, Context& context) {
    const bool is_unchanged = view.slow_sync_us() == peers_.view().slow_sync_us() &&
                              is_impaired(view.condition()) == is_impaired(peers_.view().condition());
    peers_.set(view);
    if (is_unchanged) return;
    for (const auto& [group, life] : running_) send_own_condition(group, context);
}

// The group's FileService needs nothing else of the view.
void GroupHost::send_own_condition(uint32_t group, Context& context) const {
    pb::PeerView view;
    view.set_slow_sync_us(peers_.view().slow_sync_us());
    *view.mutable_condition() = peers_.view().condition();
    context.send({pb::ACTOR_FILES, group}, message_of(std::move(view)));
}

// Which node leads what, from the groups' RaftNodes.
void GroupHost::on_role_changed(const Message& message, Context& context) {
    const uint32_t group = message->from_instance();
    if (group == 0) first_leader_ = message->role_changed().leader_id();
    if (group == 0 && !watch_.knows_assignments()) report_health_soon(kHealthSoonUs, context);
    if (group == 0 && !first_leader_.empty() && retry_ != 0 && step_ == Step::kConfirm) {  // Who was waited for.
        context.cancel_timer(std::exchange(retry_, 0));
        go_on(context);
    }
    const bool leads = message->role_changed().role() == pb::RoleChanged::LEADER;
    is_here_stale_ = true;
    if (leads && running_.contains(group)) {
        led_.insert(group);
    } else {
        led_.erase(group);
    }
    check_level(group);
}

void GroupHost::spread_leaders(Context& context) {
    if (context.now_us() - spread_at_us_ < kSpreadEveryUs) return;
    spread_at_us_ = context.now_us();
    pass_on_witness_leads(context);
    for (const GroupPulse::HandOver& move :
         pulse_.too_many(settings_->node_id(), led_, wanted_, kSpreadAtOnce, peers_)) {
        if (peers_.view().slow_sync_us() > 0 || peers_.rank_for_replicas(move.node) > PeerTable::Rank::kHealthy)
            continue;
        pb::TransferLeadership transfer;
        transfer.set_for_balance(true);
        transfer.set_node_id(move.node);
        context.send({pb::ACTOR_RAFT, move.group}, message_of(std::move(transfer)));
    }
}

void GroupHost::tell_what_is_here(Context& context) {
    pb::GroupsHere here;
    here.set_hosted(static_cast<uint32_t>(running_.size()));
    for (const uint32_t group : led_) here.add_led(group);
    const auto witnesses = std::ranges::count_if(shards_, [](const auto& shard) { return shard.second.is_witness; });
    here.set_witnesses(static_cast<uint32_t>(witnesses));
    here.set_shards(static_cast<uint32_t>(shards_.size()) - here.witnesses());
    *here.mutable_voters() = voters_;
    *here.mutable_replicas() = replicas_;
    if (std::string now = here.SerializeAsString(); now != told_) {
        told_ = std::move(now);
        context.send(pb::ACTOR_STATUS, message_of(std::move(here)));
    }
}

// --- Readiness and health --------------------------------------------------------------------------------------------

bool GroupHost::on_health_message(const Message& message, Context& context) {
    if (message->has_replica_state()) {
        on_replica_state(message, context);
    } else if (message->has_timer_fired() && message->timer_fired().tag() == kHealthTimer) {
        health_timer_ = 0;
        report_health(context);
    } else if (assignments_request_ != 0 && message->reply_to() == assignments_request_) {
        on_assignments(message, context);
    } else {
        return false;
    }
    return true;
}

void GroupHost::on_replica_state(const Message& message, Context& context) {
    const uint32_t group = message->from_instance();
    if (group == 0) {
        awaits_operator_ = message->replica_state().condition() == pb::REPLICA_LOST;
        return go_on(context);
    }
    if (!running_.contains(group)) return;
    const auto record = wanted_.find(group);
    const bool stands_by = record != wanted_.end() && record->second.standby().node() == settings_->node_id();
    watch_.on_state(group, message->replica_state(), context.now_us(), stands_by);
    report_health_soon(kHealthSoonUs, context);
}

void GroupHost::on_assignments(const Message& answer, Context& context) {
    assignments_request_ = 0;
    const pb::StatusCode code = answer->query_result().status().code();
    // A leader from before there were tables refuses the query as unknown.
    const bool is_final = code == pb::STATUS_OK || code == pb::STATUS_INVALID_ARGUMENT || code == pb::STATUS_EINVAL ||
                          code == pb::STATUS_EOPNOTSUPP;
    if (!answer->has_query_result() || !is_final) return report_health_soon(kHealthEveryUs, context);
    watch_.on_assignments(answer->query_result().groups());
    report_health(context);
}

void GroupHost::note_space(bool is_full, Context& context) {
    has_no_space_ = is_full;
    if (!is_full || !wanted_.contains(group_)) return;
    pb::ReplicaState state;
    state.set_condition(pb::REPLICA_STARTING);
    state.set_disk_full(true);
    watch_.on_state(group_, state, context.now_us());
    report_health_soon(kHealthSoonUs, context);
}

void GroupHost::report_health_soon(uint64_t delay_us, Context& context) {
    if (health_timer_ != 0 && health_due_us_ <= context.now_us() + delay_us) return;
    context.cancel_timer(health_timer_);
    health_timer_ = context.arm_timer(delay_us, kHealthTimer);
    health_due_us_ = context.now_us() + delay_us;
}

void GroupHost::report_health(Context& context) {
    if (!settings_) return;
    if (!watch_.knows_assignments() && assignments_request_ == 0 && !first_leader_.empty()) {
        pb::Query query;
        query.mutable_list_groups();
        const Address leader(first_leader_ == settings_->node_id() ? "" : first_leader_, pb::ACTOR_FILES);
        assignments_request_ = context.ask(leader, message_of(std::move(query)), kConfirmTimeoutUs);
    }
    replicas_ = watch_.report(wanted_, known_index_, context.now_us());
    tell_what_is_here(context);
    if (watch_.knows_assignments() && watch_.changes_with_time()) report_health_soon(kHealthEveryUs, context);
}

}  // namespace sandstore
