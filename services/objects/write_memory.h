// The memory in which a gateway's uploads collect whole chunks. An upload that gets none writes small temporary chunks
// and merges them afterwards (BlobWriter). So the memory is bounded, no upload waits for another upload's client, and
// the chunks of an object do not depend on the load.
#pragma once

#include <utility>

#include "runtime/async/waiting.h"
#include "runtime/node_memory.h"
#include "services/objects/router.h"

namespace sandstore::s3 {

class WriteMemory {
 public:
    // An upload may buffer this much without a grant.
    static constexpr size_t kFreeBytes = 128 << 10;
    // What an upload reserves before it starts: one such piece is stored while the next is filled.
    static constexpr size_t kUploadBytes = 2 * kFreeBytes;

    // A share of the memory, which is returned on destruction. The WriteMemory must outlive it.
    class Grant {
     public:
        Grant() = default;
        Grant(size_t* counter, size_t bytes) : counter_(counter), bytes_(bytes) { *counter_ += bytes_; }
        Grant(size_t* counter, MemoryReservation memory) : Grant(counter, memory.bytes()) {
            memory_ = std::move(memory);
        }
        Grant(Grant&& other) noexcept { *this = std::move(other); }
        Grant& operator=(Grant&& other) noexcept {
            std::swap(counter_, other.counter_);
            std::swap(bytes_, other.bytes_);
            std::swap(memory_, other.memory_);
            return *this;
        }
        ~Grant() {
            if (counter_ != nullptr) *counter_ -= bytes_;
        }
        size_t bytes() const { return bytes_; }

     private:
        friend class WriteMemory;

        size_t* counter_ = nullptr;
        size_t bytes_ = 0;
        MemoryReservation memory_{MemoryUse::kTransfers};
    };

    WriteMemory(const Router& router, size_t bytes_max);

    // The length of each of a blob's chunks except the last. It depends only on `bytes_max`.
    size_t chunk_bytes() const { return chunk_bytes_; }
    size_t used_bytes() const { return filling_bytes_ + merging_bytes_; }

    // Enlarges `grant`, in which an upload collects a chunk of `chunk_bytes`, in proportion to what its client has
    // sent so far. Returns false if there is no memory. Waits briefly if some is about to be freed.
    Task<bool> grow_to_fill(Grant* grant, size_t chunk_bytes, uint64_t received_bytes);
    // Returns memory to merge a chunk. Waits only for other merges, whose speed no client controls.
    Task<Grant> grant_to_merge(size_t bytes);
    // Notes, for the lifetime of the result, that `grant` only waits for the cluster.
    Grant note_storing(const Grant& grant) { return {&storing_bytes_, grant.bytes()}; }
    // Waits until the bytes of `grant` may be sent to the cluster. Throws SlowDown only if the cluster has
    // finished no store for about its timeout.
    Task<Semaphore::Permit> turn_to_store(const Grant& grant);

 private:
    const Router& router_;
    Semaphore store_window_;
    Semaphore small_store_window_;  // So that small objects do not queue behind large ones.
    uint64_t stored_at_us_ = 0;     // When a store last ended before its timeout.
    const size_t chunk_bytes_;
    const size_t merging_bytes_max_;
    const size_t filling_bytes_max_;
    size_t filling_bytes_ = 0;
    size_t storing_bytes_ = 0;
    size_t merging_bytes_ = 0;
};

}  // namespace sandstore::s3
