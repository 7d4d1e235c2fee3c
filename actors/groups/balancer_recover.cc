// Balancer: a group lost its majority for good, and an operator wants it to go on. All its replicas are asked what they
// have; the FileService that wants to know who has the most has it written down then.
#include <utility>

#include "actors/groups/balancer.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {

void Balancer::on_mutation(const Message& message, Context& context) {
    const pb::RecoverGroup& wanted = message->mutation().recover_group();
    const auto group = groups_.find(wanted.id());
    if (!leads_) return refuse(reply_to(message), pb::STATUS_NOT_LEADER, "this node is not the leader", context);
    if (recovery_ && recovery_->group.id() == wanted.id()) {  // The same question, sent again.
        recovery_->asker = reply_to(message);
        return;
    }
    if (recovery_) return refuse(reply_to(message), pb::STATUS_EBUSY, "another group is being recovered", context);
    if (group == groups_.end()) {
        return refuse(reply_to(message), pb::STATUS_ENOENT, "the group does not exist", context);
    }
    if (group->second.epoch() != wanted.epoch()) {
        return refuse(reply_to(message), pb::STATUS_ESTALE, "the group was modified concurrently; try again", context);
    }
    recovery_.emplace();
    recovery_->asker = reply_to(message);
    recovery_->group = group->second;
    for (const pb::GroupReplica& replica : group->second.replicas()) {
        const Address raft = raft_of(replica.node(), wanted.id());
        recovery_->asked[context.ask(raft, message_of(pb::RaftStatusRequest()), kAskTimeoutUs)] = replica.node();
    }
}

void Balancer::on_recovery_answer(const Message& message, Context& context) {
    const std::string node = recovery_->asked.extract(message->reply_to()).mapped();
    // One that says nothing of itself has yet to read its log.
    const bool has_started = message->has_raft_status() && message->raft_status().feature_level() != 0;
    if (has_started) recovery_->answers[node] = message->raft_status();
    if (!recovery_->asked.empty()) return;
    const Recovery recovery = std::move(*recovery_);
    recovery_.reset();
    for (const pb::GroupReplica& replica : recovery.group.replicas()) {
        const bool may_have_more = replica.phase() != pb::GroupReplica::COMES && up_.contains(replica.node()) &&
                                   !recovery.answers.contains(replica.node());
        if (!may_have_more) continue;
        const std::string sentence =
            str_cat(replica.node(), " is up but has not started the group yet; try again shortly");
        return refuse(recovery.asker, pb::STATUS_EBUSY, sentence, context);
    }
    pb::Status why;
    const std::string survivor = choose_survivor(recovery.group, recovery.answers, &why);
    if (survivor.empty()) return refuse(recovery.asker, why.code(), why.message(), context);
    pb::MutationResult chosen;
    chosen.add_groups()->add_replicas()->set_node(survivor);
    context.reply(recovery.asker, message_of(std::move(chosen)));
}

void Balancer::refuse(const ReplyTo& asker, pb::StatusCode code, std::string_view why, Context& context) {
    pb::MutationResult refusal;
    *refusal.mutable_status() = make_status(code, why);
    context.reply(asker, message_of(std::move(refusal)));
}

}  // namespace sandstore
