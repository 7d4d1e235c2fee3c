// Balancer: a replica moves only to a node that has room for it (node_room.h).
#include <utility>

#include "actors/frontend/admission.h"
#include "actors/groups/balancer.h"
#include "runtime/standby.h"

namespace sandstore {

void Balancer::begin_move(GroupMove move, Context& context) {
    why_ = std::move(move.why);
    const pb::Group& before = groups_.at(move.change.id());
    group_ = move.change.id();
    planned_ = std::move(move.change);
    unchecked_.clear();
    for (const pb::GroupReplica& replica : planned_.replicas()) {
        // Nodes of earlier releases have no memory limit.
        if (copy_on(before, replica.node()) == nullptr && members_.feature_level() >= kAdmissionLevel)
            unchecked_.push_back(replica.node());
    }
    check_next_target(context);
}

void Balancer::check_next_target(Context& context) {
    if (unchecked_.empty()) return change(std::move(planned_), context);
    step_ = Step::kRoom;
    request_ = NodeRoom::ask(unchecked_.back(), settings_->node_id(), context);
    unchecked_.pop_back();
}

void Balancer::on_target_status(const pb::ClusterStatus& status, Context& context) {
    if (status.nodes().empty()) return put_off(status.status().message(), context);
    if (room_.has_room(status.nodes(0), group_, merges_.replica_bytes(group_), context))
        return check_next_target(context);
    why_.clear();
    go_on_soon(0, context);
}

}  // namespace sandstore
