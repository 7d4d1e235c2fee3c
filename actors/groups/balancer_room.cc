// Balancer: a replica moves only to a node that has room for it. One full replica makes its whole range refuse writes.
#include <algorithm>
#include <string_view>
#include <utility>

#include "actors/frontend/admission.h"
#include "actors/groups/balancer.h"
#include "runtime/message_of.h"
#include "runtime/standby.h"

namespace sandstore {

namespace {

constexpr uint64_t kTargetMemoryPercentMax = 85;
constexpr uint64_t kTargetFreeBytesMin = uint64_t{1} << 20;

// What the node lacks for a replica of that size; empty: nothing.
std::string_view shortage_of(const pb::NodeStatus& node, uint64_t replica_bytes) {
    const pb::MemoryStatus& memory = node.memory();
    const uint64_t allowed_bytes = memory.limit_bytes() / 100 * kTargetMemoryPercentMax;
    const uint64_t needed_bytes =
        memory.has_cache_bytes() ? memory.used_bytes() - memory.cache_bytes() : memory.used_bytes() + replica_bytes;
    if (memory.limit_bytes() != 0 && needed_bytes > allowed_bytes) return "memory";
    if (node.raft().disk_full() || !node.groups().replicas().disk_full().empty()) return "disk space";
    // Without separate chunk disks, the chunk store measures the disk of the logs.
    const pb::ChunkStats& disk = node.chunks();
    const bool is_measured = disk.disks().empty() && disk.disk_reserve_bytes() != 0;
    return is_measured && disk.disk_free_bytes() < replica_bytes + kTargetFreeBytesMin ? "disk space" : "";
}

}  // namespace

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
    request_ = ask_for_status(unchecked_.back(), context);
    unchecked_.pop_back();
}

void Balancer::on_target_status(const pb::ClusterStatus& status, Context& context) {
    if (status.nodes().empty()) return put_off(status.status().message(), context);
    if (has_room(status.nodes(0), group_, context)) return check_next_target(context);
    why_.clear();
    go_on_soon(0, context);
}

RequestId Balancer::ask_for_status(const std::string& node, Context& context) const {
    pb::ClusterStatusRequest request;
    request.set_local(true);
    const Address status(node == settings_->node_id() ? "" : node, pb::ACTOR_STATUS);
    return context.ask(status, message_of(request), kAskTimeoutUs);
}

bool Balancer::has_room(const pb::NodeStatus& node, uint32_t group, Context& context) {
    const std::string_view shortage = shortage_of(node, group == 0 ? 0 : merges_.replica_bytes(group));
    if (shortage.empty()) return true;
    context.warn(group == 0 ? "A node has no room for the root group" : "A node has no room for a table replica",
                 {{"node", node.id()}, {"group", group}, {"lacks", shortage}});
    std::erase_if(full_until_us_, [&](const auto& entry) { return entry.second <= context.now_us(); });
    full_until_us_[node.id()] = context.now_us() + kFullForUs;
    return false;
}

}  // namespace sandstore
