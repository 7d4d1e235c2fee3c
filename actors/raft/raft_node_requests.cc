// RaftNode: reads, and what operators ask.
#include "actors/raft/raft_node.h"
#include "runtime/features/membership.h"
#include "runtime/message_of.h"
#include "runtime/replica_condition.h"

namespace sandstore {

namespace {
constexpr uint64_t kForwardedReadTimeoutUs = 5'000'000;  // When the asker gave no deadline.
}

void RaftNode::fill_status(pb::StatusCode code, std::string_view why, pb::Status* status) const {
    *status = make_status(code, why);
    const bool knows_leader = core_ != nullptr && core_->transferring_to().empty();
    if (code == pb::STATUS_NOT_LEADER && knows_leader) status->set_leader_id(leader_id());
}

// --- Reads

void RaftNode::on_read_index(const Message& message, Context& context) {
    const auto refuse = [&](pb::StatusCode code, std::string_view why) {
        pb::ReadIndexReply reply;
        fill_status(code, why, reply.mutable_status());
        context.reply(reply_to(message), message_of(std::move(reply)));
    };
    if (core_ == nullptr) return refuse(pb::STATUS_UNAVAILABLE, "this node is starting");
    if (reads_.size() + forwarded_reads_.size() >= kReadsMax) {
        return refuse(pb::STATUS_RESOURCE_EXHAUSTED, "too many reads are waiting for leadership confirmation");
    }
    const uint64_t token = next_read_token_++;
    if (core_->read_index(input(context), token)) {
        reads_[token] = reply_to(message);
        return carry_out(context);
    }
    if (message->read_index().leader_only() || leader_id().empty()) {
        return refuse(pb::STATUS_NOT_LEADER, "not the leader");
    }
    forward_read(message, context);
}

// A follower reads at the leader's index, once it has applied that much itself.
void RaftNode::forward_read(const Message& message, Context& context) {
    pb::ReadIndex question;
    question.set_leader_only(true);
    const ReplyTo asker = reply_to(message);
    const bool has_time = asker.deadline_us > context.now_us();
    const uint64_t timeout_us = has_time ? asker.deadline_us - context.now_us() : kForwardedReadTimeoutUs;
    const Address leader = peer_address(leader_id(), context);
    forwarded_reads_[context.ask(leader, message_of(std::move(question)), timeout_us)] = asker;
}

bool RaftNode::on_forwarded_read_answer(const Message& message, Context& context) {
    auto asker = forwarded_reads_.extract(message->reply_to());
    if (asker.empty()) return false;
    pb::ReadIndexReply reply;
    if (message->has_read_index_reply()) {
        reply = message->read_index_reply();
    } else {
        *reply.mutable_status() = message->request_failed().status();
    }
    context.reply(asker.mapped(), message_of(std::move(reply)));
    return true;
}

// --- Operators

namespace {

pb::StatusCode code_of(RaftCore::RequestOutcome outcome) {
    switch (outcome) {
        case RaftCore::RequestOutcome::kAccepted:
            return pb::STATUS_OK;
        case RaftCore::RequestOutcome::kNotLeader:
            return pb::STATUS_NOT_LEADER;
        case RaftCore::RequestOutcome::kNotNow:
            return pb::STATUS_EBUSY;
        case RaftCore::RequestOutcome::kImpossible:
            return pb::STATUS_INVALID_ARGUMENT;
    }
    return pb::STATUS_INTERNAL;
}

}  // namespace

void RaftNode::on_change_membership(const Message& message, Context& context) {
    if (!hold_first_profile(message, context))
        change_membership(message->change_membership(), {reply_to(message)}, context);
}

void RaftNode::change_membership(const pb::ChangeMembership& request, std::vector<ReplyTo> askers, Context& context) {
    std::string problem = "not the leader";
    RaftCore::RequestOutcome outcome = RaftCore::RequestOutcome::kNotLeader;
    if (core_ != nullptr) outcome = core_->change_membership(input(context), request, &problem);
    if (outcome != RaftCore::RequestOutcome::kAccepted) {
        pb::MembershipChanged reply;
        fill_status(code_of(outcome), problem.empty() ? "not the leader" : problem, reply.mutable_status());
        if (core_ != nullptr) *reply.mutable_configuration() = core_->configuration().message();
        for (const ReplyTo& asker : askers) context.reply(asker, message_of(reply));
        return;
    }
    change_ = PendingChange{std::move(askers), core_->configuration_index(), core_->term()};
    context.info("Changing membership",
                 {{"index", core_->configuration_index()}, {"change", request.ShortDebugString()}});
    carry_out(context);
}

void RaftNode::on_transfer_leadership(const Message& message, Context& context) {
    std::string problem;
    RaftCore::RequestOutcome outcome = RaftCore::RequestOutcome::kNotLeader;
    if (core_ != nullptr && core_->is_leader() && message->transfer_leadership().for_balance() &&
        !core_->is_election_quick(context.now_us())) {
        outcome = RaftCore::RequestOutcome::kNotNow;
        problem = "an election would be slow, because most disks are";
    } else if (core_ != nullptr) {
        outcome = core_->transfer_leadership(input(context), message->transfer_leadership().node_id(), &problem);
    }
    if (outcome != RaftCore::RequestOutcome::kAccepted) {
        pb::StatusReply reply;
        fill_status(code_of(outcome), problem.empty() ? "not the leader" : problem, reply.mutable_status());
        return context.reply(reply_to(message), message_of(std::move(reply)));
    }
    transfer_askers_.push_back(reply_to(message));
    carry_out(context);
}

// After each event: what operators wait for may be decided.
void RaftNode::settle_requests(Context& context) {
    if (change_) {
        const bool leads_on = core_->is_leader() && core_->term() == change_->term;
        const bool done = core_->is_change_done() && core_->commit_index() >= change_->index;
        if (done || !leads_on) {
            pb::MembershipChanged reply;
            if (!done) {
                fill_status(pb::STATUS_UNAVAILABLE,
                            "the leader changed before the outcome was known: check `sandstore cluster members` before "
                            "retrying",
                            reply.mutable_status());
            }
            reply.set_index(core_->configuration_index());
            *reply.mutable_configuration() = core_->configuration().message();
            for (const ReplyTo& asker : change_->askers) context.reply(asker, message_of(reply));
            change_.reset();
        }
    }
    if (transfer_askers_.empty()) return;
    const bool failed = core_->is_leader() && core_->transferring_to().empty();
    const bool done = !core_->is_leader() && !core_->leader_id().empty();
    if (!failed && !done) return;
    for (const ReplyTo& asker : transfer_askers_) {
        pb::StatusReply reply;
        if (failed) {
            fill_status(pb::STATUS_DEADLINE_EXCEEDED,
                        "the target node did not take over in time; the leader is unchanged", reply.mutable_status());
        }
        context.reply(asker, message_of(std::move(reply)));
    }
    transfer_askers_.clear();
}

// --- Status

namespace {

pb::RaftPeerStatus::State state_of(const Progress& progress) {
    switch (progress.state()) {
        case Progress::State::kProbe:
            return pb::RaftPeerStatus::PROBE;
        case Progress::State::kReplicate:
            return pb::RaftPeerStatus::REPLICATE;
        case Progress::State::kSnapshot:
            return pb::RaftPeerStatus::SNAPSHOT;
    }
    return pb::RaftPeerStatus::PROBE;
}

}  // namespace

// No write waits for a standby, or is refused for its lack of memory or space. A table group's log does not name the
// standby, but any other learner of a single voter is about to get its vote.
bool RaftNode::is_standby(const std::string& peer) const {
    const Configuration& members = core_->configuration();
    if (!core_->options().may_sleep) return peer == members.message().standby();
    return members.voters().size() == 1 && !members.is_voter(peer) &&
           members.feature_level() >= feature::kStandbyCopies;
}

// The only voter of a table group is on the node that leads the root group, so the Balancer is notified of a write
// before the client is.
void RaftNode::announce_standby_progress(Context& context) {
    if (context.self().instance == 0) return;
    std::optional<bool> has_all;
    for (const auto& [peer, progress] : core_->peers()) {
        if (!core_->is_leader() || !is_standby(peer) || progress.leaving_at() != 0) continue;
        const uint64_t needed = std::max(core_->commit_index(), core_->configuration_index());
        has_all = has_all.value_or(true) && progress.match() >= needed && progress.owed_index() == 0;
    }
    if (std::exchange(standby_has_all_, has_all) == has_all) return;
    pb::ReplicaState state;
    state.set_standby_has_all(has_all.value_or(false));
    context.send(pb::ACTOR_BALANCER, message_of(state));
}

// The root group's status is polled instead. The GroupHost needs its condition only with --rejoin=ask.
void RaftNode::announce_condition(Context& context) {
    if (context.self().instance == 0 && !core_->options().ask_to_rejoin) return;
    const std::string& self = core_->options().node_id;
    const Configuration& members = core_->configuration();
    const pb::Standing& standing = core_->standing();
    const uint64_t committed = core_->follows() ? standing.commit_index() : 0;
    const bool has_leader = core_->is_leader() || core_->follows();
    const uint64_t behind = committed - std::min(committed, std::max(standing.match_index(), core_->commit_index()));
    const pb::ReplicaCondition condition = condition_of({
        .votes = members.is_voter(self) && !core_->is_removed(),
        .lost_promises = core_->has_forgotten() || members.is_rejoining(self) || core_->owed_index() != 0,
        .is_damaged = !damage_.empty(),
        .has_leader = has_leader,
        // A log without space does not catch up in a moment, however little it lacks.
        .entries_behind = disk_exhausted_ && behind > 0 ? UINT64_MAX : behind,
    });
    const bool learns = condition == pb::REPLICA_NO_VOTE && members.is_member(self) && has_leader;
    const std::tuple now(condition, core_->is_disk_full(), has_leader, learns);
    if (std::exchange(announced_condition_, now) == now) return;
    pb::ReplicaState state;
    state.set_condition(condition);
    state.set_disk_full(core_->is_disk_full());
    state.set_has_leader(has_leader);
    state.set_learns(learns);
    context.send(pb::ACTOR_GROUPS, message_of(state));
}

void RaftNode::on_status_request(const Message& message, Context& context) {
    pb::RaftStatus status;
    if (core_ == nullptr) return context.reply(reply_to(message), message_of(std::move(status)));
    const pb::RoleChanged role = role_now();
    const pb::ConfigurationChanged members = configuration_now();
    status.set_role(role.role());
    status.set_term(role.term());
    status.set_leader_id(role.leader_id());
    status.set_first_index(core_->first_index());
    status.set_last_index(core_->last_index());
    status.set_last_term(core_->terms().last_term());
    status.set_commit_index(core_->commit_index());
    status.set_applied_index(applier_.applied_index());
    *status.mutable_voters() = members.configuration().voters();
    *status.mutable_configuration() = members.configuration();
    status.set_configuration_index(members.index());
    status.set_snapshot_index(snapshot_index());
    status.set_removed(is_removed());
    status.set_disk_full(core_->is_disk_full());
    if (core_->is_leader() && resources_.is_enabled()) *status.mutable_limits() = resources_.limits().message();
    status.set_disk_slow(core_->is_disk_slow(context.now_us()));
    status.set_transferring_to(core_->transferring_to());
    status.set_election_priority(core_->options().election_priority);
    if (!goes_by_facts()) {  // A host does not use its former replica, and no leader will repair that.
        status.set_owed_index(core_->owed_index());
        status.set_state_damage(damage_);
        status.set_forgot(core_->has_forgotten());
    }
    status.set_ask_to_rejoin(core_->options().ask_to_rejoin);
    status.set_feature_level(core_->options().feature_level);
    // A former voter never learns what its own log has committed, but the leader's list is committed.
    const bool is_told_of_level = goes_by_facts() && members.configuration().feature_level() >= core_->awaited_level();
    status.set_awaited_level(is_told_of_level ? 0 : core_->awaited_level());
    if (core_->follows()) {
        if (core_->standing().ByteSizeLong() > 0) *status.mutable_standing() = core_->standing();
        status.set_leader_silent_us(core_->leader_silent_us(context.now_us()));
    } else if (goes_by_facts()) {
        status.set_leader_silent_us(context.now_us() - facts_heard_us_);
    }
    for (const auto& [peer, progress] : core_->peers()) {
        pb::RaftPeerStatus* line = status.add_peers();
        line->set_node_id(peer);
        line->set_match_index(progress.match());
        line->set_next_index(progress.next());
        line->set_reachable(core_->is_reachable(peer));
        line->set_state(state_of(progress));
        line->set_learner(core_->configuration().is_learner(peer));
        line->set_owed_index(progress.owed_index());
        line->set_forgot(core_->has_forgotten(peer));
        line->set_feature_level(progress.health.feature_level);
        if (auto transfer = transfers_.find(peer); transfer != transfers_.end()) {
            line->set_snapshot_sent_bytes(transfer->second.acknowledged_bytes());
            line->set_snapshot_bytes(transfer->second.meta().file_bytes());
        }
    }
    context.reply(reply_to(message), message_of(std::move(status)));
}

}  // namespace sandstore
