// fsck's check of the replicated state that nodes keep in pages on disk.
#pragma once

#include "apps/fsck/running_cluster.h"
#include "apps/salvage/damaged_pages.h"

namespace sandstore {

struct PageReport {
    uint64_t bytes = 0;  // Verified, on all replicas together.
    DamagedReplicas damaged;
    std::map<std::string, std::string> lost;  // As OnLoss receives them, from groups without another replica.
    std::vector<std::string> unchecked;
};

// Has every replica on a node that is not `silent` read all its pages. A damaged one then rebuilds itself from another
// replica, for which `repair` waits.
PageReport check_pages(Client& client, RunningCluster& cluster, const std::map<std::string, std::string>& silent,
                       bool repair);

std::string label_of(const pb::Group& group);  // For messages.
void name_losses(DamagedPages& pages, const pb::Group& group, const OnLoss& on_loss);
void print_loss(const std::string& name, const std::string& reason);

}  // namespace sandstore
