// Brings one key of the target up to date, as far as the ReplicaGuard allows. Tasks throw std::runtime_error, also for
// a key that is left as it is because the target's object may be newer.
#pragma once

#include "services/feed/jobs/pending_deletes.h"
#include "services/feed/jobs/replica_guard.h"
#include "services/feed/jobs/replica_writer.h"
#include "services/feed/jobs/spare_keeper.h"

namespace sandstore::feed {

class ObjectCopier {
 public:
    // All but `bytes_max` matter only for a target without versions.
    struct Attempt {
        uint64_t bytes_max = 0;      // The most that this attempt may read or copy.
        std::string id;              // The same for all retries of a write, so that they share one spare.
        uint64_t gaps = 0;           // UnsentData::gaps() before the source was read.
        bool has_lost_keys = false;  // The queue has dropped keys, which may need the replica's data.
        bool is_preserved = false;   // The replica has a spare, or needs none.
    };

    // All must outlive it. `spares` is null if the target keeps versions.
    ObjectCopier(const RunningRule& running, SiteComparer& comparer, PendingDeletes& deletes, SpareKeeper* spares);

    // Makes the target's object equal to the source's. Returns false, and does nothing, if that means reading or
    // copying more than `bytes_max`.
    Task<bool> update(std::string key, const SourceObject& object, const std::optional<Replica>& replica,
                      Evidence evidence, Attempt attempt);
    // For an object that the source lacks: records a pending delete if the evidence allows that.
    Task<> note_absence(const Replica& replica, Evidence evidence);
    // Carries out that version of the key's pending delete, or drops it if either side has changed since.
    Task<> delete_if_due(std::string key, const KeyState& state, uint64_t version);

    RuleHistory& history() { return history_; }

 private:
    Task<bool> is_settled(const SourceObject& object, const Replica& replica, const ObjectDifference& difference);
    Task<std::optional<Replica>> find_renamed(const SourceObject& object, std::string old_key, uint64_t bytes_max);
    Task<bool> is_content_lost(const SourceObject& object, const Replica& replica, bool is_renamed_replica);
    Task<bool> preserve(const Replica& replica, const SourceObject& successor, bool is_loss, Attempt attempt);
    Task<> verify_source(std::string key);
    void demand_expected_versioning() const;

    const RunningRule& running_;
    const ReplicationRule& rule_;
    SiteComparer& comparer_;
    PendingDeletes& deletes_;
    SpareKeeper* const spares_;
    RuleHistory history_;
    ReplicaGuard guard_;
    ReplicaWriter writer_;
};

}  // namespace sandstore::feed
