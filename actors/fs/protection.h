// The protection that a file asks of its chunks. Clones, snapshots and S3 copies share chunks, and a file with hard
// links is in several directories, so a chunk can have several owners. From feature level 12 on, a chunk keeps the
// strongest protection that any of them asks for (namespace_protection.cc):
//
//   - An operation that gives a chunk another owner, or moves one, raises its replication factor if necessary.
//   - The factor is lowered only when all owners agree, and never while a snapshot holds the chunk.
//   - If a stripe has too little parity for an owner, the data fragments that this owner uses get replicas.
//   - A file is not erasure-coded with less parity than any of its directories asks for.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "actors/fs/file_coding.h"
#include "actors/state/occasion.h"
#include "messages/fs.pb.h"
#include "runtime/features.h"

namespace sandstore {

inline constexpr uint32_t kProtectionLevel = feature::kProtection;
inline constexpr int kOtherOwnersMax = 1024;  // In one ReplaceExtents. A chunk with more keeps its factor.

// Returns the number of replicas for a replication factor, in which 0 stands for the cluster's default.
constexpr uint32_t replicas_for(uint32_t factor, uint32_t default_copies) {
    return factor == 0 ? default_copies : factor;
}

// Returns the factor with more replicas, and the first one if both have the same number.
constexpr uint32_t stronger_factor(uint32_t first, uint32_t second, uint32_t default_copies) {
    return replicas_for(second, default_copies) > replicas_for(first, default_copies) ? second : first;
}

// The leader's defaults. They arrive with each command and query, so that all replicas decide alike.
struct StorageDefaults {
    uint32_t copies = 0;  // 0: the rules above do not apply yet.
    AutoCoding coding = {};

    // `setting` is the nearest on the way to the root, and `has_factor` whether a replication factor is set on it.
    AppliedCoding resolve(const FileCoding& setting, bool has_factor) const {
        const bool is_default = setting.data == 0 && !has_factor && coding.is_default;
        if (!is_default && setting != kAutoCoding) return {.scheme = setting, .narrows = coding.promised != 0};
        return {.scheme = {coding.data, coding.parity}, .is_auto = true, .is_default = is_default, .narrows = true};
    }
};

inline StorageDefaults defaults_of(const Occasion& when) {
    return {when.default_copies, when.auto_coding};
}

inline StorageDefaults defaults_of(const pb::Query& query) {
    const pb::CodingPolicy& policy = query.coding_policy();
    return {query.default_copies(),
            {policy.automatic().data(), policy.automatic().parity(), policy.is_default(), policy.promised()}};
}

struct Protection {
    uint32_t copies = 0;  // The replication factor of a replicated chunk.
    uint32_t parity = 0;  // The number of lost nodes that erasure-coded data must survive.
    uint32_t default_copies = 0;

    bool exceeds(const Protection& other) const {
        return parity > other.parity || stronger_factor(other.copies, copies, default_copies) != other.copies;
    }
};

// A walk that raises the chunks of a file or tree, in several turns. It ends before the next log entry is applied, so
// it is not part of the state.
struct ProtectionWalk {
    struct Position {
        uint64_t inode = 0;
        std::string after = {};  // In a directory.
        uint64_t offset = 0;     // In a file.
    };
    std::vector<Position> stack;  // Empty: no walk is in progress.
    uint64_t names = 0;           // Visited so far.
    StorageDefaults defaults;
};

}  // namespace sandstore
