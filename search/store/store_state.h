// The implementation of ShardStore. It keeps three views of the segments, which share readers and bitmaps: the current
// one, which writes change; the visible one, which a refresh replaces; and the committed one.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <vector>

#include "search/store/commit.h"
#include "search/store/merge_policy.h"
#include "search/store/shard_store.h"
#include "search/store/write_buffer.h"

namespace sandstore::search {

// The number of leading segments that are files. All others are in memory.
size_t count_file_segments(std::span<const ShardSegment> segments);

// Lock order: merge_mutex, writer_mutex, mutex.
class ShardStore::State {
 public:
    // The current view. Its list of segments is fixed; a refresh, commit or merge makes a new view. A replaced view
    // keeps its bitmaps as they were, so a lookup that is still using it sees a consistent recent state.
    struct View {
        // First those of the last commit, in the same order, then spilled files, then those in memory. `reader` may be
        // used without a lock.
        std::vector<ShardSegment> segments;
        std::vector<LiveDocs*> writable;      // Each segment's bitmap if only this view has it, otherwise null.
        std::shared_ptr<WriteBuffer> buffer;  // Null while it would be empty.
        uint64_t segment_docs = 0;            // With their nested objects.
    };
    struct Found {
        std::shared_ptr<const SegmentReader> segment;  // Null if the document is in the write buffer.
        size_t segment_index = 0;
        DocId doc = 0;
        DocumentVersion version;  // These two: only from the write buffer.
        std::string record;
    };

    State(FileSystem& files, BlockCache& block_cache, std::string path, const StoreOptions& store_options,
          Unlisted unlisted);

    // Needs no lock. Finds only live documents.
    std::optional<Found> find(std::string_view id, bool wants_record) const;
    std::shared_ptr<const Commit> last_commit() const;
    std::optional<MergeRange> next_merge(const MergeSpace& space) const;
    bool pins_merged_files() const;

    // These need writer_mutex and mutex.
    void remove(const Found& found, std::string_view id);
    void replace_view(std::vector<ShardSegment> segments, std::shared_ptr<WriteBuffer> buffer);
    std::shared_ptr<const ShardReader> snapshot();

    // These need writer_mutex.
    void seal_buffer();
    void spill();
    void commit(std::string_view user_data);
    std::vector<std::string> spilled_files() const;

    // Needs merge_mutex. Runs `work`, which calls merge_files(), and returns false if that was cancelled.
    bool run_merges(const std::function<void()>& work);
    void merge_files(MergeRange range, const IsCancelled& is_cancelled);

    BlockCache& cache;
    const StoreOptions options;
    const std::shared_ptr<StoreDirectory> directory;
    std::atomic<bool> is_abandoned = false;

    std::mutex merge_mutex;
    mutable std::mutex writer_mutex;
    // Never held during disk operations. Changing the members below takes this and writer_mutex; reading takes either.
    mutable std::mutex mutex;
    std::shared_ptr<View> view;
    std::shared_ptr<const ShardReader> visible;
    std::shared_ptr<const Commit> committed;  // Null before the first commit.
    bool has_invisible_writes = false;
    uint64_t merge_count = 0;
    std::vector<std::string> unlisted_files;  // Guarded by `mutex` alone.

 private:
    std::shared_ptr<StoreFile> new_file(FileRecord::Kind kind);
    std::shared_ptr<const StoreFile> new_deletes_file(const ShardSegment& segment);
    ShardSegment merge_into(PagedWriter out, std::span<const ShardSegment> inputs,
                            const IsCancelled& is_cancelled = {});
    ShardSegment write_from_memory();
    void spill_visible();
    void write_commit(const std::shared_ptr<Commit>& commit, std::vector<ShardSegment> segments,
                      std::shared_ptr<WriteBuffer> buffer);
    bool is_commit_file_unchanged();

    std::atomic<uint64_t> next_file_number_ = 1;
    // Guarded by writer_mutex.
    std::weak_ptr<const StoreFile> merged_file_;  // An input of the last merge. Under `mutex`.
    bool is_merging_ = false;  // While it is set, commits only append segments, so a merge's indexes stay valid.
    std::vector<std::shared_ptr<const Commit>> doubtful_commits_;  // Failed, but possibly on disk; their files stay.
};

}  // namespace sandstore::search
