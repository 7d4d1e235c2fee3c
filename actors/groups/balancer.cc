#include "actors/groups/balancer.h"

#include <algorithm>
#include <utility>

#include "actors/frontend/admission.h"
#include "actors/groups/groups_report.h"
#include "actors/keyspace/keyspace_table.h"
#include "actors/objects/feed_table.h"
#include "actors/objects/object_keys.h"
#include "actors/root/group_table.h"
#include "actors/table/search_tables.h"
#include "messages/fs.pb.h"
#include "runtime/check.h"
#include "runtime/members.h"
#include "runtime/message_of.h"
#include "runtime/node_profile.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {

using Change = pb::ChangeMembership::Change;

// A node that is given a group again before it has heard that it lost it goes on with the replica that it had.
constexpr uint64_t kShedUs = 5'000'000;

void Balancer::receive(Message message, Context& context) {
    const bool is_answer = message->reply_to() != 0 && message->reply_to() == request_;
    if (is_answer) request_ = 0;
    if (const auto delay_us = votes_.on_answer(message, &room_, context)) return review_votes_soon(*delay_us, context);
    if (recovery_ && recovery_->asked.contains(message->reply_to())) return on_recovery_answer(message, context);
    if (fences_.on_answer(message, context)) return;
    if (storage_queries_.contains(message->reply_to())) return on_storage_answer(message, context);
    if (is_answer && step_ == Step::kHandOver) return on_hand_over_answer(message, context);
    switch (message->body_case()) {
        case pb::Envelope::kStartBalancer:
            return on_start(message->start_balancer(), context);
        case pb::Envelope::kGroupsChanged:
            if (!message->from_node().empty()) return context.unexpected(message);
            return on_groups_changed(message->groups_changed(), context);
        case pb::Envelope::kRoleChanged:
            return on_role_changed(message->role_changed(), context);
        case pb::Envelope::kConfigurationChanged:
            members_ = message->configuration_changed().configuration();
            members_index_ = message->configuration_changed().index();
            if (RangePolicy policy = range_policy(members_); policy != policy_) {
                policy_ = std::move(policy);
                plan_rests_until_us_ = 0;
            }
            labels_.set_configuration(members_);
            fences_.set_members(members_of(members_), context);
            review_votes_soon(kSoonUs, context);
            tell_hosts(context);
            return go_on_soon(kSoonUs, context);
        case pb::Envelope::kClusterView:
            return labels_.set_view(message->cluster_view());
        case pb::Envelope::kChunkStats:
            if (!message->from_node().empty()) return context.unexpected(message);
            return labels_.set_reported(message->chunk_stats());
        case pb::Envelope::kLeaderNotes:
            fences_.set_dropped(message->leader_notes(), context);
            return down_.set_recorded(message->leader_notes().down(), context.now_us());
        case pb::Envelope::kSplitWanted:
            return on_split_wanted(message->split_wanted(), context);
        case pb::Envelope::kMutation:
            if (!message->mutation().has_make_table()) return on_mutation(message, context);
            return on_make_table({reply_to(message), message->mutation().make_table()}, context);
        case pb::Envelope::kGroupFigures:
            return on_group_figures(message->group_figures(), context);
        case pb::Envelope::kTableUsage:
            return on_table_usage(message, context);
        case pb::Envelope::kGroupsCensus:
            return on_census(message, context);
        case pb::Envelope::kReplicaState:
            if (!message->from_node().empty()) return context.unexpected(message);
            return standby_progress_.note(message->from_instance(), message->replica_state());
        case pb::Envelope::kShardCopyState:
            if (!message->from_node().empty()) return context.unexpected(message);
            return standby_progress_.note(message->shard_copy_state());
        case pb::Envelope::kRowsMoved:
            return on_rows_moved(message->rows_moved(), context);
        case pb::Envelope::kPeerUp:
            return on_peer(message->peer_up().node_id(), true, context);
        case pb::Envelope::kPeerDown:
            return on_peer(message->peer_down().node_id(), false, context);
        case pb::Envelope::kTimerFired:
            if (message->timer_fired().tag() == TableFences::kTimerTag)
                return fences_.on_timer(known_nodes(context), context);
            if (message->timer_fired().tag() == VoteKeeper::kTimerTag) {
                if (!leads_) return;
                const uint64_t delay_us =
                    votes_.review(members_, members_index_, known_nodes(context), settings_->node_id(), context);
                return review_votes_soon(delay_us, context);
            }
            timer_ = 0;
            return go_on(context);
        default:
            break;
    }
    if (!is_answer) return;  // To a question that another term asked.
    switch (message->body_case()) {
        case pb::Envelope::kRaftStatus:
            return on_raft_status(message->raft_status(), context);
        case pb::Envelope::kClusterStatus:
            return on_target_status(message->cluster_status(), context);
        case pb::Envelope::kMembershipChanged:
            return on_membership_changed(message->membership_changed(), context);
        case pb::Envelope::kProposeReply:
            return on_propose_reply(message->propose_reply(), context);
        case pb::Envelope::kMutationResult:
            return on_recorded(message->mutation_result().status(), context);
        case pb::Envelope::kRequestFailed: {
            const auto group = groups_.find(group_);
            if (step_ == Step::kLeader && group != groups_.end()) return ask_for_leader(group->second, "", context);
            return put_off(message->request_failed().status().message(), context);
        }
        default:
            return context.unexpected(message);
    }
}

// --- What this node knows --------------------------------------------------------------------------------------------

void Balancer::on_start(const pb::StartBalancer& start, Context& context) {
    settings_ = start;  // Also after a reload of the delay.
    up_.insert(start.node_id());
    down_.note_working(start.node_id(), context);
    if (leads_) fences_.set_leader(start.node_id(), context);
    go_on_soon(kSoonUs, context);
}

void Balancer::on_role_changed(const pb::RoleChanged& role, Context& context) {
    const bool leads = role.role() == pb::RoleChanged::LEADER;
    if (leads == leads_) return;
    leads_ = leads;
    leads_since_us_ = context.now_us();
    fences_.set_leader(leads && settings_ ? settings_->node_id() : "", context);
    tell_hosts(context);
    request_ = 0;
    step_ = Step::kIdle;
    put_off_us_.clear();
    leaderless_.clear();
    splits_.clear();
    merges_.forget();
    moved_.clear();
    chosen_.clear();
    down_.forget_observations();
    votes_.stop(context);
    review_votes_soon(kSoonUs, context);
    go_on_soon(kSoonUs, context);
}

void Balancer::on_peer(const std::string& node, bool up, Context& context) {
    storages_.erase(node);  // It may have a new disk.
    if (up) {
        up_.insert(node);
        down_.note_working(node, context);
        tell_hosts(context);
    } else {
        up_.erase(node);
        down_.note_failing(node, context);
    }
    review_votes_soon(kSoonUs, context);
    go_on_soon(kSoonUs, context);
}

GroupNodes Balancer::known_nodes(Context& context) {
    GroupNodes nodes;
    for (const std::string& name : members_of(members_)) {
        GroupNode& node = nodes[name];
        node.is_member = true;
        node.is_up = up_.contains(name);
        node.set_profile(profile_of(members_, name));
        if (name == members_.standby()) node.is_master = node.is_data = false;
        node.is_full = room_.is_full(name, context.now_us());
        NodeLabels::Labels labels = labels_.of(name);
        node.zone = std::move(labels.zone);
        node.rack = std::move(labels.rack);
        if (node.is_up) continue;
        down_.note_failing(name, context);
        const RepairDelays delays{settings_->replace_delay_us(), settings_->host_replace_delay_us()};
        node.is_away = !maintenance_ && down_.judge(name, members_, delays, context.now_us()) != Outages::Loss::kNone;
    }
    for (const std::string& name : members_.leaving()) nodes[name].is_leaving = true;
    return nodes;
}

// Health is polled often and changes rarely, so the groups are walked only when an input differs.
void Balancer::on_census(const Message& message, Context& context) {
    const GroupNodes nodes = settings_ ? known_nodes(context) : GroupNodes();
    std::string inputs =
        str_cat(groups_index_, " ", members_.SerializeAsString(), message->groups_census().SerializeAsString());
    for (const auto& [id, node] : nodes) {
        str_append(&inputs, id, node.is_up ? "+" : "-", node.is_away ? "+" : "-", node.zone, "/", node.rack, " ");
    }
    if (inputs != judged_) {
        judged_ = std::move(inputs);
        report_ = judge_groups(groups_, nodes, message->groups_census(), policy_);
        report_.set_voters_exposure(
            voters_exposure({members_.voters().begin(), members_.voters().end()}, nodes, members_));
    }
    pb::GroupsReport report = report_;
    if (!members_.standby().empty()) {
        *report.mutable_not_on_standby() =
            StandbyPlan(members_, up_).incomplete_copies(groups_, standby_progress_, message->groups_census());
    }
    context.reply(reply_to(message), message_of(std::move(report)));
}

// --- One step after the other ----------------------------------------------------------------------------------------

void Balancer::go_on_soon(uint64_t delay_us, Context& context) {
    // A host that was down when the last group was removed still has to learn of that.
    const bool has_hosts_to_remind = groups_index_ != 0 && !members_.hosts().empty();
    if (!settings_ || !leads_ || (groups_.empty() && !has_hosts_to_remind)) return;
    const uint64_t due_us = context.now_us() + delay_us;
    if (timer_ != 0 && timer_due_us_ <= due_us) return;
    context.cancel_timer(timer_);
    timer_ = context.arm_timer(delay_us, 0);
    timer_due_us_ = due_us;
}

void Balancer::review_votes_soon(uint64_t delay_us, Context& context) {
    if (!settings_ || !leads_) return;
    const uint64_t due_us = std::max(context.now_us() + delay_us, leads_since_us_ + kClusterSettlesUs);
    votes_.schedule(members_, up_, due_us - context.now_us(), context);
}

void Balancer::go_on(Context& context) {
    if (context.now_us() - told_hosts_us_ >= kTellEveryUs) remind_hosts(context);
    if (groups_.empty()) return go_on_soon(kTellEveryUs, context);
    if (!leads_ || request_ != 0) return;
    step_ = Step::kIdle;
    splits_now_ = false;
    merge_.reset();
    if (end_merges(context)) return;
    size_t moving = 0;
    for (const uint32_t id : moving_) {
        const pb::Group& group = groups_.at(id);
        // A move that cannot proceed does not take the place of one that can.
        const bool has_successors = std::ranges::all_of(group.replicas(), [this](const pb::GroupReplica& replica) {
            return replica.phase() != pb::GroupReplica::COMES || up_.contains(replica.node());
        });
        if (has_successors && !leaderless_.contains(id)) ++moving;
        const auto until_us = put_off_us_.find(id);
        if (until_us != put_off_us_.end() && until_us->second > context.now_us()) continue;
        group_ = id;
        asked_.clear();
        return ask_for_leader(group, "", context);
    }
    while (!splits_.empty()) {
        const auto group = groups_.find(splits_.begin()->first);
        if (group == groups_.end() || moving_.contains(group->first)) {  // It is asked for again.
            splits_.erase(splits_.begin());
            continue;
        }
        splits_now_ = true;
        group_ = group->first;
        asked_.clear();
        return ask_for_leader(group->second, "", context);
    }
    if (begin_merge(context)) return;
    go_on_soon(moving_.empty() ? kRestUs : kRetryUs, context);
    // Who has just begun to lead has yet to hear from most of the others.
    if (moving >= kMovesAtOnce || context.now_us() - leads_since_us_ < kClusterSettlesUs) return;
    std::optional<GroupMove> move = context.now_us() < plan_after_us_ ? std::nullopt : plan_move(context);
    if (!move) return;
    begin_move(std::move(*move), context);
}

// The next one that may know. Empty: of those that host the group any that was not asked yet.
void Balancer::ask_for_leader(const pb::Group& group, const std::string& node, Context& context) {
    std::string next = asked_.contains(node) ? "" : node;
    for (const pb::GroupReplica& replica : group.replicas()) {
        const bool is_new = !asked_.contains(replica.node()) && up_.contains(replica.node());
        if (next.empty() && is_new) next = replica.node();
    }
    if (next.empty()) {
        if (moving_.contains(group.id())) leaderless_.insert(group.id());
        splits_.erase(group.id());  // It would be retried at once. The group's next leader asks again.
        return put_off("the group's leader is unknown", context);
    }
    asked_.insert(next);
    asked_last_ = next;
    ask(Step::kLeader, raft_of(next, group.id()), message_of(pb::RaftStatusRequest()), context);
}

void Balancer::on_raft_status(const pb::RaftStatus& status, Context& context) {
    const auto group = groups_.find(group_);
    if (group == groups_.end()) return go_on_soon(0, context);
    if (status.role() != pb::RoleChanged::LEADER) return ask_for_leader(group->second, status.leader_id(), context);
    leaderless_.erase(group_);
    if (splits_now_) return split(group->second, status, context);
    if (merge_) return merge(group->second, status, context);
    bring_to(group->second, status, context);
}

// --- Splits ----------------------------------------------------------------------------------------------------------

void Balancer::on_split_wanted(const pb::SplitWanted& wanted, Context& context) {
    if (!leads_ || !groups_.contains(wanted.group())) return;
    const pb::Group& group = groups_.at(wanted.group());
    if (group.name() == kBucketsTable || group.name() == kFeedTable || group.name() == keyspace::kTable ||
        is_search_table(group.name()))
        return;
    std::string at = wanted.at();
    if (is_object_table(group.name())) {  // The rows of one key stay together, however many they are.
        at.resize(home_of(at).size());
        if (at <= group.range().from()) at = behind_home(at);
        if (at == group.range().to()) return;
    }
    splits_[wanted.group()] = std::move(at);
    go_on_soon(0, context);
}

// The new group's first voters are those of the old one, as its log has them.
void Balancer::split(const pb::Group& group, const pb::RaftStatus& status, Context& context) {
    const pb::RaftConfiguration& now = status.configuration();
    const std::string at = splits_[group.id()];
    splits_.erase(group.id());
    std::set<std::string> replicas;
    for (const pb::GroupReplica& replica : group.replicas()) replicas.insert(replica.node());
    const auto is_standby = [&group](const std::string& node) { return node == group.standby().node(); };
    const bool is_settled = now.old_voters().empty() && std::ranges::all_of(now.learners(), is_standby) &&
                            replicas == std::set<std::string>(now.voters().begin(), now.voters().end());
    if (!is_settled) return put_off("its voters are about to change", context);
    if (!has_room_to_split(status.limits())) return put_off("a replica is short of memory or disk space", context);
    if (!standby_splits_.may_begin(group, status)) return put_off("its copy on the standby is behind", context);
    pb::Mutation mutation;
    pb::SplitGroup& split = *mutation.mutable_split_group();
    split.set_id(group.id());
    split.set_epoch(group.epoch());
    split.set_at(at);
    split.set_id_min(GroupTable::id_min(members_));
    split.set_feature_level(now.feature_level());
    for (const std::string& voter : now.voters()) {
        const auto storage = std::ranges::find(now.storages(), voter, &pb::RaftStorage::id);
        pb::RaftStorage* founder = split.add_founders();
        founder->set_id(voter);
        if (storage != now.storages().end()) founder->set_storage(storage->storage());
    }
    context.info("Splitting a table group", {{"group", group.id()}, {"table", group.name()}});
    propose(group.id(), std::move(mutation), context);
}

// --- Moves -----------------------------------------------------------------------------------------------------------

// One step from what the group's own log says to what the first group's does.
void Balancer::bring_to(const pb::Group& group, const pb::RaftStatus& status, Context& context) {
    const pb::RaftConfiguration& now = status.configuration();
    if (!now.old_voters().empty() || status.configuration_index() > status.commit_index()) {
        return put_off("another change to the group is in progress", context);
    }
    // It has begun on a majority when an entry of its own is committed, behind the snapshot that it was given. A
    // later snapshot can also end with a configuration, but then the leader has committed its whole log.
    const bool is_as_given = status.commit_index() == status.snapshot_index() &&
                             status.configuration_index() == status.snapshot_index() &&
                             status.last_index() != status.commit_index();
    if (group.begins() && is_as_given) return put_off("the group is starting", context);
    if (group.begins() && !standby_splits_.may_end(group, status, context.now_us()))
        return put_off("its copy on the standby is starting", context);
    const std::set<std::string> voters(now.voters().begin(), now.voters().end());
    const std::set<std::string> learners(now.learners().begin(), now.learners().end());
    std::set<std::string> wanted;
    for (const pb::GroupReplica& replica : group.replicas()) {
        if (replica.phase() != pb::GroupReplica::GOES) wanted.insert(replica.node());
    }
    pb::ChangeMembership learn;
    pb::ChangeMembership vote;
    const auto add = [](pb::ChangeMembership* request, Change::Kind kind, const std::string& node) {
        Change* change = request->add_changes();
        change->set_kind(kind);
        change->set_node_id(node);
    };
    for (const std::string& node : wanted) {
        if (voters.contains(node)) continue;
        add(learners.contains(node) ? &vote : &learn, learners.contains(node) ? Change::PROMOTE : Change::ADD_LEARNER,
            node);
    }
    const std::string standby = group.standby().phase() == pb::GroupReplica::STANDBY_GOES ? "" : group.standby().node();
    if (!standby.empty() && !learners.contains(standby) && !voters.contains(standby)) {
        add(&learn, Change::ADD_LEARNER, standby);
    }
    const bool all_there = learn.changes().empty();
    for (const auto* members : {&voters, &learners}) {
        for (const std::string& node : *members) {
            if (!wanted.contains(node) && !(node == standby && members == &learners)) add(&vote, Change::REMOVE, node);
        }
    }
    const bool is_as_wanted = all_there && vote.changes().empty();
    if (is_as_wanted || planted("replica-dropped-early")) {
        pb::ChangeGroup settled;
        settled.set_id(group.id());
        settled.set_epoch(group.epoch());
        for (const std::string& node : wanted) {
            pb::GroupReplica* replica = settled.add_replicas();
            replica->set_node(node);
            replica->set_witness(std::ranges::find(group.replicas(), node, &pb::GroupReplica::node)->witness());
        }
        if (is_standby_changing(group)) {
            settled.mutable_standby()->set_node(standby);
            settled.mutable_standby()->set_phase(pb::GroupReplica::STANDBY);
        }
        if (is_shedding(group, known_nodes(context))) put_off_us_[group.id()] = context.now_us() + kShedUs;
        return change(std::move(settled), context);
    }
    change_voters(group, all_there ? std::move(vote) : std::move(learn), context);
}

void Balancer::on_membership_changed(const pb::MembershipChanged& changed, Context& context) {
    if (changed.status().code() != pb::STATUS_OK) return put_off(changed.status().message(), context);
    go_on_soon(0, context);
}

void Balancer::change(pb::ChangeGroup change, Context& context) {
    const uint32_t group = change.id();
    pb::Mutation mutation;
    *mutation.mutable_change_group() = std::move(change);
    propose(group, std::move(mutation), context);
}

void Balancer::propose(uint32_t group, pb::Mutation mutation, Context& context) {
    group_ = group;
    pb::Command command;
    command.set_time_us(context.wall_us());
    command.set_clock_us(1);  // No wall clock moves the cluster's.
    *command.mutable_mutation() = std::move(mutation);
    pb::Propose proposal;
    proposal.set_on_full_disk(may_go_on_full_disk(command.mutation(), true));
    ask(Step::kRecord, pb::ACTOR_RAFT, message_of(proposal, Payload(command.SerializeAsString())), context);
}

// What it changed comes as GroupsChanged.
void Balancer::on_propose_reply(const pb::ProposeReply& reply, Context& context) {
    pb::MutationResult result;
    const bool is_known = reply.status().code() == pb::STATUS_OK && result.ParseFromString(reply.result());
    if (!is_known) return put_off(reply.status().message(), context);
    on_recorded(result.status(), context);
}

void Balancer::on_recorded(const pb::Status& status, Context& context) {
    if (status.code() != pb::STATUS_OK) return put_off(status.message(), context);
    if (!why_.empty()) context.info("Moving a table group replica", {{"group", group_}, {"why", why_}});
    why_.clear();
    go_on_soon(kSoonUs, context);
}

void Balancer::put_off(std::string_view why, Context& context) {
    why_.clear();
    context.debug("Group move postponed", {{"group", group_}, {"reason", why}});
    const size_t others = leaderless_.contains(group_) ? leaderless_.size() - 1 : 0;
    put_off_us_[group_] = context.now_us() + kRetryUs + others * kRetryPerLeaderlessUs;
    if (step_ == Step::kRecord || step_ == Step::kRoom) plan_after_us_ = context.now_us() + kRetryUs;
    go_on_soon(0, context);
}

Address Balancer::raft_of(const std::string& node, uint32_t group) const {
    return Address(node == settings_->node_id() ? "" : node, pb::ACTOR_RAFT, group);
}

void Balancer::ask(Step step, const Address& to, Message message, Context& context) {
    step_ = step;
    request_ = context.ask(to, std::move(message), kAskTimeoutUs);
}

}  // namespace sandstore
