#include "services/objects/write_memory.h"

#include <algorithm>
#include <bit>

namespace sandstore::s3 {
namespace {

constexpr size_t kBlobChunkBytesMax = 4 << 20;
constexpr size_t kMergeShareDivisor = 8;
constexpr uint64_t kGrantFirstPauseUs = 1'000;
constexpr uint64_t kGrantPauseMaxUs = 16'000;
constexpr uint64_t kGrantWaitMaxUs = 2'000'000;

}  // namespace

WriteMemory::WriteMemory(const World& world, size_t bytes_max)
    : world_(world),
      chunk_bytes_(std::clamp(std::bit_floor(bytes_max / 2), kFreeBytes, kBlobChunkBytesMax)),
      merging_bytes_max_(std::max(bytes_max / kMergeShareDivisor, chunk_bytes_)),
      filling_bytes_max_(bytes_max - std::min(bytes_max, merging_bytes_max_)) {}

Task<WriteMemory::Grant> WriteMemory::grant_to_fill(size_t bytes) {
    const uint64_t until_us = world_.dispatcher.now_us() + kGrantWaitMaxUs;
    MemoryReservation memory(MemoryUse::kTransfers);
    for (uint64_t pause_us = kGrantFirstPauseUs;
         filling_bytes_ + bytes > filling_bytes_max_ || !memory.try_grow_optional(bytes);) {
        if (storing_bytes_ == 0 || world_.dispatcher.now_us() >= until_us) co_return Grant();
        co_await world_.sleep(pause_us);
        pause_us = std::min(2 * pause_us, kGrantPauseMaxUs);
    }
    co_return Grant(&filling_bytes_, std::move(memory));
}

Task<WriteMemory::Grant> WriteMemory::grant_to_merge(size_t bytes) {
    while (merging_bytes_ + bytes > merging_bytes_max_) co_await world_.sleep(kGrantPauseMaxUs);
    co_return Grant(&merging_bytes_, MemoryReservation(MemoryUse::kTransfers, bytes));
}

}  // namespace sandstore::s3
