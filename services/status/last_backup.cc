#include "services/status/last_backup.h"

#include <algorithm>

namespace sandstore {

uint64_t last_backup_s(const pb::ClusterStatus& status) {
    uint64_t latest_s = 0;
    for (const pb::NodeStatus& node : status.nodes()) {
        const uint64_t at_s = node.figures().last_backup_s();
        // A node that lags may still have the time of a backup that was withdrawn.
        if (at_s != 0 && node.id() == status.leader_id()) return at_s;
        latest_s = std::max(latest_s, at_s);
    }
    return latest_s;
}

}  // namespace sandstore
