// Bootstrap: nodes that add themselves to the cluster.
//
// A new node without the master role does so before it writes its identity, because founders may have listed it with
// the default roles. Every other case, including the return of a removed node, is left to SelfJoin.
#include <algorithm>
#include <utility>

#include "actors/cluster/bootstrap.h"
#include "actors/cluster/identity.h"
#include "messages/envelope.pb.h"
#include "runtime/members.h"
#include "runtime/message_of.h"
#include "runtime/node_profile.h"
#include "runtime/text.h"

namespace sandstore {

namespace {
constexpr uint64_t kJoinTimeoutUs = 5'000'000;

void describe_past(const pb::StartNode& node, bool is_new, pb::ChangeMembership::Change* request) {
    request->set_is_new(is_new);
    request->set_was_member(node.was_member());
    request->set_undoes_removal(node.rejoins_after_removal());
}
}  // namespace

// Returns true if the cluster has this node as a member with its profile. Otherwise it has taken the next step.
bool Bootstrap::has_joined(const pb::ClusterStatus& answer, Context& context) {
    const pb::RaftStatus& raft = answer.nodes().empty() ? pb::RaftStatus::default_instance() : answer.nodes(0).raft();
    const pb::RaftConfiguration& members = raft.configuration();
    if (!node_.cluster_id().empty() && node_.cluster_id() != answer.cluster_id()) {
        first_member_failed(str_cat("belongs to cluster ", answer.cluster_id(), ", not ", node_.cluster_id()), context);
        return false;
    }
    if (members.feature_level() < kProfilesLevel) {
        first_member_failed(str_cat("--roles requires feature level ", kProfilesLevel,
                                    "; start all initial members, or run `sandstore cluster raise-features`"),
                            context);
        return false;
    }
    const bool is_listed = members_of(members).contains(node_.node_id());
    if (is_listed && is_same_profile(node_.profile(), profile_of(members, node_.node_id()))) {
        if (raft.commit_index() >= raft.configuration_index() || raft.last_index() == 0) return true;
        first_member_failed("a membership change is in progress", context);
        return false;
    }
    using Change = pb::ChangeMembership::Change;
    pb::ChangeMembership request;
    Change& change = *request.add_changes();
    change.set_kind(is_listed ? Change::SET_PROFILE : Change::ADD_HOST);
    change.set_node_id(node_.node_id());
    // A recorded address changes only once nothing responds there (actors/status/address_check.h).
    if (std::ranges::count(members.addresses(), node_.node_id(), &pb::RaftMember::id) == 0) {
        change.set_address(is_unlisted() ? node_.address() : own_address());
    }
    *change.mutable_profile() = node_.profile();
    describe_past(node_, fresh_, &change);
    if (!is_listed) {
        claim_storage(context);
        change.set_storage(identity_->storage());
    }
    const Address member(str_cat("@", to_ask_.front().address()), pb::ACTOR_STATUS);
    cluster_request_ = context.ask(member, message_of(std::move(request)), kJoinTimeoutUs);
    return false;
}

void Bootstrap::on_join_answer(const Message& message, Context& context) {
    if (cluster_request_ == 0 || message->reply_to() != cluster_request_) return context.unexpected(message);
    cluster_request_ = 0;
    const pb::Status& status = message->membership_changed().status();
    if (status.code() != pb::STATUS_OK) return first_member_failed(status.message(), context);
    join_cluster(context);
}

// Whether a static list omits this node. Such a node cannot be a founder.
bool Bootstrap::is_unlisted() const {
    const auto& listed = node_.static_members();
    return !listed.empty() && !node_.address().empty() &&
           std::ranges::count(listed, node_.node_id(), &pb::Member::id) == 0;
}

bool Bootstrap::joins_itself() const {
    if (node_.single_node()) return false;
    return node_.rejoins_after_removal() || (!node_.join() && (is_unlisted() || node_.profile().no_master()));
}

std::string Bootstrap::join_wait_reason(const std::string& problems) const {
    if (node_.profile().no_master()) return str_cat("a master to add this node to the cluster (", problems, ")");
    if (is_unlisted() && !node_.join()) {
        return str_cat("a running cluster to join, because --peers does not name ", node_.node_id(), " (", problems,
                       "); if this node is a founder, correct --node-id or --peers");
    }
    return str_cat("a cluster member to report the cluster id (", problems, "); alternatively, set --cluster-id");
}

void Bootstrap::start_self_join(Context& context) {
    SelfJoin::Options options;
    pb::ChangeMembership::Change& request = options.request;
    request.set_kind(pb::ChangeMembership::Change::JOIN);
    request.set_node_id(node_.node_id());
    request.set_address(is_member(node_.node_id()) ? own_address() : node_.address());
    *request.mutable_profile() = node_.profile();
    request.set_voters(node_.voters());
    request.set_may_stand_by(node_.may_stand_by());
    request.set_storage(identity_->storage());
    describe_past(node_, fresh_, &request);
    request.set_has_log(identity_->begun());
    request.set_has_domain(std::ranges::any_of(view_->members(), [this](const pb::Member& member) {
        return member.id() == node_.node_id() && !(member.zone().empty() && member.rack().empty());
    }));
    options.cluster_id = identity_->cluster_id();
    options.founding = founding_in_force(*identity_);
    options.members = seeds_;
    options.members.insert(options.members.end(), view_->members().begin(), view_->members().end());
    self_join_.start(std::move(options), context);
}

// Peers without an id are addresses from --masters. They serve only to find the cluster.
void Bootstrap::separate_seeds() {
    google::protobuf::RepeatedPtrField<pb::Member> named;
    for (pb::Member& member : *node_.mutable_static_members()) {
        if (member.id().empty()) {
            member.set_id(member.address());  // For messages.
            seeds_.push_back(std::move(member));
        } else {
            named.Add(std::move(member));
        }
    }
    *node_.mutable_static_members() = std::move(named);
}

}  // namespace sandstore
