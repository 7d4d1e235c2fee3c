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
    const auto added = std::ranges::find_if(move.change.replicas(), [&before](const pb::GroupReplica& replica) {
        return copy_on(before, replica.node()) == nullptr;
    });
    // Nodes of earlier releases have no memory limit.
    if (added == move.change.replicas().end() || members_.feature_level() < kAdmissionLevel) {
        return change(std::move(move.change), context);
    }
    const Address target(added->node() == settings_->node_id() ? "" : added->node(), pb::ACTOR_STATUS);
    group_ = move.change.id();
    planned_ = std::move(move.change);
    pb::ClusterStatusRequest request;
    request.set_local(true);
    ask(Step::kRoom, target, message_of(request), context);
}

void Balancer::on_target_status(const pb::ClusterStatus& status, Context& context) {
    if (status.nodes().empty()) return put_off(status.status().message(), context);
    const pb::NodeStatus& node = status.nodes(0);
    const std::string_view shortage = shortage_of(node, merges_.replica_bytes(group_));
    if (shortage.empty()) return change(std::move(planned_), context);
    context.warn("A node has no room for a table replica",
                 {{"node", node.id()}, {"group", group_}, {"lacks", shortage}});
    std::erase_if(full_until_us_, [&](const auto& entry) { return entry.second <= context.now_us(); });
    full_until_us_[node.id()] = context.now_us() + kFullForUs;
    why_.clear();
    go_on_soon(0, context);
}

}  // namespace sandstore
