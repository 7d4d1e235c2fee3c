// The decisions of a key rotation that the root log records (pb::KeyRotation). No I/O and no clock.
//
// `cluster rotate-keys` writes the record and sends the new keys to the members. From then on every node takes the
// step that the committed record asks for, and reports its pb::NodeKeyState. The root group's leader moves the record
// to its next stage when all members have taken the step of the present one.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "messages/cluster.pb.h"
#include "messages/raft.pb.h"

namespace sandstore {

bool is_unfinished(const pb::KeyRotation& record);

// Returns the members that have not taken the step of the record's stage, or are down. Skipped ones are left out.
std::vector<std::string> awaited_members(const pb::RaftConfiguration& members, const pb::ClusterStatus& status);

// Restarts the overlap, which then lasts for record->overlap_us().
void begin_overlap(pb::KeyRotation* record, uint64_t wall_us);

// What is left of the overlap, by one node's monotonic clock. It starts when the node sees the committed record, so it
// can end late but never early. After a restart it continues from the leader's last entry.
class OverlapCountdown {
 public:
    void observe(const pb::KeyRotation& committed, uint64_t now_us);
    std::optional<uint64_t> left_us(uint64_t now_us) const;  // Nothing: the record is not in its overlap.

 private:
    uint64_t attempt_ = 0;
    uint64_t number_ = 0;
    std::optional<uint64_t> end_us_;
};

enum class KeyStep : uint8_t { kNone, kSwitch, kNoteOverlap, kRetire };

// Returns what a node has to do next. `left_us` is from its OverlapCountdown.
KeyStep next_key_step(const pb::KeyRotation& committed, const pb::NodeKeyState& own, std::optional<uint64_t> left_us);

struct RotationLeader {
    const pb::NodeKeyState& keys;
    std::optional<uint64_t> left_us;  // From its OverlapCountdown.
    uint64_t wall_us = 0;
};

// Returns the record that the leader should propose, or nothing. A member that `status` lacks counts as down.
std::optional<pb::KeyRotation> next_rotation_record(const pb::RaftConfiguration& members,
                                                    const pb::ClusterStatus& status, const RotationLeader& leader);

// For Raft. Returns why `next` cannot replace the record of `members`, or "".
std::string problem_with_rotation_record(const pb::RaftConfiguration& members, const pb::KeyRotation& next);

// For Raft. Copies the record to the next configuration, and notes in it the members that this one removes.
void keep_rotation_record(const pb::RaftConfiguration& before, pb::RaftConfiguration* after);

}  // namespace sandstore
