#include "runtime/node_memory.h"

#include <algorithm>
#include <thread>
#include <utility>

#include "runtime/loop_scheduler.h"
#include "runtime/request_trace.h"

namespace sandstore {
namespace {

constexpr uint64_t kShareMebibyte = uint64_t{1} << 20;
constexpr uint64_t kGuaranteedShareDivisor = 8;
constexpr uint64_t kFirstReservationBytesMax = 4 * kShareMebibyte;  // Granted to an idle use, however small its share.
constexpr uint64_t kCacheFloorDivisor = 16;
constexpr uint64_t kCacheStepBytesMax = 32 * kShareMebibyte;  // Evicting more at once would hold up the loop.
constexpr uint64_t kUnchargedBytesMin = 16 * kShareMebibyte;  // The program itself.
constexpr std::chrono::seconds kReclaimTimeout(1);
constexpr std::chrono::milliseconds kReclaimPollInterval(2);

// A share is `sixteenths` of the limit, between the two bounds. The upper bound yields to a sixteenth of the limit, so
// every share grows with the machine.
struct ShareRule {
    std::string_view name;
    uint64_t sixteenths;
    uint64_t mebibytes_min;
    uint64_t mebibytes_max;
};

constexpr uint64_t kNoShareBound = NodeMemory::kUnlimited / kShareMebibyte;
constexpr std::array<ShareRule, kMemoryUses> kShareRules = {{
    {"state", 8, 1, kNoShareBound},
    {"clients", 2, 64, 256},
    {"connections", 2, 1, kNoShareBound},
    {"transfers", 3, 16, kNoShareBound},
    {"s3_requests", 1, 4, kNoShareBound},
    {"api_requests", 1, 4, kNoShareBound},
    {"etcd_requests", 2, 8, kNoShareBound},
    {"search_requests", 6, 3, kNoShareBound},
    {"search_work", 5, 1, kNoShareBound},
    {"search_contexts", 2, 1, kNoShareBound},
    {"indexing", 2, 8, kNoShareBound},
    {"raft_logs", 1, 1, kNoShareBound},
    {"chunks", 4, 32, 256},
    {"slow_clients", 4, 1, kNoShareBound},
    {"search_cache", 4, 1, 128},
    {"s3_cache", 1, 1, kNoShareBound},
}};

constexpr uint64_t kShortageRememberedUs = 3'000'000;  // Covers a client's pause before its retry.
constexpr uint64_t kLargeGrantBytes = 64 << 10;

uint64_t steady_clock_us() {
    return std::chrono::steady_clock::now().time_since_epoch() / std::chrono::microseconds(1);
}

}  // namespace

std::string_view name_of(MemoryUse use) {
    return kShareRules[static_cast<size_t>(use)].name;
}

NodeMemory& node_memory() {
    static auto* const memory = new NodeMemory;  // Never destroyed: threads may still release memory at exit.
    return *memory;
}

// --- The account

void NodeMemory::set_limit(uint64_t bytes) {
    limit_ = std::min(bytes, kUnlimited);
    for (size_t use = 0; use < kMemoryUses; ++use) {
        if (accounts_[use].is_overridden) continue;
        const ShareRule& rule = kShareRules[use];
        const uint64_t mebibytes = limit_ / 16 * rule.sixteenths / kShareMebibyte;
        const uint64_t mebibytes_max = std::max(rule.mebibytes_max, limit_ / 16 / kShareMebibyte);
        const uint64_t share = std::clamp(mebibytes, rule.mebibytes_min, mebibytes_max) * kShareMebibyte;
        accounts_[use].share = limit_ == kUnlimited ? kUnlimited : share;
    }
}

void NodeMemory::set_share(MemoryUse use, uint64_t bytes) {
    account(use).is_overridden = true;
    account(use).share = std::min(bytes, kUnlimited);
}

uint64_t NodeMemory::used(MemoryUse use) const {
    const uint64_t all = account(use).used;
    return all - std::min(all, set_aside(use));
}

// Kept free for the guaranteed parts of the shares, for growth between two samples, and for the kernel.
uint64_t NodeMemory::reserve_bytes() const {
    return std::min(limit_ / 5, 256 * kShareMebibyte + limit_ / 32);
}

bool NodeMemory::is_short() const {
    return used() + reserve_bytes() / 8 * 11 > limit_;
}

uint64_t NodeMemory::cache_allowance(MemoryUse use, uint64_t wanted_bytes) const {
    const uint64_t needed = used() + wanted_bytes + cache_margin_bytes();
    const uint64_t limit = limit_;
    const uint64_t own = used(use);
    const uint64_t allowance =
        needed <= limit ? own + (limit - needed) / 2 : own - std::min({own, needed - limit, kCacheStepBytesMax});
    return std::clamp(allowance, share(use) / kCacheFloorDivisor, share(use));
}

void NodeMemory::sample(uint64_t resident_bytes, bool is_after_trim) {
    // Reserved memory may not be allocated yet, and then hides as much of the uncharged memory.
    const uint64_t charged = charged_;
    uncharged_ = std::max(resident_bytes - std::min(resident_bytes, charged), kUnchargedBytesMin);
    const uint64_t wanted_bytes = denied_.exchange(0);
    const MutexLock lock(probes_mutex_);
    for (MemoryProbe* probe : probes_) {
        const uint64_t before = probe->charge_.bytes();
        const uint64_t now = probe->measure_(cache_allowance(probe->use_, wanted_bytes));
        probe->charge_.resize(now);
        // The measurement already includes this growth.
        if (now > before) uncharged_ -= std::min(now - before, uncharged_ - kUnchargedBytesMin);
    }
    if (is_after_trim) ++trims_;
}

bool NodeMemory::try_take(MemoryUse use, uint64_t bytes) {
    Account& own = account(use);
    const uint64_t share = own.share;
    for (uint64_t before = own.used;;) {
        if (bytes > share || before > share - bytes + own.set_aside) return false;
        const bool is_guaranteed =
            before + bytes <= share / kGuaranteedShareDivisor || (before == 0 && bytes <= kFirstReservationBytesMax);
        if (!is_guaranteed && used() + bytes + reserve_bytes() > limit_) {
            denied_ = bytes;
            return false;
        }
        if (own.used.compare_exchange_weak(before, before + bytes)) break;
    }
    charged_ += bytes;
    if (bytes >= kLargeGrantBytes) note_progress(use);
    return true;
}

void NodeMemory::take(MemoryUse use, uint64_t bytes) {
    account(use).used += bytes;
    charged_ += bytes;
}

void NodeMemory::give_back(MemoryUse use, uint64_t bytes) {
    account(use).used -= bytes;
    charged_ -= bytes;
    if (has_waiters()) wake();
}

// --- Shortages

void NodeMemory::note_shortage(MemoryUse use) {
    Account& own = account(use);
    const uint64_t now_us = steady_clock_us();
    if (own.short_until_us.exchange(now_us + kShortageRememberedUs) < now_us || own.short_since_us == 0)
        own.short_since_us = now_us;
}

// Search's responses are large and cannot wait, so its share counts before the first of them is refused.
bool NodeMemory::is_contended(MemoryUse use) const {
    return steady_clock_us() < account(use).short_until_us ||
           (use == MemoryUse::kSearchRequests && used(use) > share(use) / 2);
}

// A request that is too large by itself says nothing about the share.
bool NodeMemory::is_starved(MemoryUse use, uint64_t duration_us) const {
    const uint64_t since_us = account(use).short_since_us;
    const uint64_t now_us = steady_clock_us();
    return since_us != 0 && now_us >= since_us + duration_us && now_us < account(use).short_until_us &&
           (used(use) >= share(use) / 2 || is_exhausted());
}

bool SlowClientMemory::may_wait(MemoryUse use, uint64_t bytes, bool has_moved) {
    const bool was_set_aside = is_set_aside();
    resize(0);
    use_ = use;
    if (memory_.used(MemoryUse::kSlowClients) + bytes <= memory_.share(MemoryUse::kSlowClients) && !memory_.is_short())
        resize(bytes);
    if (is_set_aside() && !was_set_aside && memory_.has_waiters()) memory_.wake();
    if (is_set_aside() && on_set_aside) on_set_aside();
    stalled_us_ = has_moved ? 0 : stalled_us_ + kCheckUs;
    return stalled_us_ < kStalledUs || is_set_aside() || !(memory_.is_contended(use) || memory_.is_exhausted());
}

void SlowClientMemory::end_wait() {
    if (is_set_aside()) resize(0);
    stalled_us_ = 0;
}

void SlowClientMemory::resize(uint64_t bytes) {
    memory_.account(use_).set_aside += bytes - bytes_;
    memory_.account(MemoryUse::kSlowClients).used += bytes - bytes_;
    bytes_ = bytes;
}

// --- Waiting

void NodeMemory::set_waker(std::function<void()> wake) {
    const MutexLock lock(waker_mutex_);
    wake_ = std::move(wake);
}

void NodeMemory::wake() {
    if (is_woken_.exchange(true)) return;
    const MutexLock lock(waker_mutex_);
    if (wake_) wake_();
}

void NodeMemory::resume_waiters() {
    is_woken_ = false;
    const auto now = std::chrono::steady_clock::now();
    for (Account& own : accounts_) {
        // A resumed coroutine may queue again, and must not keep the loop here.
        for (size_t turns = own.waiters.size(); turns > 0 && !own.waiters.empty(); --turns) {
            MemoryWait& first = *own.waiters.front();
            if (!first.try_grant()) {
                if (now < first.deadline_) break;
                ++own.refusals;
            }
            const std::coroutine_handle<> waiter = first.waiter_;
            first.leave_queue();
            first.resumption_ = std::make_shared<LoopStep>();
            first.resumption_->post(first.work_class_, [waiter, request = first.work_class_.request] {
                current_work_class.request = request;
                waiter.resume();
            });
        }
    }
}

bool MemoryWait::await_ready() {
    const std::list<MemoryWait*>& waiters = reservation_->memory_->account(reservation_->use_).waiters;
    return (bytes_ == 0 || waiters.empty() || (has_priority_ && !waiters.front()->has_priority_)) && try_grant();
}

void MemoryWait::await_suspend(std::coroutine_handle<> waiter) {
    NodeMemory& memory = *reservation_->memory_;
    NodeMemory::Account& account = memory.account(reservation_->use_);
    waiter_ = waiter;
    deadline_ = std::chrono::steady_clock::now() + std::chrono::microseconds(timeout_us_);
    const auto next =
        has_priority_ ? std::ranges::find(account.waiters, false, &MemoryWait::has_priority_) : account.waiters.end();
    place_ = account.waiters.insert(next, this);
    ++account.waits;
    RequestTrace::begin_wait(work_class_.request, TimeUse::kMemory);
    ++memory.waiter_count_;
    memory.wake();  // Another thread may have released memory since await_ready().
}

bool MemoryWait::try_grant() {
    is_granted_ = reservation_->try_grow(std::min(bytes_, reservation_->memory_->share(reservation_->use_)));
    if (!is_granted_) reservation_->memory_->note_shortage(reservation_->use_);
    return is_granted_;
}

void MemoryWait::leave_queue() {
    if (!std::exchange(waiter_, nullptr)) return;
    reservation_->memory_->account(reservation_->use_).waiters.erase(place_);
    --reservation_->memory_->waiter_count_;
    RequestTrace::end_wait(work_class_.request, TimeUse::kMemory);
}

// --- Reservations

MemoryReservation::MemoryReservation(MemoryUse use, uint64_t bytes, NodeMemory& memory) : memory_(&memory), use_(use) {
    resize(bytes);
}

MemoryReservation::MemoryReservation(MemoryReservation&& other) noexcept
    : memory_(other.memory_), use_(other.use_), bytes_(std::exchange(other.bytes_, 0)) {}

MemoryReservation& MemoryReservation::operator=(MemoryReservation&& other) noexcept {
    if (this == &other) return *this;
    resize(0);
    memory_ = other.memory_;
    use_ = other.use_;
    bytes_ = std::exchange(other.bytes_, 0);
    return *this;
}

void MemoryReservation::resize(uint64_t bytes) {
    if (bytes > bytes_) memory_->take(use_, bytes - bytes_);
    if (bytes < bytes_) memory_->give_back(use_, bytes_ - bytes);
    bytes_ = bytes;
}

bool MemoryReservation::try_grow(uint64_t bytes) {
    if (bytes != 0 && !memory_->try_take(use_, bytes)) return false;
    bytes_ += bytes;
    return true;
}

bool MemoryReservation::try_grow_optional(uint64_t bytes) {
    return memory_->used(use_) + bytes <= memory_->share(use_) / 4 * 3 && !memory_->is_short() && try_grow(bytes);
}

bool MemoryReservation::grow_or_refuse(uint64_t bytes) {
    if (try_grow(bytes)) return true;
    ++memory_->account(use_).refusals;
    if (bytes_ + bytes <= memory_->share(use_)) memory_->note_shortage(use_);
    return false;
}

bool MemoryReservation::reclaim_or_refuse(uint64_t bytes) {
    const auto deadline = std::chrono::steady_clock::now() + kReclaimTimeout;
    uint64_t least_cached = NodeMemory::kUnlimited;
    uint64_t enough_trims = 0;
    while (memory_->used(use_) + bytes <= memory_->share(use_) && std::chrono::steady_clock::now() < deadline) {
        if (try_grow(bytes)) return true;
        if (const uint64_t cached = memory_->cached_bytes(); cached < least_cached) {
            least_cached = cached;
            enough_trims = memory_->trims_ + 2;  // The next one may have begun before the memory was freed.
        }
        if (memory_->trims_ >= enough_trims) break;
        std::this_thread::sleep_for(kReclaimPollInterval);
    }
    return grow_or_refuse(bytes);
}

MemoryWait MemoryReservation::grow_when_free(uint64_t bytes, uint64_t timeout_us) {
    return {this, bytes, timeout_us};
}

MemoryWait MemoryReservation::grow_first(uint64_t bytes) {
    return {this, bytes, kWaitUs, true};
}

MemoryProbe::MemoryProbe(MemoryUse use, Measure measure, NodeMemory& memory)
    : memory_(memory), use_(use), measure_(std::move(measure)), charge_(use, 0, memory) {
    const MutexLock lock(memory_.probes_mutex_);
    memory_.probes_.push_back(this);
}

MemoryProbe::~MemoryProbe() {
    const MutexLock lock(memory_.probes_mutex_);
    memory_.probes_.remove(this);
}

}  // namespace sandstore
