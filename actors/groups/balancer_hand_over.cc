// Balancer: a data replica of a shard is removed only after another one has confirmed that it has all documents.
// Raft cannot tell, because the documents that have left the log are in segment files only.
#include <algorithm>
#include <utility>

#include "actors/groups/balancer.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {

namespace {
// Short, because the Balancer does nothing else while it waits.
constexpr uint64_t kHandOverTimeoutUs = 1'000'000;
}  // namespace

void Balancer::change_voters(const pb::Group& group, pb::ChangeMembership change, Context& context) {
    const auto removes_data = [&group](const pb::ChangeMembership::Change& one) {
        const auto replica = std::ranges::find(group.replicas(), one.node_id(), &pb::GroupReplica::node);
        return one.kind() == pb::ChangeMembership::Change::REMOVE &&
               (replica == group.replicas().end() || !replica->witness());
    };
    if (!group.has_shard() || std::ranges::none_of(change.changes(), removes_data)) {
        return ask(Step::kMembership, raft_of(asked_last_, group.id()), message_of(std::move(change)), context);
    }
    const auto data_nodes = [&group](pb::GroupReplica::Phase phase) {
        std::vector<std::string> nodes;
        for (const pb::GroupReplica& replica : group.replicas()) {
            if (!replica.witness() && replica.phase() == phase) nodes.push_back(replica.node());
        }
        return nodes;
    };
    hand_over_ = {std::move(change), group.epoch(), data_nodes(pb::GroupReplica::COMES), true};
    if (hand_over_.nodes.empty()) {
        hand_over_.nodes = data_nodes(pb::GroupReplica::STAYS);
        hand_over_.needs_all = false;
        std::erase_if(hand_over_.nodes, [this](const std::string& node) { return !up_.contains(node); });
    }
    if (hand_over_.nodes.empty()) return put_off("no data replica that stays is up", context);
    ask_to_take_over(context);
}

void Balancer::ask_to_take_over(Context& context) {
    const std::string& node = hand_over_.nodes.back();
    Message call;
    call->mutable_shard_call()->set_group(group_);
    call->mutable_shard_call()->set_kind(pb::ShardCall::HAND_OVER);
    call->mutable_shard_call()->set_epoch(hand_over_.epoch);
    step_ = Step::kHandOver;
    const Address shards(node == settings_->node_id() ? "" : node, pb::ACTOR_SHARDS);
    request_ = context.ask(shards, std::move(call), kHandOverTimeoutUs);
}

void Balancer::on_hand_over_answer(const Message& message, Context& context) {
    const bool has_replied = message->has_shard_reply();
    const pb::Status& status = has_replied ? message->shard_reply().status() : message->request_failed().status();
    const bool is_confirmed = has_replied && status.code() == pb::STATUS_OK;
    const std::string node = std::move(hand_over_.nodes.back());
    hand_over_.nodes.pop_back();
    if (is_confirmed == hand_over_.needs_all && !hand_over_.nodes.empty()) return ask_to_take_over(context);
    if (!is_confirmed) {
        put_off(str_cat(node, " cannot take over yet: ", status.message()), context);
        // Replicas that copy segments for hours must leave time for every other move.
        if (status.code() == pb::STATUS_DEADLINE_EXCEEDED) put_off_us_[group_] += moving_.size() * kHandOverTimeoutUs;
        return;
    }
    const auto group = groups_.find(group_);
    if (group == groups_.end() || group->second.epoch() != hand_over_.epoch) return go_on_soon(0, context);
    ask(Step::kMembership, raft_of(asked_last_, group_), message_of(std::move(hand_over_.change)), context);
}

}  // namespace sandstore
