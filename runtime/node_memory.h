// The memory account of a node: one limit, from which each use of memory gets a share.
//
// A share is an upper bound, and the shares together exceed the limit. So a reservation must fit both its share and the
// memory that is still free, which is measured and therefore includes what nobody has reserved. As free memory runs
// out, caches shrink first; then reservations wait or fail. An eighth of each share is always granted, so that an
// overloaded service cannot stop another.
//
// Without a limit, as in clients and in the simulator, everything is granted at once. Actors must not use the account,
// because their behaviour has to be reproducible.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <coroutine>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string_view>

#include "runtime/thread_mutex.h"
#include "runtime/work_class.h"

namespace sandstore {

enum class MemoryUse : uint8_t {
    kState,           // Replicated state, which the ResourceMonitor limits.
    kClients,         // Frames and responses of the native protocol, which the MemoryBudget limits.
    kConnections,     // HTTP connections. The share applies to each port.
    kTransfers,       // Content of uploads and downloads through S3 and the REST API.
    kS3Requests,      // Listings, batches and other documents.
    kApiRequests,     // The same for the REST API and the web console.
    kEtcdRequests,    // Requests, responses and watches.
    kSearchRequests,  // Bodies and responses, with the copies made to parse and render them.
    kSearchWork,      // Queries, aggregations and fetches in progress.
    kSearchContexts,  // Scrolls and points in time, with the segments that they keep in memory.
    kIndexing,        // Documents that have not been flushed.
    kRaftLogs,        // Caches and indexes of all Raft logs, which the ResourceMonitor limits.
    kChunks,          // Chunks that wait for the disk, which the ChunkService limits.
    kSlowClients,     // Memory of other uses whose clients are not reading it (SlowClientMemory).
    kSearchCache,
    kS3Cache,
};
inline constexpr size_t kMemoryUses = static_cast<size_t>(MemoryUse::kS3Cache) + 1;

// What an HTTP connection takes with its buffers, its TLS state and a small request.
inline constexpr uint64_t kHttpConnectionBytes = 64 << 10;

std::string_view name_of(MemoryUse use);  // As in metrics: "search_cache".

class LoopStep;
class MemoryProbe;
class MemoryWait;

// Thread-safe, except where a function names the event loop.
class NodeMemory {
 public:
    static constexpr uint64_t kUnlimited = uint64_t{1} << 60;
    static constexpr uint64_t kSmallLimitBytes = uint64_t{512} << 20;

    void set_limit(uint64_t bytes);                 // Also derives the shares that have not been set.
    void set_share(MemoryUse use, uint64_t bytes);  // Overrides the derived share.
    uint64_t limit() const { return limit_; }
    uint64_t share(MemoryUse use) const { return account(use).share; }  // kUnlimited without a limit or an override.
    uint64_t used(MemoryUse use) const;                                 // Without what is set aside.
    uint64_t set_aside(MemoryUse use) const { return account(use).set_aside; }  // By SlowClientMemory.
    uint64_t used() const { return charged_ + uncharged_; }                     // By the whole process.
    uint64_t waits(MemoryUse use) const { return account(use).waits; }
    uint64_t refusals(MemoryUse use) const { return account(use).refusals; }

    bool squeezes_caches() const { return used() + cache_margin_bytes() > limit_; }
    // Caches have shrunk, and memory is still running out: flush buffers and work in small pieces.
    bool is_short() const;
    // Buffers that each connection has should be small: the node has little memory, or is short of it.
    bool prefers_small_buffers() const { return limit_ <= kSmallLimitBytes || is_short(); }
    // Only the guaranteed part of each share is granted.
    bool is_exhausted() const { return used() + reserve_bytes() > limit_; }

    // --- Shortages. Reservations report their own; a budget that has its own queue calls the first two functions.
    void note_shortage(MemoryUse use);  // A request waits or was refused. Repeat it each second while that lasts.
    void note_progress(MemoryUse use) { account(use).short_since_us = 0; }  // A large request was granted.
    // Whether other requests need the memory of this use, so that a stalled client must give up its part.
    bool is_contended(MemoryUse use) const;
    // Whether the use has been short of memory for `duration_us` without any progress.
    bool is_starved(MemoryUse use, uint64_t duration_us) const;

    // --- For the node's assembly, on the event loop.
    // Takes in the process's measured memory, reads the probes and resizes the caches.
    // `is_after_trim`: the allocator has just returned its free pages to the system.
    void sample(uint64_t resident_bytes, bool is_after_trim = false);
    // Whether a reservation has failed for lack of free memory since the last sample.
    bool has_denied() const { return denied_ != 0; }
    // Resumes the waiting coroutines whose memory has become free or whose time is up.
    void resume_waiters();
    bool has_waiters() const { return waiter_count_ != 0; }
    // `wake` is called from any thread when resume_waiters() is due. Set it before other threads use the account.
    void set_waker(std::function<void()> wake);

 private:
    friend class MemoryProbe;
    friend class SlowClientMemory;
    friend class MemoryReservation;
    friend class MemoryWait;

    struct Account {
        std::atomic<uint64_t> share = kUnlimited;
        std::atomic<uint64_t> used = 0;
        std::atomic<uint64_t> set_aside = 0;  // A part of `used`.
        std::atomic<uint64_t> waits = 0;
        std::atomic<uint64_t> refusals = 0;
        std::atomic<uint64_t> short_since_us = 0;  // Both by the steady clock. 0: no shortage.
        std::atomic<uint64_t> short_until_us = 0;
        bool is_overridden = false;
        std::list<MemoryWait*> waiters;  // By priority, then oldest first. For the event loop.
    };

    Account& account(MemoryUse use) { return accounts_[static_cast<size_t>(use)]; }
    const Account& account(MemoryUse use) const { return accounts_[static_cast<size_t>(use)]; }
    uint64_t reserve_bytes() const;
    uint64_t cache_margin_bytes() const { return reserve_bytes() / 4 * 7; }  // Caches leave this much free.
    uint64_t cache_allowance(MemoryUse use, uint64_t wanted_bytes) const;
    uint64_t cached_bytes() const { return used(MemoryUse::kSearchCache) + used(MemoryUse::kS3Cache); }
    bool try_take(MemoryUse use, uint64_t bytes);
    void take(MemoryUse use, uint64_t bytes);
    void give_back(MemoryUse use, uint64_t bytes);
    void wake();

    std::array<Account, kMemoryUses> accounts_;
    std::atomic<uint64_t> limit_ = kUnlimited;
    std::atomic<uint64_t> charged_ = 0;    // The sum over all accounts.
    std::atomic<uint64_t> uncharged_ = 0;  // What else was resident at the last sample.
    std::atomic<uint64_t> denied_ = 0;     // A reservation since that sample for which caches should make room.
    std::atomic<uint64_t> trims_ = 0;      // Samples that followed a trim.
    std::atomic<size_t> waiter_count_ = 0;
    std::atomic<bool> is_woken_ = false;
    ThreadMutex waker_mutex_;
    std::function<void()> wake_ GUARDED_BY(waker_mutex_);
    ThreadMutex probes_mutex_;
    std::list<MemoryProbe*> probes_ GUARDED_BY(probes_mutex_);
};

NodeMemory& node_memory();  // The account of this process.

// Bytes that are charged to one use until the reservation is destroyed. Any one thread may use or destroy it.
class MemoryReservation {
 public:
    static constexpr uint64_t kWaitUs = 5'000'000;

    // Charges `bytes` unconditionally.
    explicit MemoryReservation(MemoryUse use, uint64_t bytes = 0, NodeMemory& memory = node_memory());
    MemoryReservation(MemoryReservation&& other) noexcept;
    MemoryReservation& operator=(MemoryReservation&& other) noexcept;
    ~MemoryReservation() { resize(0); }

    uint64_t bytes() const { return bytes_; }
    // Never fails: for memory that is already allocated, or work that cannot be refused.
    void resize(uint64_t bytes);
    // Returns false, and changes nothing, if `bytes` more do not fit.
    [[nodiscard]] bool try_grow(uint64_t bytes);
    // The same for memory that only makes work faster. It leaves a quarter of the share to those who need it.
    [[nodiscard]] bool try_grow_optional(uint64_t bytes);
    // As try_grow(), for a caller that then refuses its request, which the metrics count.
    [[nodiscard]] bool grow_or_refuse(uint64_t bytes);
    // As grow_or_refuse(), but if free memory is lacking, it first blocks until caches have shrunk and the heap has
    // been trimmed, for at most a second. Not for the event loop, which does that work.
    [[nodiscard]] bool reclaim_or_refuse(uint64_t bytes);
    // `co_await` on the event loop waits, in order of arrival, until `bytes` more fit, and gives false after the
    // timeout. More than the whole share is granted as the whole share. The reservation must not move meanwhile.
    [[nodiscard]] MemoryWait grow_when_free(uint64_t bytes, uint64_t timeout_us = kWaitUs);
    // The same, but ahead of those waits: for work that is small, or that holds memory until it gets more.
    [[nodiscard]] MemoryWait grow_first(uint64_t bytes);

 private:
    friend class MemoryWait;

    NodeMemory* memory_;
    MemoryUse use_;
    uint64_t bytes_ = 0;
};

// The memory of a request that waits for its client. It is set aside: it counts against kSlowClients instead of its own
// share, so that no other request waits for it. A slow reader looks like a stopped one for seconds, so a client is
// disconnected only if that is impossible. For the event loop.
class SlowClientMemory {
 public:
    static constexpr uint64_t kCheckUs = 250'000;
    static constexpr uint64_t kStalledUs = 2'000'000;

    explicit SlowClientMemory(NodeMemory& memory = node_memory()) : memory_(memory) {}
    SlowClientMemory(const SlowClientMemory&) = delete;
    SlowClientMemory& operator=(const SlowClientMemory&) = delete;
    ~SlowClientMemory() { end_wait(); }

    // Call it every kCheckUs of the wait; counting calls keeps a pause of this node from counting against the client.
    // `bytes` are charged to `use` already, and 0 sets nothing aside. Returns false if the client must be disconnected.
    [[nodiscard]] bool may_wait(MemoryUse use, uint64_t bytes, bool has_moved);
    void end_wait();

    std::function<void()> on_set_aside;  // For an owner that counts the memory in a budget of its own.

 private:
    bool is_set_aside() const { return bytes_ != 0; }
    void resize(uint64_t bytes);

    NodeMemory& memory_;
    MemoryUse use_ = MemoryUse::kSlowClients;
    uint64_t bytes_ = 0;
    uint64_t stalled_us_ = 0;
};

// The result of MemoryReservation::grow_when_free(). Destroying the waiting coroutine cancels the wait.
class MemoryWait {
 public:
    MemoryWait(MemoryReservation* reservation, uint64_t bytes, uint64_t timeout_us, bool has_priority = false)
        : reservation_(reservation), bytes_(bytes), timeout_us_(timeout_us), has_priority_(has_priority) {}
    ~MemoryWait() { leave_queue(); }

    bool await_ready();
    void await_suspend(std::coroutine_handle<> waiter);
    bool await_resume() const { return is_granted_; }

 private:
    friend class NodeMemory;

    bool try_grant();
    void leave_queue();

    MemoryReservation* reservation_;
    uint64_t bytes_;
    uint64_t timeout_us_;
    bool has_priority_;
    bool is_granted_ = false;
    std::chrono::steady_clock::time_point deadline_;
    std::coroutine_handle<> waiter_;  // Not null while it is queued.
    std::list<MemoryWait*>::iterator place_;
    WorkClass work_class_ = current_work_class;
    std::shared_ptr<LoopStep> resumption_;
};

// Charges memory that its owner counts itself. At each sample, on the event loop, `measure` returns the bytes in use.
// A cache first shrinks to the allowance that it is given, and stays within it until the next call.
class MemoryProbe {
 public:
    using Measure = std::function<uint64_t(uint64_t allowance_bytes)>;

    MemoryProbe(MemoryUse use, Measure measure, NodeMemory& memory = node_memory());
    MemoryProbe(const MemoryProbe&) = delete;
    MemoryProbe& operator=(const MemoryProbe&) = delete;
    ~MemoryProbe();

 private:
    friend class NodeMemory;

    NodeMemory& memory_;
    const MemoryUse use_;
    const Measure measure_;
    MemoryReservation charge_;
};

}  // namespace sandstore
