// Balancer: a group lost its majority for good, and an operator wants it to go on. All its replicas are asked what they
// have; the FileService that wants to know who has the most has it written down then.
// The read-only steps of `cluster recover-tables` also pass through here: inspecting a group's replicas, and reaching
// the replicas that a node has set aside (group_host_set_aside.cc).
#include <algorithm>
#include <utility>

#include "actors/groups/balancer.h"
#include "runtime/message_of.h"
#include "runtime/standby.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

// Reads no rows. The result says which keys the group holds, also when its status is ESTALE.
Message held_range_query(const pb::Group& group) {
    pb::Query query;
    *query.mutable_digest_rows() = group.range();
    return message_of(std::move(query));
}

void add_holder(const std::string& node, const pb::RaftStatus& status, pb::RecoveryReport* report) {
    report->add_holders(node);
    const pb::RaftConfiguration& own = status.configuration();
    if (std::ranges::count(own.voters(), node) + std::ranges::count(own.old_voters(), node) > 0) return;
    report->add_learners(node);
    if (std::ranges::count(own.learners(), node) == 0) report->add_unfinished(node);
}

// The group has just been recovered from this replica, which has not begun the new life yet. Taking it for a replica
// without data would give the group up, and with it the only copy.
bool is_about_to_go_on(const pb::Group& group, const pb::RaftStatus& status) {
    return group.recovered_at() != 0 && group.replicas_size() == 1 && !status.configuration().voters().empty() &&
           status.configuration().founding() != founding_of_recovered(group);
}

pb::RecoveryReport report_on(const pb::Group& group, const std::map<std::string, pb::RaftStatus>& answers,
                             const std::set<std::string>& with_segments, const std::set<std::string>& up) {
    pb::RecoveryReport report;
    for (const pb::GroupReplica& replica : replicas_and_standby(group)) {
        const auto answer = answers.find(replica.node());
        if (replica.witness()) {  // It has no documents to recover, so it need not be waited for.
            if (answer != answers.end()) report.add_witnesses(replica.node());
        } else if (answer != answers.end()) {
            if (holds_data_of(group, answer->second)) add_holder(replica.node(), answer->second, &report);
            const bool is_survivor = replica.phase() == pb::GroupReplica::STAYS;
            if (is_survivor && is_about_to_go_on(group, answer->second)) report.add_starting(replica.node());
        } else if (!up.contains(replica.node())) {
            report.add_silent(replica.node());
        } else if (replica.phase() != pb::GroupReplica::COMES && replica.phase() != pb::GroupReplica::STANDBY_COMES) {
            report.add_starting(replica.node());
        }
    }
    pb::Status why;
    const std::string survivor = choose_survivor(group, answers, &why, with_segments);
    report.set_has_majority(why.code() == pb::STATUS_EEXIST);
    if (!report.holders().empty()) report.set_survivor(survivor);
    return report;
}

}  // namespace

void Balancer::on_mutation(const Message& message, Context& context) {
    const pb::RecoverGroup& wanted = message->mutation().recover_group();
    if (!leads_) return refuse(reply_to(message), pb::STATUS_NOT_LEADER, "this node is not the leader", context);
    if (recovery_ && recovery_->request.SerializeAsString() == wanted.SerializeAsString()) {  // Sent again.
        recovery_->asker = reply_to(message);
        return;
    }
    if (recovery_) return refuse(reply_to(message), pb::STATUS_EBUSY, "another group is being recovered", context);
    if (wanted.has_set_aside()) {
        const std::string& node = wanted.set_aside().node();
        if (!up_.contains(node)) return refuse(reply_to(message), pb::STATUS_EBUSY, "the node is not up", context);
        recovery_ = Recovery{reply_to(message), wanted, {}, {}, {}};
        const Address host(node == settings_->node_id() ? "" : node, pb::ACTOR_GROUPS);
        recovery_->asked[context.ask(host, message_of(pb::Mutation(message->mutation())), kAskTimeoutUs)] = node;
        return;
    }
    const auto group = groups_.find(wanted.id());
    if (group == groups_.end()) {
        return refuse(reply_to(message), pb::STATUS_ENOENT, "the group does not exist", context);
    }
    if (!wanted.inspect() && group->second.epoch() != wanted.epoch()) {
        return refuse(reply_to(message), pb::STATUS_ESTALE, "the group was modified concurrently; try again", context);
    }
    recovery_ = Recovery{reply_to(message), wanted, group->second, {}, {}};
    for (const pb::GroupReplica& replica : replicas_and_standby(group->second)) {
        if (wanted.inspect() && !up_.contains(replica.node())) continue;  // Every group is inspected, so do not wait.
        const Address raft = raft_of(replica.node(), wanted.id());
        recovery_->asked[context.ask(raft, message_of(pb::RaftStatusRequest()), kAskTimeoutUs)] = replica.node();
        if (!group->second.has_shard() || replica.witness()) continue;
        pb::ShardCall files;
        files.set_group(wanted.id());
        files.set_kind(pb::ShardCall::LIST_FILES);
        const Address shards(raft.node, pb::ACTOR_SHARDS);
        recovery_->asked[context.ask(shards, message_of(std::move(files)), kAskTimeoutUs)] = replica.node();
    }
    if (recovery_->asked.empty()) end_recovery(nullptr, context);
}

void Balancer::on_recovery_answer(const Message& message, Context& context) {
    const std::string node = recovery_->asked.extract(message->reply_to()).mapped();
    if (recovery_->request.has_set_aside()) {
        const ReplyTo asker = std::exchange(recovery_, std::nullopt)->asker;
        if (!message->has_mutation_result()) return refuse(asker, pb::STATUS_EBUSY, "the node did not answer", context);
        return context.reply(asker, message_of(pb::MutationResult(message->mutation_result())));
    }
    if (message->shard_reply().batches() > 0) recovery_->with_segments.insert(node);
    // One that says nothing of itself has yet to read its log.
    const bool has_started = message->has_raft_status() && message->raft_status().feature_level() != 0;
    if (has_started) recovery_->answers[node] = message->raft_status();
    const pb::Group& group = recovery_->group;
    if (recovery_->request.inspect() && has_started && message->raft_status().role() == pb::RoleChanged::LEADER &&
        holds_data_of(group, message->raft_status())) {
        const Address files(node == settings_->node_id() ? "" : node, pb::ACTOR_FILES, group.id());
        recovery_->asked[context.ask(files, held_range_query(group), kAskTimeoutUs)] = node;
    }
    // A linearizable read proves that the group has a majority.
    const pb::QueryResult& read = message->query_result();
    if (read.digest().has_held()) return end_recovery(&read.digest().held(), context);
    if (message->has_query_result() && read.status().code() == pb::STATUS_OK) {  // From an earlier release.
        pb::HeldRange held;
        *held.mutable_range() = group.range();
        return end_recovery(&held, context);
    }
    if (recovery_->asked.empty()) end_recovery(nullptr, context);
}

void Balancer::end_recovery(const pb::HeldRange* held, Context& context) {
    const Recovery recovery = *std::exchange(recovery_, std::nullopt);
    pb::RecoveryReport report = report_on(recovery.group, recovery.answers, recovery.with_segments, up_);
    pb::MutationResult result;
    if (recovery.request.inspect()) {
        if (held != nullptr) {  // The other replicas were not waited for.
            report.clear_starting();
            report.clear_survivor();
            report.set_has_majority(true);
            *report.mutable_held() = *held;
        }
        *result.mutable_recovery() = std::move(report);
        return context.reply(recovery.asker, message_of(std::move(result)));
    }
    if (!report.starting().empty()) {  // It may have more than all others.
        const std::string sentence =
            str_cat(report.starting(0), " is up but has not started the group yet; try again shortly");
        return refuse(recovery.asker, pb::STATUS_EBUSY, sentence, context);
    }
    pb::Status why;
    const std::string survivor = choose_survivor(recovery.group, recovery.answers, &why, recovery.with_segments);
    if (survivor.empty()) return refuse(recovery.asker, why.code(), why.message(), context);
    result.add_groups()->add_replicas()->set_node(survivor);
    context.reply(recovery.asker, message_of(std::move(result)));
}

void Balancer::refuse(const ReplyTo& asker, pb::StatusCode code, std::string_view why, Context& context) {
    pb::MutationResult refusal;
    *refusal.mutable_status() = make_status(code, why);
    context.reply(asker, message_of(std::move(refusal)));
}

}  // namespace sandstore
