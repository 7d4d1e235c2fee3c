// PORT_SEARCH on a real node: runs the engine's jobs (messages/search.proto) on worker threads.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "services/shards/worker_pool.h"

namespace sandstore {
class DiskCipher;
class EventRuntime;
struct FaultPoints;
}  // namespace sandstore

namespace sandstore::search {

struct ShardServiceOptions {
    std::string data_directory;
    std::shared_ptr<DiskCipher> cipher;   // As for the log's disk port: cipher_for_directory(). Null: no encryption.
    const FaultPoints* faults = nullptr;  // Outlives the runtime.
    uint64_t cache_bytes = uint64_t{128} << 20;     // At least 1 MiB. Below the default, replicas also flush sooner.
    uint64_t indexing_bytes = uint64_t{512} << 20;  // For the documents of all shards that are not in files yet.
    uint64_t scrub_bytes_per_s = 0;                 // 0: segments are not verified in the background.
    bool scrub_auto = false;                        // As in actors/log/scrub_rate.h.
};

// Adds the ShardService actor and its port to a node that has not started yet. The port shares `pool`, and stops it
// when the runtime is destroyed. Throws std::runtime_error if the data directory cannot be opened.
void add_shard_service(EventRuntime& runtime, std::shared_ptr<WorkerPool> pool, const ShardServiceOptions& options);

}  // namespace sandstore::search
