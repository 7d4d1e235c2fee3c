#include "services/etcd/watch_budget.h"

#include "runtime/node_memory.h"

namespace sandstore::etcd {

constexpr size_t kUnclaimedResponseBytesMax = 64 << 10;  // A gRPC stream that stalls with more is reset.

bool WatchBudget::Claim::try_grow_to(size_t bytes) {
    if (bytes <= bytes_ || bytes <= kUnclaimedResponseBytesMax) return true;
    if ((bytes_ == 0 && budget_.waiters_.users() != 0) || !fits(bytes)) return false;
    resize(bytes);
    return true;
}

void WatchBudget::Claim::shrink_to(size_t bytes) {
    if (bytes >= bytes_) return;
    resize(bytes <= kUnclaimedResponseBytesMax ? 0 : bytes);
    budget_.released_.notify_all();
}

Task<> WatchBudget::Claim::wait_for(const AsyncClock& clock, size_t bytes) {
    shrink_to(0);
    const Deadline never(clock);
    const Mutex::Lock turn = co_await budget_.waiters_.lock(never);
    while (!fits(bytes)) {
        const bool is_released = co_await budget_.released_.wait(Deadline(clock, SlowClientMemory::kStalledUs / 2));
        if (!is_released) node_memory().note_shortage(MemoryUse::kEtcdRequests);
    }
    resize(bytes);
}

bool WatchBudget::Claim::fits(size_t bytes) const {
    const size_t others = budget_.claimed_bytes_ - bytes_;
    return others == 0 || others + bytes <= node_memory().share(MemoryUse::kEtcdRequests) / 2;
}

void WatchBudget::Claim::resize(size_t bytes) {
    budget_.claimed_bytes_ = budget_.claimed_bytes_ - bytes_ + bytes;
    bytes_ = bytes;
}

}  // namespace sandstore::etcd
