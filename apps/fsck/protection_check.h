// fsck's part for weakened chunks: those that survive fewer failures than one of their files asks for
// (actors/fs/protection.h). Below feature level 12, any one owner of a shared chunk can lower its replication factor.
#pragma once

#include <json/json.h>

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "actors/chunk/chunk_key.h"
#include "apps/fsck/fsck_cluster.h"
#include "client/client.h"

namespace sandstore {

struct WeakenedChunk {
    uint64_t inode = 0;  // A file that asks for more.
    uint32_t replicas = 0;
    uint32_t wanted = 0;
    bool is_fragment = false;
    std::vector<std::string> paths;  // Some of the files that use it.
};

struct ProtectionReport {
    uint64_t weakened = 0;                       // Beyond the first thousand, each extent counts as a chunk.
    std::map<ChunkKey, WeakenedChunk> findings;  // The first thousand.
    // Extents with the cluster's default factor in a file that asks for more and shares nothing. They are no findings,
    // because `fs setcopies --new-only` leaves them on purpose.
    uint64_t unconverted = 0;
    ClientStatus status;  // Why the check is incomplete.
};

// The report is empty if the leader runs an earlier release; its status is then EOPNOTSUPP.
ProtectionReport check_protection(Client& client, FsckCluster& cluster);

// Raises the factor of all weakened chunks, prints what it did, and returns their number. The replicas follow in the
// background.
uint64_t restore_protection(Client& client);

void print_protection(const ProtectionReport& report, size_t findings_max);
Json::Value json_of_protection(const ProtectionReport& report);

}  // namespace sandstore
