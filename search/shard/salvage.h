// Builds a replica's store from the documents that survive in its own files and in the remains of other replicas.
//
// Replicas agree on documents and their sequence numbers, and store them in that order. So what one replica cannot read
// is a range of sequence numbers, and nothing is lost unless such a range is missing on all of them. The result is then
// the state of the oldest commit that the log still continues, and the replica goes on as after a copy.
//
// Otherwise a forced salvage starts a new history from the newest documents and the log's tail. Its batches are
// numbered far above all earlier ones, so every other replica has to copy it.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "search/shard/replica_files.h"
#include "search/shard/shard.h"

namespace sandstore::search {

struct SalvageRequest {
    uint64_t dropped = 0;       // The log has the batches from here
    uint64_t batches = 0;       // up to here.
    bool has_diverged = false;  // The replica's own files are of another history than the log.
    bool is_forced = false;
    // With is_forced: the index's definition, and the batches in the log.
    std::string_view definition;
    std::span<const std::string_view> tail;
};

struct SalvageResult {
    bool has_copy = false;  // For ReplicaFiles::use_copy(). Otherwise the replica's files are intact after all.
    std::string loss;       // For the operator. Empty: nothing is lost.
};

// The replica must be closed; its files stay unchanged. Throws corrupt() if documents would be lost and the request is
// not forced, or if there are no files to read; also the errors of BatchIndexer.
SalvageResult salvage(FileSystem& files, BlockCache& cache, IndexingMemory& memory, const StoreOptions& options,
                      const ReplicaFiles& replica, const SalvageRequest& request, const JobInputs& inputs);

}  // namespace sandstore::search
