// The conditions under which a replication rule may overwrite or delete an object of its target. Each has a name, and
// its comment gives the loss that it prevents. The guard changes nothing. Tasks throw std::runtime_error.
//
// A client's write at the target is replaced only if the source's object descends from it, if the operator asks for
// that, or if both sides have changed and the target keeps the loser as a version. Clocks alone never permit it.
#pragma once

#include <string>

#include "services/feed/jobs/rule_history.h"
#include "services/feed/jobs/running_rule.h"
#include "services/feed/jobs/site_comparer.h"

namespace sandstore::feed {

class ReplicaGuard {
 public:
    // All must outlive it.
    ReplicaGuard(const RunningRule& running, SiteComparer& comparer, const RuleHistory& history);

    // Throws, with advice for the operator, unless `object` may replace `replica`, from which it differs.
    Task<> demand_replaceable(const SourceObject& object, const Replica& replica, const ObjectDifference& difference,
                              const Evidence& evidence);
    // For a client's write that equals the source's object. Returns whether the next change at the source could
    // replace it only with a row in VerifiedPairs.
    bool needs_record_of_equality(const SourceObject& object, const Replica& replica) const;

    // For a key that the source lacks. Throws if the source was rolled back.
    Task<bool> may_delete(const Replica& replica, const Evidence& evidence);
    // An extra replica of another generation may be the last copy of what a restored source has lost. A client's
    // write may be newer than the report that calls it sent, if the target can no longer give a current one.
    bool delete_needs_confirmation(const Replica& replica, const Evidence& evidence) const;

 private:
    bool is_own(const Replica& replica) const { return replica.stamp.rule == rule_id_; }
    bool is_of_this_generation(const Replica& replica) const { return replica.stamp.generation == rule_.generation; }
    bool is_first_scan() const { return !running_.progress.scanned_us; }  // Of this generation.
    bool has_found_all_equal() const { return !is_first_scan() && !running_.progress.has_set_aside; }
    bool may_be_extra(const std::string& key) const;  // Of a directory, as of the last scan.

    bool is_from_lost_history(const Replica& replica, const Evidence& evidence) const;
    bool is_ahead_of_source(const SourceObject& object, const Replica& replica, const Evidence& evidence) const;
    bool is_released_by_operator(const Replica& replica) const;
    bool was_equal_replica(const Replica& replica, const Evidence& evidence) const;
    Task<bool> is_restored_by_client(const SourceObject& object, const Replica& replica, const Evidence& evidence);
    Task<bool> has_reached_source(const Replica& replica);
    Task<bool> has_reached_source_by_new_report(const Replica& replica);
    Task<bool> is_ancestor(const SourceObject& object, const Replica& replica, const ObjectDifference& difference);
    Task<bool> has_source_changed(const SourceObject& object, const Replica& replica, const Evidence& evidence);
    Task<bool> stays_as_version(const Replica& replica);
    Task<bool> may_replace_clients_write(const SourceObject& object, const Replica& replica,
                                         const ObjectDifference& difference, const Evidence& evidence);
    [[noreturn]] void set_aside(std::string_view reason) const;

    const RunningRule& running_;
    const ReplicationRule& rule_;
    const std::string rule_id_;
    SiteComparer& comparer_;
    const RuleHistory& history_;
};

}  // namespace sandstore::feed
