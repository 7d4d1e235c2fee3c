// Only for a target without versions: keeps a replica's data from being lost when the replica is replaced, by having
// the target copy it to a spare (spare_keys.h). Tasks throw std::runtime_error.
#pragma once

#include <string>

#include "services/feed/jobs/overwritten_keys.h"
#include "services/feed/jobs/pending_deletes.h"
#include "services/feed/jobs/replica_writer.h"
#include "services/feed/jobs/unsent_data.h"

namespace sandstore::feed {

class SpareKeeper {
 public:
    // All must outlive it.
    SpareKeeper(const RunningRule& running, SiteComparer& comparer, PendingDeletes& deletes, UnsentData::Intake intake);

    UnsentData& unsent() { return unsent_; }
    OverwrittenKeys& overwritten() { return overwritten_; }

    // Whether the source may have the replica's data under another key, which has not arrived.
    Task<bool> is_needed(const Replica& replica, const SourceObject& successor);
    // Makes the spare, and its pending delete. Attempts with the same `attempt_id` share one. With `is_loss` the source
    // has lost the data, so the delete counts towards a mass deletion and waits for the rule's whole delay.
    Task<> make(const Replica& replica, std::string attempt_id, bool is_loss, ReplicaWriter& writer);

 private:
    const RunningRule& running_;
    SiteComparer& comparer_;
    PendingDeletes& deletes_;
    UnsentData unsent_;
    OverwrittenKeys overwritten_;
};

}  // namespace sandstore::feed
