#include "actors/groups/vote_keeper.h"

#include <algorithm>
#include <utility>

#include "actors/placement/vote_plan.h"
#include "messages/envelope.pb.h"
#include "runtime/message_of.h"
#include "runtime/tolerance.h"

namespace sandstore {
namespace {

constexpr uint64_t kNextVoteStepUs = 100'000;
constexpr uint64_t kVoteRetryUs = 500'000;
constexpr uint64_t kVoteReviewEveryUs = 2'000'000;
constexpr uint64_t kVoteChangeTimeoutUs = 3'000'000;

}  // namespace

void VoteKeeper::schedule(const pb::RaftConfiguration& members, const std::set<std::string>& up, uint64_t delay_us,
                          Context& context) {
    const auto is_up = [&up](const std::string& node) { return up.contains(node); };
    const bool is_idle = promised_failures(members) == 0 && members.recruits().empty() &&
                         std::ranges::all_of(members.voters(), is_up) &&
                         std::ranges::all_of(members.rejoining(), is_up);
    const uint64_t due_us = context.now_us() + delay_us;
    if (request_ != 0 || is_idle || !may_move_votes(members) || (timer_ != 0 && due_us_ <= due_us)) return;
    context.cancel_timer(timer_);
    timer_ = context.arm_timer(delay_us, kTimerTag);
    due_us_ = due_us;
}

void VoteKeeper::stop(Context& context) {
    context.cancel_timer(std::exchange(timer_, 0));
    request_ = 0;
}

uint64_t VoteKeeper::review(const pb::RaftConfiguration& members, uint64_t index, const GroupNodes& nodes,
                            const std::string& self, Context& context) {
    timer_ = 0;
    std::optional<VoteStep> step = request_ == 0 ? plan_vote_step(members, nodes, self) : std::nullopt;
    if (!step) return kVoteReviewEveryUs;
    self_ = self;
    change_ = std::move(step->change);
    change_.set_if_configuration_index(index);
    why_ = std::move(step->why);
    unchecked_.clear();
    for (const pb::ChangeMembership::Change& change : change_.changes()) {
        if (change.kind() == pb::ChangeMembership::Change::RECRUIT ||
            change.kind() == pb::ChangeMembership::Change::PROMOTE) {
            unchecked_.push_back(change.node_id());
        }
    }
    ask_next(context);
    return kVoteReviewEveryUs;
}

void VoteKeeper::ask_next(Context& context) {
    request_ = unchecked_.empty()
                   ? context.ask(pb::ACTOR_RAFT, message_of(pb::ChangeMembership(change_)), kVoteChangeTimeoutUs)
                   : NodeRoom::ask(unchecked_.back(), self_, context);
}

std::optional<uint64_t> VoteKeeper::on_answer(const Message& message, NodeRoom* room, Context& context) {
    if (request_ == 0 || message->reply_to() != request_) return std::nullopt;
    request_ = 0;
    if (!message->cluster_status().nodes().empty()) {
        if (!room->has_room(message->cluster_status().nodes(0), 0, 0, context)) return kNextVoteStepUs;
        unchecked_.pop_back();
        ask_next(context);
        return kVoteReviewEveryUs;
    }
    if (message->has_membership_changed() && message->membership_changed().status().code() == pb::STATUS_OK) {
        context.info("Moving votes of the root group", {{"why", why_}});
        return kNextVoteStepUs;
    }
    const pb::Status& status =
        message->has_request_failed() ? message->request_failed().status() : message->membership_changed().status();
    context.debug("Vote move postponed", {{"why", why_}, {"reason", status.message()}});
    return kVoteRetryUs;
}

}  // namespace sandstore
