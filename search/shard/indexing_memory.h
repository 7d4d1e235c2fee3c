// The memory that all shards of a node may use for documents that are not in files yet. When it is used up, the writer
// that notices makes the largest stores spill (ShardStore::spill), so the bound also holds within a batch. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <vector>

#include "runtime/thread_mutex.h"
#include "search/base/error.h"
#include "search/mapping/mapping.h"
#include "search/store/shard_store.h"

namespace sandstore::search {

class IndexingMemory {
 public:
    // What one store takes. The store and the IndexingMemory must outlive it.
    class Account {
     public:
        Account(IndexingMemory& memory, ShardStore& store);
        Account(const Account&) = delete;
        Account& operator=(const Account&) = delete;
        ~Account();

        void update();  // Measures the store again.
        void set_recent_bytes(uint64_t bytes) { memory_.recent_bytes_ += bytes - recent_bytes_.exchange(bytes); }

     private:
        friend class IndexingMemory;

        IndexingMemory& memory_;
        ShardStore& store_;
        ThreadMutex update_mutex_;  // Guards no field: it keeps an older measurement from replacing a newer one.
        std::atomic<uint64_t> bytes_ = 0;
        std::atomic<uint64_t> recent_bytes_ = 0;
    };

    explicit IndexingMemory(uint64_t bytes_max) : bytes_max_(bytes_max) {}
    static IndexingMemory& unlimited();

    uint64_t bytes_max() const { return bytes_max_; }
    uint64_t used_bytes() const { return used_bytes_; }
    // The shards' RecentValues. They may take half of the limit from the stores; the shards' owner enforces that.
    uint64_t recent_bytes() const { return recent_bytes_; }
    uint64_t recent_bytes_max() const;

    // Spills stores while more than the limit is in use. If that fails, it throws the disk's error as a 429.
    void make_room();

    // Calls `work(DocumentMemory*)` to check or index one document, and returns false if that needs more than
    // `document_bytes_max`. A large document gets a second call, and only one such call runs at a time.
    template <typename Work>
    bool run_document(uint64_t document_bytes_max, const Work& work) {
        if (fits(bytes_max_ / kSmallDocumentShare, work)) return true;
        const MutexLock lock(large_document_mutex_);
        return fits(document_bytes_max, work);
    }

 private:
    static constexpr uint64_t kSmallDocumentShare = 8;

    template <typename Work>
    static bool fits(uint64_t bytes_max, const Work& work) {
        DocumentMemory memory{bytes_max};
        try {
            work(&memory);
        } catch (const Error&) {
            if (!memory.is_exceeded) throw;
        }
        return !memory.is_exceeded;
    }

    const uint64_t bytes_max_;
    std::atomic<uint64_t> used_bytes_ = 0;
    std::atomic<uint64_t> recent_bytes_ = 0;
    ThreadMutex large_document_mutex_;  // Guards no field: see run_document().
    ThreadMutex accounts_mutex_;        // Held while stores spill, so other writers wait instead of adding more.
    std::vector<Account*> accounts_ GUARDED_BY(accounts_mutex_);
};

}  // namespace sandstore::search
