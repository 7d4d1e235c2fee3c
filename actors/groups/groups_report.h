// Judges all ranges of tables and buckets and all search shards, from the root group's list and what the nodes report
// about their replicas. No state, no I/O.
#pragma once

#include <cstdint>
#include <map>

#include "actors/placement/group_plan.h"
#include "messages/groups.pb.h"

namespace sandstore {

// Ranges that one finding names.
inline constexpr int kFindingExamplesMax = 5;

// A node that is missing from `census` is down. Ranges that have been merged away hold no rows and are left out.
pb::GroupsReport judge_groups(const std::map<uint32_t, pb::Group>& groups, const GroupNodes& members,
                              const pb::GroupsCensus& census, const RangePolicy& policy = {});

}  // namespace sandstore
