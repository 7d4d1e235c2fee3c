#include "actors/status/address_check.h"

#include <algorithm>
#include <utility>

#include "actors/cluster/member_probe.h"
#include "actors/raft/removals.h"
#include "messages/envelope.pb.h"
#include "runtime/member_directories.h"
#include "runtime/members.h"
#include "runtime/message_of.h"
#include "runtime/node_profile.h"
#include "runtime/text.h"

namespace sandstore {

void AddressCheck::set_has_leader(bool has_leader) {
    has_leader_ = has_leader;
    if (!has_leader) return;
    has_served_ = true;
    leaderless_since_us_ = silent_since_us_ = 0;
    problem_.clear();
}

bool AddressCheck::is_due(uint64_t now_us) {
    if (has_leader_) return false;
    if (leaderless_since_us_ == 0) leaderless_since_us_ = now_us;
    return request_ == 0 && now_us - leaderless_since_us_ >= kLeaderlessUs;
}

void AddressCheck::probe(Self self, const std::vector<std::string>& members, Context& context) {
    if (members.empty()) return;
    self_ = std::move(self);
    asked_ = members[turn_++ % members.size()];
    pb::ClusterStatusRequest request;
    request.set_local(true);
    request.set_probe_member(self_.start.node_id());
    request_ = context.ask(Address("@" + asked_, pb::ACTOR_STATUS), message_of(std::move(request)), kTimeoutUs);
}

bool AddressCheck::on_answer(const Message& message, Context& context) {
    if (request_ == 0 || message->reply_to() != request_) return false;
    request_ = 0;
    if (message->has_membership_changed() && message->membership_changed().status().code() == pb::STATUS_OK) {
        context.info("Recorded this node's new address", {{"address", self_.start.address()}});
        silent_since_us_ = 0;
    }
    if (!has_leader_ && message->has_cluster_status()) consider(message->cluster_status(), context);
    return true;
}

void AddressCheck::consider(const pb::ClusterStatus& answer, Context& context) {
    if (answer.nodes_size() != 1 || answer.cluster_id() != self_.cluster_id) return;
    // This node may have taken over another member's address, and always finds itself.
    if (answer.nodes(0).id() == self_.start.node_id()) return;
    const pb::RaftConfiguration& members = answer.nodes(0).raft().configuration();
    if (!self_.founding.empty() && members.founding() != self_.founding) return;
    if (!answer.has_probed()) return consider_absence(members, context);
    if (ousted_directories(members).contains(self_.storage))
        return stay_out(std::string(kOustedAdvice), answer, context);
    readmit_leader(answer, context);
    const bool is_replaced = was_replaced(answer.nodes(0).raft());
    const pb::NodeStatus& probed = answer.probed();
    const std::string& id = self_.start.node_id();
    const std::string& own = self_.start.address();
    if (is_another_process(probed, self_.start.instance_id())) {
        silent_since_us_ = 0;
        if (is_replaced) return stay_out(predecessor_advice(own_request(), probed.address()), answer, context);
        explain(str_cat("another process is running as ", id, " at ", probed.address(), "; stop one of the two"),
                context);
        if (has_served_) return;
        pb::DuplicateNode duplicate;
        duplicate.set_address(probed.address());
        duplicate.set_instance_id(probed.instance_id());
        return context.send(pb::ACTOR_BOOTSTRAP, message_of(std::move(duplicate)));
    }
    if (!probed.instance_id().empty() || probed.slow() || probed.address() == own) {
        silent_since_us_ = 0;
        return;
    }
    if (silent_since_us_ == 0) silent_since_us_ = context.now_us();
    if (context.now_us() - silent_since_us_ < kSilenceUs) return;
    if (is_replaced) return stay_out(predecessor_advice(own_request(), probed.address()), answer, context);
    const std::string fact = str_cat("this node is at ", own, ", but the cluster looks for ", id, " at ",
                                     probed.address(), ", where nothing responds; ");
    const auto recorded = std::ranges::find(members.addresses(), id, &pb::RaftMember::id);
    if (recorded == members.addresses().end() || recorded->address() != probed.address()) {
        return explain(fact + "correct the address in etcd, or in the other nodes' --peers", context);
    }
    if (members.feature_level() < kProfilesLevel) {
        return explain(fact + "restore the address, or remove the node and add it again", context);
    }
    if (!self_.may_record) return explain(str_cat(fact, "run `sandstore cluster add ", id, " HOST:PORT`"), context);
    explain(fact + "the new address is recorded as soon as the other nodes have a leader", context);
    record_address(context);
}

// A node that joins by itself learns of its removal from SelfJoin.
void AddressCheck::consider_absence(const pb::RaftConfiguration& members, Context& context) {
    const std::string& id = self_.start.node_id();
    if (self_.start.joins_itself() || members_of(members).contains(id)) return;
    if (!is_removed_directory(members, self_.storage)) return;
    explain(str_cat("removed from the cluster; to add it again, run `sandstore cluster add ", id, "`"), context);
}

// Only the leader could send the newer configuration, so the transport gets it from here.
void AddressCheck::readmit_leader(const pb::ClusterStatus& answer, Context& context) const {
    const pb::RaftStatus& cluster = answer.nodes(0).raft();
    const uint64_t leader = directory_of(cluster.configuration(), answer.leader_id());
    if (cluster.configuration_index() <= self_.known.index()) return;
    if (!ousted_directories(self_.known.configuration()).contains(leader)) return;
    pb::ConfigurationChanged newer;
    *newer.mutable_configuration() = cluster.configuration();
    newer.set_index(cluster.configuration_index());
    context.send(pb::PORT_TRANSPORT, message_of(std::move(newer)));
}

// The second test also finds a replacement that the cluster has not recorded, or has forgotten.
bool AddressCheck::was_replaced(const pb::RaftStatus& cluster) const {
    if (is_predecessor(cluster.configuration(), own_request())) return true;
    const uint64_t present = directory_of(cluster.configuration(), self_.start.node_id());
    const uint64_t before = directory_of(self_.known.configuration(), self_.start.node_id());
    return before != 0 && before == self_.storage && cluster.configuration_index() > self_.known.index() &&
           present != 0 && present != before;
}

// A member without a leader may not know that this node was added again.
void AddressCheck::stay_out(std::string why, const pb::ClusterStatus& answer, Context& context) {
    if (answer.leader_id().empty()) return explain(std::move(why), context);
    context.fail_stop(std::move(why));
}

pb::ChangeMembership::Change AddressCheck::own_request() const {
    pb::ChangeMembership::Change change;
    change.set_kind(pb::ChangeMembership::Change::SET_PROFILE);
    change.set_node_id(self_.start.node_id());
    change.set_address(self_.start.address());
    *change.mutable_profile() = self_.start.node_profile();
    change.set_restarted(true);
    change.set_storage(self_.storage);
    change.set_was_member(self_.start.was_member());
    return change;
}

void AddressCheck::record_address(Context& context) {
    pb::ChangeMembership request;
    *request.add_changes() = own_request();
    request_ = context.ask(Address("@" + asked_, pb::ACTOR_STATUS), message_of(std::move(request)), kTimeoutUs);
}

void AddressCheck::explain(std::string problem, Context& context) {
    if (problem == problem_) return;
    problem_ = std::move(problem);
    context.warn("The cluster does not reach this node", {{"reason", problem_}});
}

}  // namespace sandstore
