// The pages of one replica, by id, in LevelDB. New pages have ascending ids, so their tables do not overlap and only
// erase() makes LevelDB rewrite anything.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "runtime/disk/page_format.h"
#include "runtime/pages/page_salvage.h"
#include "runtime/thread_mutex.h"

namespace leveldb {
class DB;
class WriteBatch;
}  // namespace leveldb

namespace sandstore {

// Thrown within this folder; the PageStore makes it the job's status.
struct PageFailure {
    pb::StatusCode code;
    std::string why;
};

// All functions block, open the database if necessary, and throw PageFailure. Reads are thread-safe, and neither write
// nor sync. Changes must come from one thread at a time, and are durable when they return.
class PageDatabase {
 public:
    // An open table holds its index in memory, and no file descriptor.
    static constexpr uint64_t kOpenTableBytes = uint64_t{12} << 10;
    static constexpr uint64_t kUsualOpenTables = 256;

    // `disk` must outlive it.
    PageDatabase(const ExecuteOnDisk& disk, std::string folder, uint64_t open_tables_max = kUsualOpenTables);
    ~PageDatabase();

    std::string get(uint64_t id);
    // Also verifies the page. The view points into `bytes`.
    PageView get(const PageRef& ref, std::string* bytes);
    // After a read has failed with CORRUPTED: what is left of the page. The caller must verify its checksum.
    std::optional<std::string> salvage(uint64_t id);
    uint64_t next_id(uint64_t used_id);  // Above `used_id` and all stored pages, also unreadable ones.
    // Intervals run from `first` to before `end`. Returns the first ids, up to pages of about `bytes_max` in all.
    std::vector<uint64_t> list(uint64_t first, uint64_t end, uint64_t bytes_max);
    // Verifies the pages on both sides of the interval that erase() may rewrite. A compaction that meets damage would
    // make the database refuse all later writes.
    void verify_around(uint64_t first, uint64_t end);
    uint64_t disk_bytes(uint64_t first, uint64_t end);  // An estimate.

    // Stores the pages of a payload (page_format.h). Page 1 creates the database.
    void put(uint64_t first_id, std::string_view payload);
    // Deletes the pages, and returns the space of all deleted pages of the interval to the file system.
    void erase(std::span<const uint64_t> ids, uint64_t first, uint64_t end);
    // Creates a database with the same pages in another folder. The two share their tables through hard links, if the
    // file system has these.
    void clone(const std::string& folder);
    // Stores a second copy of the pages nearest to `root`, on which all others depend, for salvage().
    void mirror(const PageRef& root);
    void remove_leftovers();  // Of a change that failed or was interrupted. Never throws.
    void destroy();           // Deletes the folder, also of a damaged database.

 private:
    enum class Access { kRead, kWrite, kCreate };

    SharedLock open(Access access = Access::kRead) RETURNS_SHARED_LOCK(mutex_);
    void open_for_writing();
    void open_exclusively(Access access) REQUIRES(mutex_);
    void copy_file(const std::string& from, const std::string& to, uint64_t bytes);
    void close() REQUIRES(mutex_);
    void commit(leveldb::WriteBatch* batch, Access access, const std::function<void()>& compact);
    void check(const leveldb::Status& status);

    DiskEnv env_;
    const std::string folder_;
    const int open_tables_max_;
    SharedMutex mutex_;  // Held exclusively to open and close.
    std::unique_ptr<leveldb::DB> db_ GUARDED_BY(mutex_);
    std::optional<PageSalvage> salvage_ GUARDED_BY(mutex_);
    uint64_t commits_ = 0;
};

}  // namespace sandstore
