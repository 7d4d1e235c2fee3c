// The deletes that a replication rule has yet to carry out. They are rows of the table, so they can wait for days
// without holding the journal back. A delete is due when all earlier changes have arrived and the rule's delay has
// passed since. If the source loses too much content at once, by whichever operation, they are held until the operator
// confirms them. Tasks throw std::runtime_error.
#pragma once

#include "services/feed/jobs/running_rule.h"
#include "services/feed/jobs/site_comparer.h"
#include "services/feed/jobs/sweep_schedule.h"

namespace sandstore::feed {

class PendingDeletes {
 public:
    // Both must outlive it.
    PendingDeletes(const RunningRule& running, SiteComparer& comparer);

    uint64_t clock_us();  // The rule's clock. It also updates the progress.
    void tick();          // Call before each renewal. It updates the clock only when that is worth a write.
    // `reason` has `moved_to`, `needs_confirmation` and `is_loss`. The replica gives the other fields.
    Task<> add(const Replica& replica, PendingDelete reason);
    bool confirm(uint64_t noted_before_us);  // Returns whether that is news.

    // All changes before these times have arrived.
    struct Arrival {
        uint64_t recorded_us = 0;
        uint64_t written_us = 0;  // Also the writes to files that are still open.
    };
    // Drops the deletes of keys that have returned, counts the others, and passes those that are due to `sink`. Returns
    // when it should run again, or Deadline::kNever. It does nothing before the schedule allows it.
    Task<uint64_t> sweep(Arrival arrival, KeySink sink, Receipt receipt);
    void request_sweep() { schedule_.request(); }
    Task<std::optional<PendingDelete>> find_due(std::string key, uint64_t version);
    // Whether the delete removes content that the source no longer has, and the operator has not confirmed it.
    Task<bool> is_unconfirmed_loss(std::string key, PendingDelete pending);
    void count_loss() { ++state_.recent; }  // Such a loss has reached the target.
    Task<> drop(std::string key, uint64_t version);

 private:
    struct Tally {
        uint64_t pending = 0;      // The rows whose keys the source lacks.
        uint64_t unconfirmed = 0;  // The pending rows that no confirmation covers.
        uint64_t lost = 0;         // The unconfirmed rows whose content the source does not have under a new name.
        uint64_t overwritten = 0;  // The lost rows that are spares, so that the source still lists a key for each.
        bool needs_confirmation = false;  // An unconfirmed row must not be deleted without one.
    };

    bool is_confirmed(const PendingDelete& pending) const { return pending.noted_us < state_.confirmed_us; }
    uint64_t due_us(std::string_view key, const PendingDelete& pending) const;
    Task<> review(const Documents& page, Arrival arrival, Tally* tally);
    Task<Tally> count(Arrival arrival);
    Task<bool> is_mass_deletion(Tally tally);
    Task<bool> must_hold(Tally tally);
    Task<uint64_t> release(Arrival arrival, uint64_t counted_us, KeySink sink, Receipt receipt);

    const RunningRule& running_;
    DeleteProgress& state_;
    SiteComparer& comparer_;
    const std::string rows_;
    SweepSchedule schedule_;
    uint64_t ticked_us_;
    uint64_t renewed_clock_us_;  // As of the last tick().
    bool has_added_ = false;     // A row was added since the last tick().
    uint64_t objects_min_ = 0;   // The source had at least so many objects before the recent losses.
};

std::string delete_rows_of(const std::string& name);  // The prefix of all, also stale ones.
std::string delete_rows_of(const std::string& name, const ReplicationRule& rule);  // A key follows it.

}  // namespace sandstore::feed
