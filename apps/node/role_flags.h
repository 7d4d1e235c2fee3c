// The flags that set a node's profile (roles, storage tier, shard limit, zone, rack and host), and how it joins a cluster.
#pragma once

#include "apps/common/node_options.h"

namespace sandstore {

// Fills these settings of `options` from flags that have passed their rules. With --masters, adds the node
// itself to options->peers if it is missing, so `node_id`, `listen` and `peers` must be set already.
void read_role_flags(NodeOptions* options);

}  // namespace sandstore
