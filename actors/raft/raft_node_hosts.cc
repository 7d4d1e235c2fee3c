// RaftNode: members without the log (RaftConfiguration.hosts). A cluster of fifty nodes needs five that vote, and a few
// more copies of its log at most; the others have chunks and replicas of other groups. What they must know of the first
// group, its leader tells them: who leads, and who belongs to the cluster. They believe whoever tells it in the highest
// term, decide nothing by it, and ask the leader itself for what must be true now.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "actors/raft/configuration.h"
#include "actors/raft/feature_check.h"
#include "actors/raft/raft_node.h"
#include "actors/raft/removals.h"
#include "runtime/features/membership.h"
#include "runtime/members.h"
#include "runtime/message_of.h"
#include "runtime/node_profile.h"
#include "runtime/planted.h"

namespace sandstore {

namespace {

constexpr uint64_t kTellEveryUs = 500'000;
constexpr uint64_t kSilenceMaxUs = 3'000'000;  // By then there is no leader, for all that a host knows.
constexpr int kUnbatchedHostsMax = 4;          // With five voters, nine nodes.
constexpr size_t kRepeatedListsMax = 4;        // In each round.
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

// --- The leader

// At once what is new, and twice a second that it still holds. A host that lacks that member list asks for it. Earlier
// releases cannot ask, so they get the list each time. Neither can a host that needs the list to learn the leader's
// address, so a few hosts in turn get it unasked.
void RaftNode::tell_hosts(bool is_due, Context& context) {
    if (context.self().instance != 0 || !core_->is_leader()) return;
    const bool is_new = core_->configuration_index() != facts_.index() || core_->term() != facts_.term();
    if ((!is_new && !is_due) || !core_->is_configuration_committed()) return;
    std::set<std::string> hosts(facts_.configuration().hosts().begin(), facts_.configuration().hosts().end());
    facts_heard_us_ = 0;
    facts_.set_term(core_->term());
    facts_.set_index(core_->configuration_index());
    *facts_.mutable_configuration() = core_->configuration().message();
    const auto& now = facts_.configuration().hosts();
    hosts.insert(now.begin(), now.end());  // Who has just left hears it, too.
    pb::ClusterFacts brief = facts_;
    if (!is_new && facts_.configuration().feature_level() >= feature::kBriefFacts) brief.clear_configuration();
    const uint64_t period = (hosts.size() + kRepeatedListsMax - 1) / kRepeatedListsMax;
    uint64_t turn = context.now_us() / kTellEveryUs;
    for (const std::string& host : hosts)
        context.send(peer_address(host, context), message_of(++turn % period == 0 ? facts_ : brief));
    context.cancel_timer(facts_timer_);
    facts_timer_ = now.empty() ? 0 : context.arm_timer(kTellEveryUs, kFactsTimer);
}

// Every member of a new cluster records its profile (actors/status/profile_registrar.h), and every change sends the
// whole member list to all hosts. With one change for each member, the start would cost the cube of their number.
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
    // A request that is refused permanently gets its own reason only while no change is in progress.
    for (const auto& [asker, request] : others) change_membership(request, {asker}, context);
    if (!askers.empty()) change_membership(batch, std::move(askers), context);
}

// --- A host

void RaftNode::on_cluster_facts(const Message& message, Context& context) {
    const pb::ClusterFacts& told = message->cluster_facts();
    if (core_ == nullptr || message->from_node().empty()) return;
    const Address sender = peer_address(message->from_node(), context);
    if (told.term() == 0) {  // A host asks for the member list.
        if (core_->is_leader() && facts_.term() == core_->term()) context.send(sender, message_of(facts_));
        return;
    }
    const bool is_older =
        told.term() < facts_.term() || (told.term() == facts_.term() && told.index() < facts_.index());
    if (core_->is_leader() || is_older) return;
    const bool is_known = facts_heard_us_ != 0 && told.term() == facts_.term() && told.index() == facts_.index();
    if (!told.has_configuration() && !is_known) return context.send(sender, message_of(pb::ClusterFacts()));
    // Its groups' own logs may be of a lower level than what is written to them.
    const std::string problem = feature_problem(told.configuration().feature_level(), core_->options().feature_level);
    if (!problem.empty()) return context.fail_stop(problem);
    // Without the timer, the previous list may have arrived while this node still followed the log.
    const bool has_new_members = told.index() != facts_.index() || facts_timer_ == 0;
    if (told.has_configuration()) facts_ = told;
    facts_from_ = message->from_node();
    facts_heard_us_ = context.now_us();
    context.cancel_timer(std::exchange(facts_timer_, 0));
    if (!goes_by_facts()) return;
    facts_timer_ = context.arm_timer(kSilenceMaxUs, kFactsTimer);
    announce_role(context);
    if (has_new_members) announce_configuration(context);
}

void RaftNode::on_facts_timer(Context& context) {
    facts_timer_ = 0;
    if (core_ == nullptr) return;
    if (core_->is_leader()) return tell_hosts(true, context);
    if (!goes_by_facts()) return;
    facts_from_.clear();
    announce_role(context);
}

// Without a log, or with one that ended when this node was removed; and no leader writes to it.
bool RaftNode::goes_by_facts() const {
    if (facts_heard_us_ == 0 || !core_->leader_id().empty()) return false;
    if (core_->configuration().empty() || core_->is_removed()) return true;
    // A node that missed its removal and cannot ask for votes, such as a learner, learns of it only from this list.
    const bool is_newer = facts_.index() >= core_->configuration_index() || facts_.term() > core_->terms().last_term();
    const auto is_in = [this](const auto& nodes) { return std::ranges::count(nodes, core_->options().node_id) > 0; };
    const pb::RaftConfiguration& listed = facts_.configuration();
    return is_newer && !is_in(listed.voters()) && !is_in(listed.old_voters()) && !is_in(listed.learners());
}

pb::RoleChanged RaftNode::role_now() const {
    pb::RoleChanged now;
    now.set_role(core_->role());
    now.set_term(goes_by_facts() ? facts_.term() : core_->term());
    now.set_leader_id(leader_id());
    return now;
}

pb::ConfigurationChanged RaftNode::configuration_now() const {
    pb::ConfigurationChanged now;
    const bool by_facts = goes_by_facts();
    *now.mutable_configuration() = by_facts ? facts_.configuration() : core_->configuration().message();
    now.set_index(by_facts ? facts_.index() : core_->configuration_index());
    now.set_committed(by_facts || core_->is_configuration_committed());
    now.set_level_0(!by_facts && core_->is_at_level_0());
    return now;
}

bool RaftNode::is_removed() const {
    if (!goes_by_facts()) return core_->is_removed() && (!core_->is_made_host() || planted("former-voter-is-removed"));
    return !members_of(facts_.configuration()).contains(core_->options().node_id);
}

}  // namespace sandstore
