#include "services/status/last_backup.h"

#include <algorithm>

namespace sandstore {

uint64_t last_backup_s(const pb::ClusterStatus& status) {
    uint64_t latest_s = 0;
    for (const pb::NodeStatus& node : status.nodes()) latest_s = std::max(latest_s, node.figures().last_backup_s());
    return latest_s;
}

}  // namespace sandstore
