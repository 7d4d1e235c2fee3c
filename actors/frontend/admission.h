// Admission control for mutations: which ones a group's leader still accepts when a replica is out of memory or disk
// space. The rule is the same for files, tables and buckets: whatever deletes data, or is needed to delete, read or
// keep existing data, is accepted.
#pragma once

#include <cstdint>
#include <string>

#include "messages/fs.pb.h"
#include "messages/raft.pb.h"
#include "runtime/features.h"

namespace sandstore {

// From this feature level on, a command may carry the leader's limits (pb::Command).
inline constexpr uint32_t kAdmissionLevel = feature::kAdmission;

// Whether the mutation may use the log's reserve on a full disk. `from_node`: a node sent it, not a client.
bool may_go_on_full_disk(const pb::Mutation& mutation, bool from_node);

// A split or merge holds rows twice for a while, in memory and on disk. `limits` are those of the group's leader.
bool has_room_to_split(const pb::GroupLimits& limits);
bool has_room_to_merge(const pb::GroupLimits& limits, uint64_t row_bytes);

// The memory limits of one group, as its FileService applies them.
class Admission {
 public:
    // What a proposal in flight has taken of the limits.
    struct Claim {
        uint64_t inline_bytes = 0;
        bool is_copy = false;
    };

    void set_limits(const pb::GroupLimits& limits) { limits_ = limits; }

    // Why the mutation must be refused with ENOSPC, naming the node and its limit. Empty: it may be proposed.
    std::string why_refused(const pb::Mutation& mutation, bool from_node) const;

    // The largest write whose content clients should store inline, given the setting of --inline-size.
    uint64_t inline_bytes_max(uint64_t setting) const;

    // Adds to the command the limits that only the state machine can apply, if the log's `feature_level` permits.
    // The claim must be released when the proposal has ended.
    Claim add_limits(uint32_t feature_level, pb::Command* command);
    void release(const Claim& claim);

 private:
    pb::GroupLimits limits_;
    uint64_t inline_bytes_in_flight_ = 0;
    uint64_t copies_in_flight_ = 0;
};

}  // namespace sandstore
