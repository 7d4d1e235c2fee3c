// Balancer: carries out the steps of vote_plan.h, which replace and spread the voters of the root group.
//
// A node must have room before it becomes a learner and again before it gets its vote, because one full replica makes
// the whole group refuse writes.
#include <algorithm>
#include <utility>

#include "actors/groups/balancer.h"
#include "actors/placement/vote_plan.h"
#include "runtime/message_of.h"
#include "runtime/tolerance.h"

namespace sandstore {

// Without a promise, nothing is polled while all voters are up.
void Balancer::review_votes_soon(uint64_t delay_us, Context& context) {
    if (!settings_ || !leads_ || votes_.request != 0 || !may_move_votes(members_)) return;
    const auto is_down = [this](const std::string& node) { return !up_.contains(node); };
    if (promised_failures(members_) == 0 && members_.recruits().empty() &&
        std::ranges::none_of(members_.voters(), is_down) && std::ranges::none_of(members_.rejoining(), is_down)) {
        return;
    }
    const uint64_t due_us = std::max(context.now_us() + delay_us, leads_since_us_ + kClusterSettlesUs);
    if (votes_.timer != 0 && votes_.due_us <= due_us) return;
    context.cancel_timer(votes_.timer);
    votes_.timer = context.arm_timer(due_us - context.now_us(), kVotesTimer);
    votes_.due_us = due_us;
}

void Balancer::review_votes(Context& context) {
    votes_.timer = 0;
    if (!leads_ || votes_.request != 0) return;
    std::optional<VoteStep> step = plan_vote_step(members_, known_nodes(context), settings_->node_id());
    if (!step) return review_votes_soon(kRestUs, context);
    votes_.change = std::move(step->change);
    votes_.change.set_if_configuration_index(members_index_);
    votes_.why = std::move(step->why);
    votes_.unchecked.clear();
    for (const pb::ChangeMembership::Change& change : votes_.change.changes()) {
        if (change.kind() == pb::ChangeMembership::Change::RECRUIT ||
            change.kind() == pb::ChangeMembership::Change::PROMOTE) {
            votes_.unchecked.push_back(change.node_id());
        }
    }
    continue_vote_step(context);
}

void Balancer::continue_vote_step(Context& context) {
    if (votes_.unchecked.empty()) {
        votes_.request = context.ask(pb::ACTOR_RAFT, message_of(pb::ChangeMembership(votes_.change)), kAskTimeoutUs);
    } else {
        votes_.request = ask_for_status(votes_.unchecked.back(), context);
    }
}

void Balancer::on_vote_answer(const Message& message, Context& context) {
    votes_.request = 0;
    if (!message->cluster_status().nodes().empty()) {
        if (!has_room(message->cluster_status().nodes(0), 0, context)) return review_votes_soon(kSoonUs, context);
        votes_.unchecked.pop_back();
        return continue_vote_step(context);
    }
    if (message->has_membership_changed() && message->membership_changed().status().code() == pb::STATUS_OK) {
        context.info("Moving votes of the root group", {{"why", votes_.why}});
        return review_votes_soon(kSoonUs, context);
    }
    const pb::Status& status =
        message->has_request_failed() ? message->request_failed().status() : message->membership_changed().status();
    context.debug("Vote move postponed", {{"why", votes_.why}, {"reason", status.message()}});
    review_votes_soon(kRetryUs, context);
}

}  // namespace sandstore
