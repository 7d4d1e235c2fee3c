// Which members should vote in the root group: one membership change at a time. No state, no I/O.
//
// A vote moves in two changes. A spare node first becomes a learner (a "recruit"). Once that has caught up, one joint
// change gives it the vote and makes the former voter a non-voting data node. RaftCore refuses the second change until
// the recruit has caught up and a majority of both the old and the new voters responds. Each step follows from the
// configuration alone, so a new leader continues where the last one stopped.
//
// - A voter that is down beyond the repair delay is replaced, unless that puts a majority into one more failure domain.
// - With a promise (runtime/tolerance.h), voters are added up to metadata_replicas(), a draining voter is replaced, and
//   votes are spread over hosts, racks and zones. Where that leaves a choice, they move to metadata drives.
// - No step reduces the voters, takes the leader's vote, or touches a learner that an operator has added or demoted.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "actors/placement/group_plan.h"
#include "messages/raft.pb.h"

namespace sandstore {

struct VoteStep {
    pb::ChangeMembership change;
    std::string why;  // For the log.
};

// Whether an operator has added or demoted this learner. Its vote is then the operator's decision.
bool is_operators_learner(const pb::RaftConfiguration& members, std::string_view id);

// False if plan_vote_step() has no step for these members, whichever of them are up.
bool may_move_votes(const pb::RaftConfiguration& members);

// Returns nothing if the voters are as they should be, or no spare node would improve them.
std::optional<VoteStep> plan_vote_step(const pb::RaftConfiguration& members, const GroupNodes& nodes,
                                       const std::string& leader);

}  // namespace sandstore
