// When a shard may drop batches from its rows. The invariant: at least one data replica that stays in the group has
// every dropped batch in its segment files. It holds because a replica drops only what it has flushed itself, and a
// leaving replica may drop nothing once another one has taken over. A standby copy drops nothing that a replica lacks.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "messages/search.pb.h"

namespace sandstore {

inline constexpr uint64_t kBatchesDroppedAtOnce = 500;

struct OwnCopy {
    std::string node;
    uint64_t durable = 0;         // Batches in its files.
    bool is_forced = false;       // There is no room to wait for the other replicas.
    bool is_taking_over = false;  // The Balancer is about to remove a replica.
    uint64_t awaited_from = 0;    // Replicas with fewer batches in their files are not waited for.
    uint64_t overdue = 0;         // So many batches are dropped although another replica lacks them.
    bool awaits_standby = true;   // There is room to wait for the standby's copy.
};

// The next value of the row "copies", or nothing if this replica must or need not change it.
std::optional<pb::ShardCopies> plan_copies(const pb::ShardCopies& now, const pb::Group& group, const OwnCopy& own);

// Whether the node has recorded that its files hold every batch that was dropped from the rows.
bool has_dropped_batches(const pb::ShardCopies& now, const std::string& node);

}  // namespace sandstore
