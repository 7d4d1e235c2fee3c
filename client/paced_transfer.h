// The slow path of whole-file transfers. Under a byte limit, several 8 MiB pieces in flight can take longer than the
// client's timeout although the transfer makes progress. The rest of the file then moves one small step at a time, and
// the steps shrink until each fits into the timeout. Internal to the client library.
#pragma once

#include <cstdint>
#include <functional>

#include "client/file_lease.h"
#include "client/piece_reader.h"

namespace sandstore {

class PacedTransfer {
 public:
    // Whether a request for `bytes` timed out while it waited for a rate limit, and smaller requests could succeed.
    static bool can_help(const ClientStatus& status, uint64_t bytes);

    // Both must outlive this object. The lease is renewed while a step waits.
    PacedTransfer(Client& client, FileLease& lease) : client_(client), lease_(lease) {}

    // Writes the piece to the lease's file. Calls `on_step` with the size of each step that was stored.
    ClientStatus write(const FilePiece& piece, pb::Acknowledge acknowledge,
                       const std::function<void(uint64_t)>& on_step);

    // Returns the reply to `read`, whose length is cut to one step.
    Message read_step(pb::ClientRead read);

 private:
    static constexpr uint64_t kStepBytesMax = 1 << 20;
    static constexpr uint64_t kStepBytesMin = 64 << 10;
    static constexpr int kTimeoutsInARowMax = 8;  // Earlier pieces may have used the limit for that many timeouts.

    ClientStatus write_range(uint64_t offset, Payload bytes, pb::Acknowledge acknowledge,
                             const std::function<void(uint64_t)>& on_step);
    // Sends the request that `make` builds for a step size, until it is not stopped by a rate limit.
    Message step(const std::function<Message(uint64_t)>& make);

    Client& client_;
    FileLease& lease_;
    uint64_t step_bytes_ = kStepBytesMax;
};

}  // namespace sandstore
