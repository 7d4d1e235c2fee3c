// The decisions of `cluster recover-tables`: how the root group's records of a table must change so that they describe
// the replicas that survived. No I/O.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "messages/table.pb.h"

namespace sandstore {

// What the replicas of each group report (RecoverGroup.inspect), by group id.
using RangeReports = std::map<uint32_t, pb::RecoveryReport>;

struct OrphanReplica {
    std::string node;
    pb::SetAsideReplica replica;
};

struct TableAdoption {
    std::string table;                   // As the replicas know it. `request` has another name if this one is taken.
    pb::AdoptRanges request;             // Without groups: the root group's records need no change.
    std::vector<OrphanReplica> release;  // To be handed back to their nodes afterwards.
};

struct AdoptionPlan {
    std::vector<TableAdoption> tables;
    std::map<uint32_t, std::string> refused;  // By group id: why its replicas stay set aside.
};

// `root` has all groups of the cluster, and `reports` covers at least the tables of `orphans`. Groups with ids from
// `first_new_id` on were created after the recovery; 0 if that cannot be told.
AdoptionPlan plan_adoption(const std::vector<pb::Group>& root, const RangeReports& reports,
                           const std::vector<OrphanReplica>& orphans, uint32_t first_new_id);

// The requests that hand an adoption's replicas back to their nodes, to be sent one after the other. `index` is the
// root entry that has the adopted records. The oldest records go first: a run that follows an interruption plans from
// the replicas that are still set aside, and must not take an outdated record for the newest one.
std::vector<pb::SetAsideRequest> releases_of(const TableAdoption& adoption, uint64_t index);

struct RangeCoverage {
    struct Gap {
        uint32_t group = 0;  // To which the root group assigns the keys.
        pb::KeyRange keys;
    };
    pb::AdoptRanges repair;       // Without groups: none is possible. After a repair, check again.
    uint32_t repaired_group = 0;  // With `repair`, as is the next.
    std::string reason;
    std::vector<Gap> gaps;  // Keys that no surviving replica holds.
};

// Compares the records of one table with the keys that its groups hold. A group without a leader is judged only if no
// replica of it is left.
RangeCoverage check_coverage(const std::vector<pb::Group>& table, const RangeReports& reports);

// No node has data of the group, and none may yet turn out to have any.
bool is_lost(const pb::RecoveryReport& report);

}  // namespace sandstore
