// The documents of one replica of a shard: a write buffer, segments in memory, and segment files that a commit names.
// It has no write-ahead log. After a crash it holds exactly the last commit, and the caller replays the later writes.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "search/base/document.h"
#include "search/base/file_system.h"
#include "search/store/block_cache.h"
#include "search/store/shard_reader.h"
#include "search/store/store_options.h"

namespace sandstore::search {

// A commit whose files stay on disk while this object or a copy of it lives, so that they can be copied.
struct HeldCommit {
    std::string user_data;
    std::string commit_bytes;              // For ShardStore::install(). About 30 bytes per file, plus the user data.
    std::vector<FileSystem::Entry> files;  // Names within the store's directory; without the commit file.
    std::shared_ptr<const void> hold;
};

struct StoreStats {
    uint64_t documents = 0;  // Live ones, including those that are not refreshed yet.
    uint64_t file_segments = 0;
    uint64_t memory_segments = 0;
    uint64_t disk_bytes = 0;  // Of the last commit's files.
    uint64_t merges = 0;      // Of files, since the store was opened.
};

// What the disk allows merges.
struct MergeSpace {
    bool is_short = false;          // Segments are rewritten for only a few deleted documents.
    uint64_t merged_bytes_max = 0;  // Lowers the limit of StoreOptions, unless it is 0.
};

// Every function is thread-safe. Those under "Writing" wait for each other, and so do merges; a merge holds up writing
// only while it commits. Failures are Errors: corrupt() for damaged files, and those of the FileSystem. A call that
// throws leaves the store's documents and its last commit unchanged, and the store usable.
class ShardStore {
 public:
    using IsCancelled = std::function<bool()>;

    enum class Unlisted : uint8_t { kRemove, kKeep };

    // Opens the last commit, if there is one, and removes or keeps all other files in `directory`. Creates nothing
    // until the first commit or spill. `files` and `cache` must outlive the store, its readers and its held commits.
    ShardStore(FileSystem& files, BlockCache& cache, std::string directory, const StoreOptions& options = {},
               Unlisted unlisted = Unlisted::kRemove);
    ~ShardStore();  // Commits nothing. Readers stay usable while their files exist.

    // Of the last commit. No value if there is none, and the store therefore opened empty.
    std::optional<std::string> user_data() const;

    // Writing.

    // Adds the document after all others, and deletes any other with its id. `is_new_id` promises that there is none,
    // which saves the lookup; the call then reads no file.
    void put(const StoredDocument& document, const IndexedDocument& indexed, bool is_new_id = false);
    bool remove(std::string_view id);  // Returns whether the document existed.
    // Makes all writes so far visible to reader(). Never writes to the disk or fails. Free if nothing has changed.
    void refresh();
    // Makes all writes so far durable, together with `user_data`. Does not change which documents reader() sees.
    void commit(std::string_view user_data);
    // Frees what spillable_bytes() counts, by writing it to files. The next commit adopts them; until then they are
    // not durable. Does not change which documents reader() sees.
    void spill();
    // A view of all writes so far. Does not change which documents reader() sees.
    std::shared_ptr<const ShardReader> realtime_reader();

    // Reading.

    std::shared_ptr<const ShardReader> reader() const;  // As of the last refresh, or of opening. Never null.
    // These two are realtime: they see every write that has returned.
    std::optional<DocumentVersion> lookup(std::string_view id) const;
    std::optional<StoredDocument> get(std::string_view id) const;

    // These four read no file, and wait for no disk operation.
    // What a commit would free: the write buffer and the segments in memory.
    uint64_t uncommitted_bytes() const;
    // The write buffer with the memory that writing it takes, and the segments in memory, also those of reader().
    uint64_t spillable_bytes() const;
    // All memory outside the BlockCache, except what only readers older than reader() hold.
    uint64_t memory_bytes() const;
    StoreStats stats() const;

    // Merging. It covers committed segments only, and commits its result with the last commit's documents and user
    // data. `is_cancelled` is polled often; once it returns true, the merge removes its output and returns false.

    // Whether merge() has work: segments to merge, or files to remove that the last reader or hold has released. Ask
    // after commits and merges, and now and then. Reads no file.
    bool wants_merge(const MergeSpace& space = {}) const;
    bool merge(const IsCancelled& is_cancelled = {}, const MergeSpace& space = {});  // Does at most one merge.
    bool pins_merged_files() const;  // Whether a reader or a hold still keeps the input of the last merge on disk.
    // Leaves at most `segments_max` files, none with committed deletes. With 0, only expunges the deletes.
    bool force_merge(uint32_t segments_max, const IsCancelled& is_cancelled = {});

    // Copying and checking.

    std::optional<HeldCommit> hold_commit() const;  // No value before the first commit.
    // Completes a copy. The caller has written each of HeldCommit::files into `directory`, which has no commit and no
    // open store. This checks every checksum, syncs the files, and writes the commit file last.
    static void install(FileSystem& files, const std::string& directory, std::string_view commit_bytes);
    // Reads the commit file and every page of its files from disk, past the cache. Throws corrupt() for any damage.
    void verify() const;

    // The segment and deletes files that opening has kept. A crash leaves such files, and so does a lost commit file.
    bool has_unlisted() const;
    void remove_unlisted();
    std::vector<std::string> spilled_files() const;  // Those that no commit has adopted.

    // Call before erasing or refilling the directory. Once it returns, the store and its readers never write or remove
    // a file. Whatever needs the disk, a running merge included, fails with already_closed_exception (503).
    void abandon();

 private:
    class State;
    std::unique_ptr<State> state_;
};

}  // namespace sandstore::search
