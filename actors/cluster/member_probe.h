// Interprets ClusterStatus.probed: what a member found at the address that it has for this node's id.
#pragma once

#include <string_view>

#include "messages/cluster.pb.h"

namespace sandstore {

// Whether a process other than `own_instance` responded. One of an earlier release has no instance id.
inline bool is_another_process(const pb::NodeStatus& probed, std::string_view own_instance) {
    return probed.instance_id().empty() ? probed.up() : probed.instance_id() != own_instance;
}

}  // namespace sandstore
