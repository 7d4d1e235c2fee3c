// Whether a node has room for another replica of a Raft group. One full replica makes its whole group refuse writes.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "messages/cluster.pb.h"
#include "runtime/actor.h"

namespace sandstore {

class NodeRoom {
 public:
    static constexpr uint64_t kFullForUs = 30'000'000;  // A node without room is asked again after this.
    static constexpr uint64_t kTimeoutUs = 3'000'000;

    // Asks for the node's own line of the status, which comes as a ClusterStatus. `self` is this node.
    static RequestId ask(const std::string& node, const std::string& self, Context& context);

    // Judges that line. A node without room is logged, and is_full() for a while.
    bool has_room(const pb::NodeStatus& node, uint32_t group, uint64_t replica_bytes, Context& context);
    bool is_full(const std::string& node, uint64_t now_us) const;

 private:
    std::map<std::string, uint64_t> full_until_us_;
};

}  // namespace sandstore
