// The memory of uploads and downloads. Each first waits for a small reservation, with which it can finish however
// little else is free. Larger buffers only make it faster, and are used while there is memory to spare.
#pragma once

#include <cstddef>
#include <cstdint>

#include "runtime/node_memory.h"
#include "runtime/payload.h"
#include "runtime/task.h"

namespace sandstore::s3 {

class ObjectStore;

// A transfer of up to this size needs no reservation: its connection's share covers it.
inline constexpr uint64_t kSmallTransferBytes = 64 << 10;

// What the larger buffers of all transfers may take on this node (StoreOptions::transfer_memory_bytes).
uint64_t transfer_buffer_bytes();

// Waits until `memory` has grown by `bytes`. Throws SlowDown (503) after MemoryReservation::kWaitUs.
Task<> reserve_or_slow_down(MemoryReservation* memory, uint64_t bytes);

// The same for a request body of `bytes` that is parsed into a tree. A short one needs no reservation.
Task<> reserve_for_document(MemoryReservation* memory, uint64_t bytes);

// A download in progress. It holds two pieces: one at the socket, and the next one on its way.
class Transfer {
 public:
    explicit Transfer(ObjectStore& store);
    Transfer(const Transfer&) = delete;
    Transfer& operator=(const Transfer&) = delete;
    ~Transfer();

    // Call it before the first piece. Throws SlowDown.
    Task<> admit(uint64_t total_bytes);
    // Returns the length of the next piece, at most `left_bytes`. The piece before the previous one must be gone.
    uint64_t next_piece_bytes(uint64_t left_bytes);
    // Awaits the `read` of such a piece. Pieces get shorter while many bytes are on their way.
    Task<Payload> fetch(Task<Payload> read, uint64_t bytes);
    uint64_t reserved_bytes() const { return base_.bytes() + extra_.bytes(); }

 private:
    void set_extra(uint64_t bytes);

    ObjectStore& store_;
    MemoryReservation base_{MemoryUse::kTransfers};
    MemoryReservation extra_{MemoryUse::kTransfers};  // Of both pieces, beyond their least size.
    uint64_t previous_extra_bytes_ = 0;
};

}  // namespace sandstore::s3
