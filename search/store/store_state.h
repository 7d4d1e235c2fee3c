// The implementation of ShardStore. It keeps three views of the segments, which share readers and bitmaps: the current
// one, which writes change; the visible one, which a refresh replaces; and the committed one.
#pragma once

#include <atomic>
#include <memory>
#include <vector>

#include "runtime/thread_mutex.h"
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

    void remove(const Found& found, std::string_view id) REQUIRES(writer_mutex, mutex);
    void replace_view(std::vector<ShardSegment> segments, std::shared_ptr<WriteBuffer> buffer)
        REQUIRES(writer_mutex, mutex);
    std::shared_ptr<const ShardReader> snapshot() REQUIRES(writer_mutex, mutex);

    void seal_buffer() REQUIRES(writer_mutex);
    void spill() REQUIRES(writer_mutex);
    void commit(std::string_view user_data) REQUIRES(writer_mutex);
    std::vector<std::string> spilled_files() const REQUIRES(writer_mutex);

    // Runs `work`, which calls merge_files(), and returns false if that was cancelled.
    bool run_merges(const std::function<void()>& work) REQUIRES(merge_mutex);
    void merge_files(MergeRange range, const IsCancelled& is_cancelled) REQUIRES(merge_mutex);

    // How the writer reads the members of the same names without taking `mutex`.
    const std::shared_ptr<View>& own_view() const READS_UNDER(writer_mutex) { return view; }
    const std::shared_ptr<const ShardReader>& own_visible() const READS_UNDER(writer_mutex) { return visible; }
    const std::shared_ptr<const Commit>& own_committed() const READS_UNDER(writer_mutex) { return committed; }
    bool has_own_invisible_writes() const READS_UNDER(writer_mutex) { return has_invisible_writes; }

    BlockCache& cache;
    const StoreOptions options;
    const std::shared_ptr<StoreDirectory> directory;
    std::atomic<bool> is_abandoned = false;

    ThreadMutex merge_mutex;  // Guards no field: one merge runs at a time.
    mutable ThreadMutex writer_mutex;
    // Never held during disk operations. Changing the members below takes this and writer_mutex; reading takes either.
    mutable ThreadMutex mutex;
    std::shared_ptr<View> view GUARDED_BY(mutex);
    std::shared_ptr<const ShardReader> visible GUARDED_BY(mutex);
    std::shared_ptr<const Commit> committed GUARDED_BY(mutex);  // Null before the first commit.
    bool has_invisible_writes GUARDED_BY(mutex) = false;
    uint64_t merge_count GUARDED_BY(mutex) = 0;
    std::vector<std::string> unlisted_files GUARDED_BY(mutex);  // Changes without writer_mutex.

 private:
    std::shared_ptr<StoreFile> new_file(FileRecord::Kind kind);
    std::shared_ptr<const StoreFile> new_deletes_file(const ShardSegment& segment);
    ShardSegment merge_into(PagedWriter out, std::span<const ShardSegment> inputs,
                            const IsCancelled& is_cancelled = {});
    ShardSegment write_from_memory() REQUIRES(writer_mutex);
    void spill_visible() REQUIRES(writer_mutex);
    void write_commit(const std::shared_ptr<Commit>& commit, std::vector<ShardSegment> segments,
                      std::shared_ptr<WriteBuffer> buffer) REQUIRES(writer_mutex);
    bool is_commit_file_unchanged() REQUIRES(writer_mutex);

    std::atomic<uint64_t> next_file_number_ = 1;
    std::weak_ptr<const StoreFile> merged_file_ GUARDED_BY(mutex);  // An input of the last merge.
    // While it is set, commits only append segments, so a merge's indexes stay valid.
    bool is_merging_ GUARDED_BY(writer_mutex) = false;
    // Commits that failed, but may be on disk. Their files stay.
    std::vector<std::shared_ptr<const Commit>> doubtful_commits_ GUARDED_BY(writer_mutex);
};

}  // namespace sandstore::search
