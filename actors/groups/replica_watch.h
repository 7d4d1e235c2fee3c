// Tracks which of a node's table replicas do not count (runtime/replica_condition.h), for readiness and health.
// A plain object of the GroupHost. Its size and cost grow only with the number of replicas in trouble.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "messages/groups.pb.h"

namespace sandstore {

// The root log's entry from which a node knows of the replica. An adopted group keeps entries of a lost, longer log.
inline uint64_t assigned_at(const pb::Group& group, const pb::GroupReplica& replica) {
    return std::min(replica.since(), group.epoch());
}

class ReplicaWatch {
 public:
    using Groups = std::map<uint32_t, pb::Group>;

    // Elections and the start of a new group take less than this, and raise no alarm.
    static constexpr uint64_t kTransientUs = 5'000'000;
    // After this long, an intact replica without a leader no longer delays readiness: its range lacks other nodes.
    static constexpr uint64_t kLeaderPatienceUs = 10'000'000;
    // Per heartbeat and neighbour.
    static constexpr size_t kLeaderlessToldMax = 256;

    void set_node(std::string node) { node_ = std::move(node); }

    // The node has been assigned a replica of the group, or has stopped one that it will start again.
    void expect(uint32_t group, uint64_t now_us);
    // The replica is no longer assigned to the node.
    void forget(uint32_t group);
    // The replica is intact, but waits for `cluster recover-tables`. That does not keep the node from serving others.
    void set_aside(uint32_t group) { set_aside_.insert(group); }
    // A standby copy (`stands_by`) is sound without a vote, until end_standing_by().
    void on_state(uint32_t group, const pb::ReplicaState& state, uint64_t now_us, bool stands_by = false);
    void end_standing_by(uint32_t group, uint64_t now_us);
    // A data replica of a search shard has started. It is incomplete until on_copy_state() says otherwise, and counts
    // as starting until then. One that is being rebuilt votes and does not delay readiness, since that may take long.
    void expect_documents(uint32_t group) { incomplete_[group] = false; }
    void on_copy_state(uint32_t group, bool is_complete, bool is_rebuilding, uint64_t now_us);

    bool is_disk_full() const { return !disk_full_.empty(); }

    // Takes the root leader's list of all groups, read once after the start. Until then the node cannot know whether
    // it lacks replicas: an emptied disk has no trace of them.
    void on_assignments(const google::protobuf::RepeatedPtrField<pb::Group>& groups);
    bool knows_assignments() const { return assigned_index_.has_value(); }

    // `assigned` holds the node's groups as of the root log's entry `known_index`.
    pb::ReplicasHere report(const Groups& assigned, uint64_t known_index, uint64_t now_us);
    // Whether later reports can differ without any further event.
    bool changes_with_time() const { return !settled_ || !unsound_.empty(); }

    // Running replicas that may be waiting for a sleeping leader, by the other nodes of their groups. Successive calls
    // rotate through them if there are too many.
    std::map<std::string, std::vector<uint32_t>> next_to_wake(const Groups& assigned);

 private:
    struct Unsound {
        pb::ReplicaCondition condition = pb::REPLICA_STARTING;
        uint64_t since_us = 0;
        bool was_sound = false;
        bool needs_leader = false;         // It runs and knows none.
        bool only_opens_segments = false;  // For Raft it is sound.
    };

    const pb::GroupReplica* own_replica(const pb::Group& group) const;
    bool delays_readiness(const pb::Group& group, const Unsound& replica, uint64_t now_us) const;

    std::string node_;
    std::map<uint32_t, Unsound> unsound_;
    std::set<uint32_t> disk_full_;
    std::map<uint32_t, bool> incomplete_;  // Data replicas of shards, and whether they are being rebuilt.
    std::set<uint32_t> set_aside_;
    std::set<uint32_t> sound_without_vote_;
    std::optional<uint64_t> assigned_index_;  // The last entry that gave this node a replica before it started.
    bool settled_ = false;
    uint32_t woken_last_ = 0;
};

}  // namespace sandstore
