// Decides what may be done to one key of the target, and does it. Tasks throw std::runtime_error, also for a key that
// is left as it is because the target's object is newer.
#pragma once

#include "services/feed/jobs/pending_deletes.h"
#include "services/feed/jobs/replica_writer.h"
#include "services/feed/jobs/unsent_data.h"

namespace sandstore::feed {

class ObjectCopier {
 public:
    struct Attempt {
        uint64_t bytes_max = 0;
        std::string id;              // The same for all retries of a write, so that they share one spare.
        uint64_t gaps = 0;           // UnsentData::gaps() before the source was read.
        bool has_lost_keys = false;  // The queue has dropped keys, which may need the replica's data.
        bool is_preserved = false;   // The replica has a spare, or needs none.
    };

    // All must outlive it.
    ObjectCopier(const RunningRule& running, SiteComparer& comparer, PendingDeletes& deletes, UnsentData& unsent);

    // Makes the target's object equal to the source's. Returns false, and does nothing, if that means reading or
    // copying more than `bytes_max`. A replica whose data may still be needed first gets a spare.
    Task<bool> update(std::string key, const SourceObject& object, const std::optional<Replica>& replica,
                      Evidence evidence, Attempt attempt);
    // For an object that the source lacks: records a pending delete if the evidence allows that.
    Task<> note_absence(const Replica& replica, Evidence evidence);
    // Carries out that version of the key's pending delete, or drops it if either side has changed since.
    Task<> delete_if_due(std::string key, const KeyState& state, uint64_t version);

    RuleHistory& history() { return history_; }

 private:
    bool is_from_lost_history(const Replica& replica, const Evidence& evidence) const;
    bool may_be_extra(const std::string& key) const;  // Of a directory, as of the last scan.
    void demand_older(const SourceObject& object, const Replica& replica, const ObjectDifference& difference,
                      const Evidence& evidence) const;
    Task<bool> preserve(const Replica& replica, const SourceObject& successor, Attempt attempt);
    Task<> remember(const SourceObject& object, const Replica& replica, bool is_equal);
    Task<bool> may_delete(const Replica& replica, Evidence::Removal removal);
    Task<> verify_source(std::string key);

    const RunningRule running_;
    const ReplicationRule& rule_;
    const std::string rule_id_;
    SiteComparer& comparer_;
    PendingDeletes& deletes_;
    UnsentData& unsent_;
    RuleHistory history_;
    ReplicaWriter writer_;
};

}  // namespace sandstore::feed
