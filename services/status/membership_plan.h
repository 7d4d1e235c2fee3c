// The one procedure by which nodes leave a cluster: drain, remove, replace, demote and shrink. next_step() has no I/O
// and no clock. The commands, the REST API, the leader (removal_finisher.h) and the simulator's operator each run the
// same loop around it: read the status, ask for the next step, carry it out, and copy its `stage` into the goal.
// Timeouts, retries and the display of progress are theirs. A lost response does no harm, because each step follows
// from the status.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "messages/cluster.pb.h"
#include "messages/raft.pb.h"
#include "messages/table.pb.h"
#include "runtime/node_pools.h"

namespace sandstore {

// What earlier steps towards a goal have seen, and a single status cannot show.
enum class DrainStage : uint8_t {
    kNotBegun,
    kDraining,  // If the node is not draining any more, somebody has cancelled that, and it is not begun again.
    kDrained,   // The node was empty, and receives no data. A new leader need not finish its own count.
};

struct MembershipGoal {
    enum class Kind : uint8_t {
        kDrain,    // The node holds no data, and remains a member.
        kUndrain,  // It receives data again.
        kRemove,   // It is drained, and then is no member.
        kDemote,   // It is a learner.
        kShrink,   // The members that are not draining are the intended size (runtime/node_pools.h). Has no node.
    };

    Kind kind = Kind::kDrain;
    std::string node = {};
    // Of kRemove: nothing is drained, and data that only this node has is lost. Of kShrink: the size is recorded even
    // if it is expected already, so the caller stops after that change.
    bool force = false;
    std::string successor = {};  // Of kRemove: a learner that gets its vote in the change that removes the node.
    std::optional<PoolSizes> declared_size = {};  // Recorded with each change by which the node leaves.
    DrainStage stage = DrainStage::kNotBegun;
    // Of kRemove: while data has to move, the goal is in the root log, so the leader can finish it.
    bool is_recorded = false;
};

struct MembershipStep {
    enum class Kind : uint8_t {
        kDone,
        // Send `change`.
        kPromoteStandby,  // The only voter cannot leave until the standby, the node of that change, votes.
        kBeginDrain,
        kRecordRemoval,  // Of a node that was draining already.
        kEndDrain,
        kLeave,  // The removal or demotion itself.
        kDeclareSize,
        // Send TransferLeadership without a target. A leader that lost its vote would cause an election.
        kHandOver,
        // Wait, and ask again.
        kAwaitLeader,
        kAwaitChange,  // Another membership change is in progress.
        kAwaitCount,   // The leader has not counted the chunks since the last change.
        kAwaitChunks,
        kAwaitReplicas,  // Of tables, buckets and search shards.
        // Give up.
        kNotMember,
        kNotDraining,  // The drain was cancelled.
        kImpossible,
    };

    bool is_change() const { return kind >= Kind::kPromoteStandby && kind <= Kind::kDeclareSize; }
    bool awaits_data() const { return kind >= Kind::kAwaitCount && kind <= Kind::kAwaitReplicas; }
    bool is_refusal() const { return kind >= Kind::kNotMember; }

    Kind kind = Kind::kDone;
    std::string why = {};  // Of a wait or a refusal.
    pb::ChangeMembership change = {};
    DrainStage stage = DrainStage::kNotBegun;
};

// The leader may still refuse a change, for example because it would leave no quorum or the standby has not caught up.
//
// A leader of an earlier release has no report on ranges (status.groups), and a node that is down reports no replicas.
// No node then counts as drained unless the caller passes `groups`, the root group's list, read after the status.
MembershipStep next_step(const pb::ClusterStatus& status, const MembershipGoal& goal,
                         const std::vector<pb::Group>* groups = nullptr);

// The next step of a removal that the root log records.
MembershipStep next_step(const pb::ClusterStatus& status, const pb::PendingRemoval& removal);

// What the leader can do now for any recorded removal: a step of the kind kLeave or kHandOver, or nothing. Raft refuses
// the change if the configuration is no longer that of `status`, as after a cancellation.
std::optional<MembershipStep> next_recorded_step(const pb::ClusterStatus& status);

}  // namespace sandstore
