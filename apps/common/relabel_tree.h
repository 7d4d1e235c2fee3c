// Gives existing chunks the replication factor that their files ask for (actors/fs/protection.h). The cluster then adds
// or removes replicas in the background. Each chunk is one small change, so the work may be interrupted at any point;
// another call does only what is left.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "client/client.h"

namespace sandstore {

struct RelabelFailure {
    std::string path;
    ClientStatus status;
};

struct Relabeled {
    uint64_t files = 0;                    // That were looked at,
    uint64_t chunks = 0;                   // and their chunks that got another number.
    uint64_t kept = 0;                     // Chunks that keep their factor for the sake of another owner.
    std::vector<RelabelFailure> failures;  // The first hundred.
};

// Converts the file at `path`, or all files below that directory. Snapshots, trash and object content below it are only
// raised. Lowering a shared chunk takes one scan of all files, to find its other owners.
Relabeled relabel_tree(Client& client, const std::string& path);

// Calls `visit` with each page of the mismatches of all files. Fails with EOPNOTSUPP if the leader is too old.
ClientStatus scan_mismatches(Client& client, bool only_weak, const std::function<void(const pb::Mismatches&)>& visit);

// Raises the chunks of the weak mismatches in `page`, and waits for the result. Adds their number to `raised`.
ClientStatus raise_weak_chunks(Client& client, const pb::Mismatches& page, uint64_t* raised);

}  // namespace sandstore
