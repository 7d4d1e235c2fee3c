// StandbyPlan: decides which table groups get, keep or lose a copy on the standby (runtime/standby.h), and judges which
// of those copies are incomplete. No state, no I/O. The Balancer carries out its moves.
//
// The copy is a Raft learner that is never promoted while its node stands by. The root log records it in Group.standby:
//
//   none -> STANDBY_COMES -> STANDBY -> STANDBY_GOES -> none
//
// This plan proposes the first and the third step. The Balancer takes the others once the group's own log agrees. When
// the node becomes an ordinary member, its copy becomes a replica that COMES, and gets its vote with the data it has.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "actors/placement/group_plan.h"
#include "messages/groups.pb.h"
#include "messages/raft.pb.h"
#include "messages/search.pb.h"

namespace sandstore {

// What the only replica of each group knows about the standby's copy. Both sets hold group ids.
struct StandbyProgress {
    std::set<uint32_t> with_log;       // Every committed entry is in the standby's log.
    std::set<uint32_t> with_segments;  // Shards: every batch that the log has dropped is in the standby's files.

    void note(uint32_t group, const pb::ReplicaState& state);
    void note(const pb::ShardCopyState& state);
    void forget(uint32_t group);
};

class StandbyPlan {
 public:
    using Groups = std::map<uint32_t, pb::Group>;

    // `up` has the connected nodes. Both arguments must outlive the plan.
    StandbyPlan(const pb::RaftConfiguration& root, const std::set<std::string>& up);

    // Returns the next change to a group that is neither in `blocked` nor being split or merged, if any is due.
    std::optional<GroupMove> next_move(const Groups& groups, const std::set<uint32_t>& blocked) const;
    std::optional<GroupMove> move_for(const pb::Group& group) const;

    // Whether the group has a copy on a node that no longer stands by. No other move may be planned for such a group:
    // it would choose new replicas without regard to that copy.
    bool has_former_standby(const pb::Group& group) const;

    // Returns the groups of which the standby lacks something. A standby that is missing from `census` is judged by
    // `progress` alone.
    pb::GroupsReport::Finding incomplete_copies(const Groups& groups, const StandbyProgress& progress,
                                                const pb::GroupsCensus& census) const;

 private:
    bool roles_allow(const std::string& node, const pb::Group& group) const;
    std::optional<GroupMove> move_for_former_standby(const pb::Group& group) const;

    const pb::RaftConfiguration& root_;
    const std::set<std::string>& up_;
    const std::set<std::string> members_;
    const std::string standby_;  // Empty: no node gets copies.
};

// Whether the group's own log has yet to add or remove its standby copy.
bool is_standby_changing(const pb::Group& group);

}  // namespace sandstore
