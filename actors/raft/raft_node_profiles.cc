// RaftNode: first profiles are recorded in batches. Every member of a new cluster records its profile and its data
// directory (actors/status/profile_registrar.h), and every change sends the whole member list to all members. With one
// change for each member, the start would cost the cube of their number.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "actors/raft/configuration.h"
#include "actors/raft/raft_node.h"
#include "actors/raft/removals.h"
#include "runtime/node_profile.h"

namespace sandstore {
namespace {

constexpr int kUnbatchedHostsMax = 4;  // With five voters, nine nodes.
constexpr size_t kBatchedProfilesMax = 256;
constexpr uint64_t kProfileBatchUs = 500'000;

// Other changes of a profile may alter the cluster's expected size or a member's address, and are judged alone.
bool is_first_profile_request(const pb::ChangeMembership& request, const pb::RaftConfiguration& members) {
    if (request.changes_size() != 1) return false;
    const pb::ChangeMembership::Change& change = request.changes(0);
    pb::ChangeMembership bare;
    *bare.add_changes() = change;
    return change.kind() == pb::ChangeMembership::Change::SET_PROFILE && !change.restarted() && change.storage() != 0 &&
           profile_of(members, change.node_id()).id().empty() && bare.ByteSizeLong() == request.ByteSizeLong();
}

// One request that the cluster refuses must not fail the others.
bool can_be_batched(const pb::ChangeMembership& request, const Configuration& now) {
    pb::RaftConfiguration planned;
    std::string problem;
    return is_first_profile_request(request, now.message()) && plan_change(now, request, &planned, &problem) &&
           plan_removals(now.message(), request, &planned).empty();
}

}  // namespace

// The first request after a quiet time is not held, so a single new node does not wait.
bool RaftNode::hold_first_profile(const Message& message, Context& context) {
    if (context.self().instance != 0 || core_ == nullptr || !core_->is_leader()) return false;
    const pb::RaftConfiguration& members = core_->configuration().message();
    if (members.hosts_size() <= kUnbatchedHostsMax || held_profiles_.size() >= kBatchedProfilesMax) return false;
    if (!is_first_profile_request(message->change_membership(), members)) return false;
    if (profiles_timer_ == 0) {
        profiles_timer_ = context.arm_timer(kProfileBatchUs, kProfilesTimer);
        return false;
    }
    held_profiles_.emplace_back(reply_to(message), message->change_membership());
    return true;
}

// If the batch is refused, as it is during another change, its members repeat their requests.
void RaftNode::on_profiles_timer(Context& context) {
    profiles_timer_ = 0;
    if (held_profiles_.empty()) return;
    profiles_timer_ = context.arm_timer(kProfileBatchUs, kProfilesTimer);
    pb::ChangeMembership batch;
    std::vector<ReplyTo> askers;
    std::vector<std::pair<ReplyTo, pb::ChangeMembership>> others;
    for (auto& [asker, request] : std::exchange(held_profiles_, {})) {
        const bool is_repeated = std::ranges::count(batch.changes(), request.changes(0).node_id(),
                                                    &pb::ChangeMembership::Change::node_id) > 0;
        if (is_repeated || core_ == nullptr || !can_be_batched(request, core_->configuration())) {
            others.emplace_back(std::move(asker), std::move(request));
            continue;
        }
        *batch.add_changes() = request.changes(0);
        askers.push_back(std::move(asker));
    }
    // A request that is refused for good gets its own reason only while no change is in progress.
    for (const auto& [asker, request] : others) change_membership(request, {asker}, context);
    if (!askers.empty()) change_membership(batch, std::move(askers), context);
}

}  // namespace sandstore
