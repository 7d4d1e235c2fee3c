// The last good backup of a cluster: one that `backup create` completed without leaving anything out, and in which
// `backup verify` has found no losses.
#pragma once

#include <cstdint>

#include "messages/cluster.pb.h"

namespace sandstore {

inline constexpr uint64_t kNoGoodBackupS = 1;  // In place of a time: there was a good backup, but it has lost data.

// Returns when it began, in seconds of Unix time, or 0 if no responding node knows of one.
uint64_t last_backup_s(const pb::ClusterStatus& status);

}  // namespace sandstore
