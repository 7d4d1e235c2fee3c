// What the MountActor holds for a directory in which no other client can add or miss a name
// (docs/design/write-paths.md).
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <unordered_set>

#include "runtime/crc32c.h"

namespace sandstore {

// Reading this extended attribute waits for all deferred files of the mount, and then fails with ENODATA.
inline constexpr const char* kFlushAttribute = "system.sandstore.flush";

struct Delegation {
    enum class Phase : uint8_t {
        kHeld,
        kEnding,    // Its deferred files are being committed.
        kReturning  // KeepFiles tells the cluster.
    };

    // The cluster itself creates the trash.
    bool may_have(const std::string& name) const {
        return name_hashes.contains(crc32c(name)) || name == ".trash" || name == ".snapshots";
    }
    void add_name(const std::string& name) { name_hashes.insert(crc32c(name)); }

    Phase phase = Phase::kHeld;
    uint64_t until_us = 0;    // The mount relies on it until then, which is well before the cluster ends it.
    uint32_t caller_uid = 0;  // The files that this caller creates
    uint32_t caller_gid = 0;
    uint32_t owner_uid = 0;  // get this owner.
    uint32_t owner_gid = 0;
    std::unordered_set<uint32_t> name_hashes;  // Of all names that exist, and others. Never iterated.
    std::map<std::string, uint64_t> deferred;  // The inodes of the files that the cluster does not have yet.
};

}  // namespace sandstore
