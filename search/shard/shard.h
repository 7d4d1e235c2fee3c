// One open replica of a shard: its store, the state that follows from its batches, and what readers hold. Safe to use
// from several threads; decide(), apply() and flush() wait for each other. Failures are Errors, as in ShardStore.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/thread_mutex.h"
#include "search/phases/shard_searcher.h"
#include "search/shard/indexing_memory.h"
#include "search/shard/operations.h"
#include "search/shard/shard_state.h"
#include "search/store/shard_store.h"

namespace sandstore::search {

// The inputs of one job that do not come from the shard.
struct JobInputs {
    int64_t wall_ms = 0;
    uint64_t random = 0;
    std::function<bool()> is_expired;        // Empty: never.
    std::function<int64_t()> clock_ms = {};  // Monotonic, for a search's own `timeout`. Empty: it has no effect.
};

struct ShardProgress {
    uint64_t applied = 0;  // Batches.
    uint64_t history = 0;
    uint64_t durable = 0;
    uint64_t unflushed_bytes = 0;
};

class Shard {
 public:
    static constexpr int64_t kHoldMs = 60'000;  // Of an export or a copy that is not continued.
    static constexpr size_t kHoldsMax = 16;
    static constexpr uint64_t kFilePartBytes = uint64_t{2} << 20;
    static constexpr const char* kCopiedCommit = "copied-commit";  // The name of HeldCommit::commit_bytes in a copy.

    // Opens the last commit, and keeps unlisted files. `files`, `cache` and `memory` must outlive the shard.
    Shard(FileSystem& files, BlockCache& cache, std::string directory, const StoreOptions& options,
          IndexingMemory& memory = IndexingMemory::unlimited());

    struct Decision {
        std::vector<std::string> responses;  // Encoded ShardResponses, for at least the first request.
        std::string batch;                   // Its id is JobInputs::random. Empty: nothing has to be logged.
        bool refreshes = false;
    };
    // Throws 429 if the IndexingMemory is full and cannot be freed.
    Decision decide(std::span<const std::string_view> requests, const JobInputs& inputs);
    // Throws LogDiverged unless this is the next batch of the shard's history. After any failure, close the shard.
    void apply(std::string_view batch, int64_t wall_ms);
    void flush();
    // The last refresh keeps the files that flushes and merges have replaced since. This refreshes if that is due, or
    // if `needs_space`.
    void release_replaced_files(int64_t wall_ms, bool needs_space);
    ShardProgress progress() const;

    struct RecentAges {
        int64_t tombstone_ms = 0;
        int64_t reply_ms = 0;
    };
    struct RecentSizes {
        uint64_t tombstone_bytes = 0;
        uint64_t reply_bytes = 0;
    };
    // Summarizes the tombstones and replies (ShardState) that are older than `ages`, and adds the others to `*left`.
    void forget_older(const RecentAges& ages, int64_t wall_ms, RecentSizes* left);

    // Answers an encoded ShardRequest other than a write. Throws only if the shard's files are damaged.
    std::string serve(std::string_view request, const JobInputs& inputs);

    // For a replica that is being rebuilt. hold_files() returns the number of batches in the files, and keeps them
    // readable under `hold`.
    uint64_t hold_files(uint64_t hold, int64_t wall_ms, std::vector<FileSystem::Entry>* files);
    std::string read_held_file(uint64_t hold, const std::string& name, uint64_t offset, int64_t wall_ms);

    void expire(int64_t wall_ms);  // Releases the readers and files whose time has passed.
    bool has_contexts() const;

    ShardStore& store() { return store_; }

 private:
    struct Hold {
        int64_t until_ms = 0;
        std::shared_ptr<const HeldCommit> commit;   // Of a copy,
        std::shared_ptr<const ShardReader> reader;  // or of an export.
    };

    bool learn_definition(const ShardRequest& request);
    IndexPointer keep_newest(std::string_view encoded);
    IndexPointer newest_definition() const;
    void refresh_if_due(int64_t wall_ms);
    void refresh() REQUIRES(writer_mutex_);
    void publish_progress(uint64_t durable, uint64_t unflushed_bytes) REQUIRES(writer_mutex_);

    // shard_requests.cc
    std::string answer(const ShardRequest& request, const JobInputs& inputs);
    GetReply get(const GetRequest& request, int64_t wall_ms);
    ShardStats stats(int64_t wall_ms);
    VerifyReply verify();
    ExportReply export_page(const ExportRequest& request, const JobInputs& inputs);
    void add_hold(uint64_t id, Hold hold);
    Hold renew_hold(uint64_t id, int64_t wall_ms);

    FileSystem& files_;
    const std::string directory_;
    ShardStore store_;
    IndexingMemory& indexing_memory_;
    IndexingMemory::Account indexing_account_{indexing_memory_, store_};
    ShardSearcher searcher_;

    ThreadMutex writer_mutex_;
    ShardState state_ GUARDED_BY(writer_mutex_);
    bool is_within_batch_ GUARDED_BY(writer_mutex_) = false;
    // 0: everything is visible. It changes under `writer_mutex_`, but readers look without it.
    std::atomic<int64_t> unrefreshed_since_ms_ = 0;
    std::atomic<bool> is_refresh_wanted_ = false;

    mutable ThreadMutex mutex_;                   // Never held during I/O.
    IndexPointer definition_ GUARDED_BY(mutex_);  // The newest one seen, in the log or in a request.
    ShardProgress progress_ GUARDED_BY(mutex_);
    ShardStats counters_ GUARDED_BY(mutex_);
    std::map<uint64_t, Hold> holds_ GUARDED_BY(mutex_);
};

}  // namespace sandstore::search
