// Bootstrap: a new node without the master role adds itself to the cluster as a non-voting member.
//
// It does so before it writes its identity. A node that an operator has removed therefore stays removed when it
// restarts, and a node that crashes half way finds that it is a member already.
#include <utility>

#include "actors/cluster/bootstrap.h"
#include "messages/envelope.pb.h"
#include "runtime/members.h"
#include "runtime/message_of.h"
#include "runtime/node_profile.h"
#include "runtime/text.h"

namespace sandstore {

namespace {
constexpr uint64_t kJoinTimeoutUs = 5'000'000;
}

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
    change.set_address(own_address());
    *change.mutable_profile() = node_.profile();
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
