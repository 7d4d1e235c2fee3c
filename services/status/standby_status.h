// What the standby (runtime/standby.h) lacks, from a cluster's status alone. The warning of status and health, and the
// `standby` object of the JSON status, all derive from this one value, so they cannot disagree.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "services/status/replicated_data.h"

namespace sandstore {

struct StandbyStatus {
    std::string node;
    uint64_t entries_behind = 0;  // Of the root log.
    uint64_t chunks_behind = 0;
    uint64_t ranges_behind = 0;  // Of tables, buckets and the etcd keyspace.
    uint64_t shards_behind = 0;
    // Clauses for an operator: what the standby lacks, and what cannot be checked now.
    std::vector<std::string> gaps;

    // Whether it is known to have everything that was acknowledged before the status was requested.
    bool is_complete() const { return gaps.empty(); }
    std::string text() const;
};

// Returns nothing if the cluster has no standby.
std::optional<StandbyStatus> standby_status(const LedCluster& cluster);

}  // namespace sandstore
