#include "actors/cluster/self_join.h"

#include <algorithm>
#include <utility>

#include "actors/cluster/member_record.h"
#include "actors/raft/removals.h"
#include "messages/envelope.pb.h"
#include "runtime/features/membership.h"
#include "runtime/member_directories.h"
#include "runtime/members.h"
#include "runtime/message_of.h"
#include "runtime/node_profile.h"
#include "runtime/text.h"

namespace sandstore {

namespace {
constexpr uint64_t kSelfJoinTimeoutUs = 2'000'000;
constexpr uint64_t kSelfJoinPauseUs = 250'000;
}  // namespace

void SelfJoin::start(Options options, Context& context) {
    options_ = std::move(options);
    std::erase_if(options_.members,
                  [this](const pb::Member& member) { return member.id() == options_.request.node_id(); });
    running_ = true;
    context.arm_timer(0, kTimerTag);
}

void SelfJoin::learn_members(const pb::RaftConfiguration& configuration) {
    if (!running_) return;
    for (const pb::RaftMember& recorded : configuration.addresses()) {
        const bool is_known = std::ranges::count(options_.members, recorded.id(), &pb::Member::id) > 0;
        if (is_known || recorded.id() == options_.request.node_id() || options_.members.size() >= kMembersMax) continue;
        pb::Member& member = options_.members.emplace_back();
        member.set_id(recorded.id());
        member.set_address(recorded.address());
    }
}

bool SelfJoin::receive(const Message& message, Context& context) {
    if (message->has_timer_fired()) {
        if (message->timer_fired().tag() != kTimerTag) return false;
        asked_leader_ = false;
        if (options_.members.empty()) {
            running_ = false;
        } else {
            ask(options_.members[turn_++ % options_.members.size()].address(), context);
        }
        return true;
    }
    if (request_ == 0 || message->reply_to() != request_) return false;
    request_ = 0;
    if (message->has_cluster_status()) {
        consider(message->cluster_status(), context);
    } else if (!message->has_membership_changed()) {
        try_next("", context);
    } else if (const pb::Status& status = message->membership_changed().status(); status.code() != pb::STATUS_OK) {
        try_next(status.message(), context);
    } else {
        context.info("Joined the cluster", {{"address", options_.request.address()}});
        running_ = false;
    }
    return true;
}

void SelfJoin::ask(const std::string& address, Context& context) {
    asked_ = address;
    pb::ClusterStatusRequest request;
    request.set_local(true);
    request_ = context.ask(Address(str_cat("@", asked_), pb::ACTOR_STATUS), message_of(std::move(request)),
                           kSelfJoinTimeoutUs);
}

void SelfJoin::consider(const pb::ClusterStatus& answer, Context& context) {
    if (answer.leader_id().empty() || answer.nodes_size() != 1) return try_next("", context);
    const pb::RaftConfiguration& members = answer.nodes(0).raft().configuration();
    if (answer.cluster_id() != options_.cluster_id) {
        return try_next(str_cat(asked_, " belongs to cluster ", answer.cluster_id(), ", not ", options_.cluster_id),
                        context);
    }
    // A follower may not know yet that this node was removed.
    const auto leader = std::ranges::find(options_.members, answer.leader_id(), &pb::Member::id);
    if (answer.nodes(0).id() != answer.leader_id() && leader != options_.members.end() && !asked_leader_) {
        asked_leader_ = true;
        return ask(leader->address(), context);
    }
    if (members_of(members).contains(options_.request.node_id())) {
        running_ = false;
        // At a level without reports of directories, adding a node erases the record of its removal at once.
        const uint64_t storage = options_.request.storage();
        if (members.feature_level() < feature::kMemberDirectories ? is_removed_directory(members, storage)
                                                                  : ousted_directories(members).contains(storage)) {
            context.fail_stop(std::string(kOustedAdvice));
        }
        return;
    }
    if (members.voters().empty()) return try_next("", context);
    if (!options_.founding.empty() && !members.founding().empty() && options_.founding != members.founding()) {
        return try_next("the cluster was recovered or created again without this node; empty the data directory",
                        context);
    }
    if (members.feature_level() < kProfilesLevel) {
        return try_next(str_cat("joining automatically requires feature level ", kProfilesLevel,
                                "; start all initial members, or run `sandstore cluster raise-features`"),
                        context);
    }
    if (const std::string why = why_removal_lasts(members, options_.request); !why.empty()) {
        context.warn("Not joining the cluster", {{"reason", why}});
        running_ = false;
        return;
    }
    pb::ChangeMembership request;
    *request.add_changes() = options_.request;
    request_ = context.ask(Address(str_cat("@", asked_), pb::ACTOR_STATUS), message_of(std::move(request)),
                           kSelfJoinTimeoutUs);
}

// An empty problem is an ordinary one, such as a member that is down.
void SelfJoin::try_next(const std::string& problem, Context& context) {
    if (!problem.empty() && problem != last_refusal_) {
        last_refusal_ = problem;
        context.info("Waiting to join the cluster", {{"reason", problem}});
    }
    context.arm_timer(kSelfJoinPauseUs, kTimerTag);
}

}  // namespace sandstore
