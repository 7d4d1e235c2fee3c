// Shares the log of the table groups between them. The log is written in order, so a small write waits for all that is
// queued before it. The gate keeps that short: while kWindowBytes are not yet durable, a heavy group's writes wait
// here, and the waiting groups take turns. A group's reads and compactions stay in order with its writes.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>

#include "runtime/message.h"

namespace sandstore {

// Messages are the LogWrites, LogReads and LogCompacts of RaftNodes. Raft bounds how many each group has in flight.
class WriteGate {
 public:
    static constexpr uint64_t kWindowBytes = 4 << 20;        // The last write that passes may exceed it.
    static constexpr uint64_t kLightGroupBytes = 128 << 10;  // Each group may have so much in flight in any case.

    bool must_wait(const Message& message) const;
    void hold(Message message);
    // The next message that may pass now, or with `is_forced` any next one.
    std::optional<Message> release(bool is_forced);

    // Each write that has passed is reported before the next call of must_wait() or release().
    void note_written(uint32_t group, uint64_t bytes);
    void note_durable(uint32_t group, uint64_t bytes);

 private:
    bool has_room_for(const Message& message) const;

    std::map<uint32_t, std::deque<Message>> held_;  // By group. No queue is empty.
    uint32_t last_released_ = 0;
    std::map<uint32_t, uint64_t> group_bytes_;  // In flight, without zeros,
    uint64_t bytes_ = 0;                        // and their sum.
};

}  // namespace sandstore
