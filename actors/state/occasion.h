// Who asks for a change of a replicated state, and when.
#pragma once

#include <cstdint>

namespace sandstore {

// The leader's pb::CodingPolicy.
struct AutoCoding {
    uint32_t data = 0;  // What `auto` stands for. 0: replicas.
    uint32_t parity = 0;
    bool is_default = false;
    uint32_t promised = 0;
};

struct Occasion {
    uint64_t time_us = 0;   // Wall clock of the leader at the proposal: what inodes record.
    uint64_t clock_us = 0;  // The cluster's clock: what ages are measured by.
    uint32_t uid = 0;
    uint32_t gid = 0;
    uint64_t chunk_commit_window_us = 0;
    uint64_t index = 0;  // Of the entry in the log,
    uint64_t term = 0;   // and its term. 0: not known.
    uint64_t session = 0;
    uint32_t umask = 0;
    uint32_t level = 0;       // The log's feature level, when it is 4 or higher (actors/raft/feature_level.h).
    bool has_caller = false;  // The cluster has identities: owners and access control lists protect something.
    // The leader's admission control; see pb::Command.
    uint64_t history_bytes_max = 0;
    uint64_t memory_room_bytes = UINT64_MAX;
    bool inline_full = false;
    uint32_t default_copies = 0;  // See pb::Command. 0 below feature level 12.
    uint64_t new_inode = 0;       // Not 0: the reserved number of the file that is created.
    bool journal_full = false;    // See pb::Command.
    AutoCoding auto_coding = {};
};

}  // namespace sandstore
