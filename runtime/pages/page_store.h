// Carries out PageJobs (messages/pages.proto) on the databases of one node. The real port calls it from worker threads,
// and the simulated one directly.
//
// A database is the folder pages-NUMBER beside its group's snapshots, so whatever encrypts those or sets them aside
// covers it too.
#pragma once

#include <list>
#include <map>

#include "runtime/pages/page_collector.h"
#include "runtime/pages/page_stream.h"
#include "runtime/thread_mutex.h"

namespace sandstore {

// The folder of a database, relative to the data directory.
std::string page_database_folder(uint32_t group, uint64_t database);

struct PageStoreSizes {
    // From this size on, a database is marked again only for enough new garbage, or when the disk is filling up.
    uint64_t large_database_bytes = uint64_t{1} << 30;
    // For the table indexes of the root group's database, which is never split. It gets at least what others get.
    uint64_t root_index_bytes = 0;
};

class PageStore {
 public:
    // An open database takes up to this much memory.
    static constexpr uint64_t kDatabaseBytes = uint64_t{3} << 20;

    // New pages leave a quarter of `reserve_bytes` free, or 1/32 of a small disk, for the Raft log and for compactions.
    PageStore(ExecuteOnDisk disk, size_t open_databases_max, uint64_t reserve_bytes, PageStoreSizes sizes = {});

    // Blocks, and returns the PageJobDone. Thread-safe, but the jobs from WRITE on must come from one thread at a time.
    Message run(const Message& request);

 private:
    std::shared_ptr<PageDatabase> database(uint32_t group, uint64_t number);
    std::string run(const pb::PageJob& job, std::string_view payload, pb::PageJobDone* done);
    void import(const pb::PageJob& job, std::string_view payload, pb::PageJobDone* done);
    bool collect(const pb::PageJob& job);
    std::vector<uint64_t> list(uint32_t group);
    void drop(const pb::PageJob& job);
    void mirror(const pb::PageJob& job);
    struct Space {
        uint64_t free_bytes = UINT64_MAX;
        uint64_t reserve_bytes = 0;
    };
    Space space();
    void check_space(uint64_t bytes, uint64_t reserve_bytes_max = UINT64_MAX);
    pb::DiskReply execute(const DiskCall& call);

    std::atomic<bool> has_sync_failed_ = false;
    const ExecuteOnDisk disk_;
    const size_t open_databases_max_;
    const uint64_t reserve_bytes_;
    const PageStoreSizes sizes_;
    ThreadMutex mutex_;
    // By folder; most recently used first.
    std::list<std::pair<std::string, std::shared_ptr<PageDatabase>>> open_ GUARDED_BY(mutex_);
    std::map<uint64_t, PageImport> imports_;  // By database.
    std::map<uint64_t, PageCollector> collectors_;
    std::map<uint64_t, PageCollector::Leftover> leftovers_;  // Of the last collection.
};

}  // namespace sandstore
