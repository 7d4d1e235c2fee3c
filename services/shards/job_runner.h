// Carries out ShardJobs (messages/search.proto) on the shards of one node. The real port calls it from worker threads,
// and the simulated one directly.
#pragma once

#include <functional>
#include <map>
#include <memory>

#include "runtime/message.h"
#include "runtime/thread_mutex.h"
#include "search/store/block_cache.h"
#include "search/store/store_options.h"
#include "services/shards/disk_file_system.h"

namespace sandstore::search {

class IndexingMemory;
class Shard;

class JobRunner {
 public:
    static constexpr uint64_t kIndexingBytesDefault = uint64_t{512} << 20;

    // `indexing_bytes` is the limit of the IndexingMemory (search/shard/indexing_memory.h).
    JobRunner(DiskFileSystem::Execute disk, uint64_t cache_bytes, const StoreOptions& options = {},
              uint64_t indexing_bytes = kIndexingBytesDefault);
    ~JobRunner();

    // Whether the job changes its shard. Such jobs of one group must run one at a time, in the order sent. All others
    // may run at any time.
    static bool is_ordered(const Message& job);

    // Blocks, and returns the ShardJobDone. Thread-safe. `is_expired` ends a search or a merge early; it may be empty.
    Message run(const Message& job, const std::function<bool()>& is_expired,
                const std::function<int64_t()>& clock_ms = {});

    BlockCache::Stats cache_stats() const { return cache_.stats(); }
    uint64_t limit_cache(uint64_t bytes) {  // Returns its size afterwards.
        cache_.set_limit(bytes);
        return cache_.stats().bytes;
    }
    uint64_t indexing_bytes_used() const;  // Thread-safe.

 private:
    struct Turn;

    void run_on_directory(Turn* turn);
    void run_on_shard(Shard* shard, Turn* turn);
    void salvage_replica(Turn* turn);
    void use_copy(Turn* turn);
    void limit_recent_values(int64_t wall_ms);
    std::shared_ptr<Shard> find(uint32_t group);
    void open(uint32_t group);
    void close(uint32_t group);

    DiskFileSystem files_;
    BlockCache cache_;
    const StoreOptions options_;
    const std::unique_ptr<IndexingMemory> indexing_memory_;
    ThreadMutex mutex_;
    std::map<uint32_t, std::shared_ptr<Shard>> shards_ GUARDED_BY(mutex_);
};

}  // namespace sandstore::search
