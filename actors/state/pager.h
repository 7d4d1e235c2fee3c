// Moves the pages of one state machine between its PageCache and its database, through PORT_STATE.
//
// Reading: an operation runs in attempt(). If it misses, the pages are requested, and the operation must be run again
// from its start once is_ready(). Writing: a copy of the state is stored in portions, either to make its nodes
// evictable or as a checkpoint.
#pragma once

#include <deque>
#include <map>
#include <memory>

#include "actors/state/page_cache.h"
#include "actors/state/replicated_state.h"
#include "runtime/actor.h"

namespace sandstore {

class Counter;

// An operation that has missed, or with all members 0 one that has not.
struct PageWait {
    uint64_t operation = 0;
    uint64_t attempt = 0;
    PageMiss miss;
};

// The pages that a state, and all states that derive from it, can refer to: those of a checkpoint and all later ones.
struct PageBase {
    pb::Checkpoint checkpoint;
    uint64_t first_page = 0;
};

class Pager {
 public:
    static constexpr uint64_t kJobTimeoutUs = 300'000'000;

    struct Store {
        std::unique_ptr<ReplicatedState> state;
        ReplyTo asker = {};       // Gets the checkpoint in a StatePiece. Without one, no checkpoint is made.
        uint64_t first_page = 0;  // Not 0: what freeze() returned, and the checkpoint becomes the base.
        PageRef head = {};
        std::shared_ptr<pb::Checkpoint> result = {};  // Instead of an asker. It stays empty after a failure.
    };

    // `base.checkpoint` names the database, and has no page if that is new.
    Pager(PageBase base, Context& context);

    PageCache& cache() { return cache_; }
    const PageBase& base() const { return base_; }
    uint64_t database() const { return base_.checkpoint.database(); }

    // Returns false after a miss. Without `may_load` nothing is requested.
    template <typename Operation>
    bool attempt(PageWait* wait, bool may_load, Operation operation) {
        const uint64_t number = cache_.begin_attempt(wait->operation, may_load);
        try {
            operation();
        } catch (const PageMiss& miss) {
            *wait = {wait->operation == 0 ? number : wait->operation, number, miss};
            return false;
        }
        *wait = {};
        return true;
    }
    bool is_ready(const PageWait& wait) const {
        return wait.miss.load != cache_.next_load() && !loads_.contains(wait.miss.load);
    }
    void send_requests(Context& context);

    // Call it when a copy of the current state is made for store(). Returns the next page id.
    uint64_t freeze(bool for_checkpoint);
    void store(Store store) { stores_.push_back(std::move(store)); }
    bool is_storing() const { return !stores_.empty(); }
    bool can_store() const;
    // Continues, in batches of `batch_bytes`. Returns the copy of a store that has ended, to be discarded.
    std::unique_ptr<ReplicatedState> store_some(size_t batch_bytes, Context& context);
    void measure_dirty(ReplicatedState& current);
    void set_state_bytes(uint64_t bytes) { state_bytes_ = bytes; }  // For PageJob.state_bytes.

    bool on_reply(const Message& reply, Context& context);  // False: it is not the reply to one of its jobs.
    bool has_failed_jobs() const { return has_failed_jobs_; }
    void retry(Context& context);
    const pb::Status& write_failure() const { return write_failure_; }  // OK again after a write has succeeded.
    bool is_writable() const { return write_failure_.code() == pb::STATUS_OK; }
    const std::string& damage() const { return damage_; }  // The latest reason for an unreadable page.
    void close(Context& context);                          // Fails the stores. The cache lives on.

    uint64_t dirty_bytes() const { return cache_.dirty_bytes + frozen_bytes_; }
    uint64_t written_bytes() const { return written_bytes_; }  // Before the next checkpoint.

 private:
    struct Load {
        PageCache::Load nodes;
        RequestId request = 0;  // 0: it has failed.
    };

    void send_load(Load* load, Context& context);
    void send_write(Context& context);
    void on_written(const pb::Status& status, Context& context);
    std::unique_ptr<ReplicatedState> end_store(const pb::Status& status, Context& context);

    PageCache cache_;
    PageBase base_;
    std::map<uint64_t, Load> loads_;  // By number.
    std::deque<Store> stores_;
    std::string batch_;  // The pages from sent_end_ on.
    bool is_batch_closed_ = false;
    Payload sent_;  // The pages from durable_end_ to sent_end_.
    RequestId write_request_ = 0;
    uint64_t durable_end_;
    uint64_t sent_end_;
    uint64_t frozen_bytes_ = 0;
    uint64_t state_bytes_ = UINT64_MAX;
    uint64_t written_bytes_ = 0;
    bool has_failed_jobs_ = false;
    pb::Status write_failure_;
    std::string damage_ = "a page does not match its checksum";
    Counter& read_pages_;
    Counter& written_bytes_total_;
};

}  // namespace sandstore
