// The last good backup of a cluster: one that `backup create` completed without leaving anything out.
#pragma once

#include <cstdint>

#include "messages/cluster.pb.h"

namespace sandstore {

// Returns when it began, in seconds of Unix time, or 0 if no responding node knows of one.
uint64_t last_backup_s(const pb::ClusterStatus& status);

}  // namespace sandstore
