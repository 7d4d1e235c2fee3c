#include "services/objects/write_memory.h"

#include <algorithm>
#include <bit>

#include "runtime/check.h"

namespace sandstore::s3 {
namespace {

constexpr size_t kBlobChunkBytesMax = 4 << 20;
constexpr size_t kMergeShareDivisor = 8;
constexpr size_t kGrantPerReceivedByte = 4;
// Sending more at once would only overflow the queues to other nodes, however much memory there is.
constexpr size_t kStoreWindowBytes = 64 << 20;
constexpr size_t kSmallStoreWindowBytes = 32 << 20;
constexpr size_t kSmallStoreBytes = 1 << 20;
constexpr size_t kMergeWindowBytes = 16 << 20;
constexpr uint64_t kGrantFirstPauseUs = 1'000;
constexpr uint64_t kGrantPauseMaxUs = 16'000;
constexpr uint64_t kGrantWaitMaxUs = 2'000'000;

}  // namespace

WriteMemory::WriteMemory(const Router& router, size_t bytes_max)
    : router_(router),
      store_window_(kStoreWindowBytes),
      small_store_window_(kSmallStoreWindowBytes),
      chunk_bytes_(std::clamp(std::bit_floor(bytes_max / 2), kFreeBytes, kBlobChunkBytesMax)),
      merging_bytes_max_(std::clamp(bytes_max / kMergeShareDivisor, chunk_bytes_, kMergeWindowBytes)),
      filling_bytes_max_(bytes_max - std::min(bytes_max, merging_bytes_max_)) {}

Task<bool> WriteMemory::grow_to_fill(Grant* grant, size_t chunk_bytes, uint64_t received_bytes) {
    const size_t wanted = std::min<uint64_t>(chunk_bytes, kGrantPerReceivedByte * received_bytes);
    SANDSTORE_CHECK(wanted > grant->bytes(), "wanted=", wanted, " granted=", grant->bytes());
    const size_t bytes = wanted - grant->bytes();
    const uint64_t until_us = router_.now_us() + kGrantWaitMaxUs;
    for (uint64_t pause_us = kGrantFirstPauseUs;
         filling_bytes_ + bytes > filling_bytes_max_ || !grant->memory_.try_grow_optional(bytes);) {
        if (storing_bytes_ == 0 || router_.now_us() >= until_us) co_return false;
        co_await router_.sleep(pause_us);
        pause_us = std::min(2 * pause_us, kGrantPauseMaxUs);
    }
    *grant = Grant(&filling_bytes_, std::move(grant->memory_));
    co_return true;
}

Task<Semaphore::Permit> WriteMemory::turn_to_store(const Grant& grant) {
    if (grant.bytes() == 0) co_return nullptr;
    const uint64_t patience_us = router_.world().timeout_us / 8 * 7;
    const uint64_t queued_us = router_.now_us();
    Semaphore& window = grant.bytes() <= kSmallStoreBytes ? small_store_window_ : store_window_;
    const Semaphore::Permit permit = co_await window.acquire(grant.bytes(), Deadline(router_));
    // In an outage, each upload in the queue would otherwise wait for the timeouts of all before it.
    if (router_.now_us() > std::max(queued_us, stored_at_us_) + patience_us)
        fail(kSlowDown, "The cluster is not storing the uploads that came before this one. Try again.");
    co_return Semaphore::Permit(this, [this, permit, until_us = router_.now_us() + patience_us](void*) {
        if (router_.now_us() < until_us) stored_at_us_ = router_.now_us();
    });
}

Task<WriteMemory::Grant> WriteMemory::grant_to_merge(size_t bytes) {
    while (merging_bytes_ + bytes > merging_bytes_max_) co_await router_.sleep(kGrantPauseMaxUs);
    co_return Grant(&merging_bytes_, MemoryReservation(MemoryUse::kTransfers, bytes));
}

}  // namespace sandstore::s3
