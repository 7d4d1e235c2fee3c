#include "actors/groups/node_room.h"

#include <string_view>

#include "messages/envelope.pb.h"
#include "runtime/message_of.h"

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

RequestId NodeRoom::ask(const std::string& node, const std::string& self, Context& context) {
    pb::ClusterStatusRequest request;
    request.set_local(true);
    return context.ask(Address(node == self ? "" : node, pb::ACTOR_STATUS), message_of(request), kTimeoutUs);
}

bool NodeRoom::has_room(const pb::NodeStatus& node, uint32_t group, uint64_t replica_bytes, Context& context) {
    const std::string_view shortage = shortage_of(node, replica_bytes);
    if (shortage.empty()) return true;
    context.warn(group == 0 ? "A node has no room for the root group" : "A node has no room for a table replica",
                 {{"node", node.id()}, {"group", group}, {"lacks", shortage}});
    std::erase_if(full_until_us_, [&](const auto& entry) { return entry.second <= context.now_us(); });
    full_until_us_[node.id()] = context.now_us() + kFullForUs;
    return false;
}

bool NodeRoom::is_full(const std::string& node, uint64_t now_us) const {
    const auto full = full_until_us_.find(node);
    return full != full_until_us_.end() && full->second > now_us;
}

}  // namespace sandstore
