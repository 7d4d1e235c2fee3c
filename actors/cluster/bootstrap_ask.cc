// Bootstrap: a new node asks the members which cluster it joins.
#include <utility>

#include "actors/cluster/bootstrap.h"
#include "actors/cluster/member_probe.h"
#include "actors/cluster/member_record.h"
#include "messages/envelope.pb.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr uint64_t kClusterTimeoutUs = 1'000'000;
constexpr uint64_t kAskAgainUs = 500'000;
// While a large cluster starts, each node would connect to all others only to hear that they are waiting too. So after
// this many such responses, a round asks only one more member, in turn. That finds a leader that the first are cut off
// from.
constexpr uint32_t kLeaderlessAnswersMax = 3;

}  // namespace

// An id made of our own list would be another one than the running cluster made of the list it began with.
void Bootstrap::ask_for_cluster(Context& context) {
    step_ = Step::kAskingForCluster;
    context.cancel_timer(ask_timer_);
    asked_problems_.clear();
    ++asking_rounds_;
    leaderless_answers_ = 0;
    to_ask_.assign(seeds_.begin(), seeds_.end());
    for (const pb::Member& member : view_->members()) {
        if (member.id() != node_.node_id()) to_ask_.push_back(member);
    }
    ask_first_member(context);
}

void Bootstrap::ask_first_member(Context& context) {
    if (to_ask_.empty()) {
        step_ = Step::kWaitingForMembers;
        const std::string why = asked_problems_.empty() ? "the member list has no other node" : asked_problems_;
        wait_for(join_wait_reason(why), context);
        ask_timer_ = context.arm_timer(kAskAgainUs, kTagAskAgain);
        return;
    }
    pb::ClusterStatusRequest request;
    request.set_local(true);
    request.set_probe_member(node_.node_id());
    const Address member(str_cat("@", to_ask_.front().address()), pb::ACTOR_STATUS);
    cluster_request_ = context.ask(member, message_of(std::move(request)), kClusterTimeoutUs);
}

void Bootstrap::shorten_round() {
    if (++leaderless_answers_ != kLeaderlessAnswersMax || to_ask_.size() <= 2) return;
    std::swap(to_ask_[1], to_ask_[1 + asking_rounds_ % (to_ask_.size() - 1)]);
    to_ask_.resize(2);
}

// Members that are too busy to respond count like those without a leader: connecting to all others would add to that.
void Bootstrap::first_member_timed_out(std::string_view why, Context& context) {
    constexpr int kSmallClusterMax = 9;
    if (view_->members_size() > kSmallClusterMax) shorten_round();
    first_member_failed(why, context);
}

void Bootstrap::first_member_failed(std::string_view why, Context& context) {
    str_append(&asked_problems_, asked_problems_.empty() ? "" : "; ", to_ask_.front().id(), ": ", why);
    to_ask_.pop_front();
    ask_first_member(context);
}

void Bootstrap::on_cluster_status(Message message, Context& context) {
    const pb::ClusterStatus& answer = message->cluster_status();
    if (take_founder_asked(message)) return consider_founder(answer, context);
    if (cluster_request_ == 0 || message->reply_to() != cluster_request_) return context.unexpected(message);
    cluster_request_ = 0;
    if (answer.status().code() != pb::STATUS_OK) return first_member_failed(answer.status().message(), context);
    // One that has only just begun may be about to find out that it is in the wrong place itself.
    if (!is_cluster_name(answer.cluster_id()) || answer.leader_id().empty()) {
        shorten_round();
        return first_member_failed("no leader is known yet", context);
    }
    if (node_.cluster_id().empty() && !node_.new_cluster_id().empty() &&
        node_.new_cluster_id() != answer.cluster_id()) {
        // CLUSTER_NAME may be meant for other software if the cluster has no name, or if etcd's record gives it one.
        if (!is_derived_cluster_id(answer.cluster_id()) && view_->cluster_id() != answer.cluster_id()) {
            return first_member_failed(
                str_cat("belongs to cluster ", answer.cluster_id(), ", but CLUSTER_NAME is ", node_.new_cluster_id(),
                        ": correct the address or CLUSTER_NAME, or pass --cluster-id=", answer.cluster_id()),
                context);
        }
        if (told_cluster_id_ != answer.cluster_id()) {
            context.warn("Ignoring CLUSTER_NAME, because the cluster already has another id",
                         {{"cluster", answer.cluster_id()}});
        }
    }
    // Before the directory is claimed, so that it can still be used with the right id.
    const bool is_our_cluster = node_.cluster_id().empty() || node_.cluster_id() == answer.cluster_id();
    if (is_our_cluster && is_another_process(answer.probed(), node_.instance_id())) {
        return refuse(duplicate_text(answer.probed().address()), context);
    }
    if (answer.probed().slow()) {
        return first_member_failed(str_cat("is still connected to another process running as ", node_.node_id()),
                                   context);
    }
    told_cluster_id_ = answer.cluster_id();
    told_founding_ = answer.nodes_size() == 1 ? answer.nodes(0).founding().founding() : "";
    if (!node_.profile().no_master() || has_joined(answer, context)) join_cluster(context);
}

void Bootstrap::join_cluster(Context& context) {
    context.info("Joins", {{"cluster", told_cluster_id_}, {"said_by", to_ask_.front().id()}});
    claim_storage(context);
    identity_->set_founding(told_founding_);
    // It runs, whatever the member list says by now: one in which this node is missing would make it a first voter.
    identity_->set_joined(true);
    claim_directory(told_cluster_id_, context);
}

}  // namespace sandstore
