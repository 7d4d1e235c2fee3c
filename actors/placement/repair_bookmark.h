// Keeps a repair going when the Mover is interrupted more often than it can walk the namespace.
//
// After an election or a change among the nodes, the Mover starts at the first chunk, because health and drains need a
// complete count. The bookmark is the farthest position that any such attempt has reached. If an attempt falls short of
// it, the next one first continues from the bookmark for a bounded time, without counting.
#pragma once

#include <cstdint>
#include <optional>

#include "messages/fs.pb.h"

namespace sandstore {

class RepairBookmark {
 public:
    using Position = pb::LeaderNotes::RepairPosition;
    static constexpr uint64_t kAttemptMinUs = 3'000'000;  // Shorter attempts leave the bookmark alone.
    static constexpr uint64_t kResumeForUs = 120'000'000;

    void set_recorded(const Position& recorded);
    void forget_unrecorded() { position_ = recorded_; }
    std::optional<Position> next_record() const;  // Nothing: the record is current.

    void begin_attempt(uint64_t now_us);
    // Returns where to continue, at most once per attempt. `nodes` is as in Position.
    std::optional<Position> resume(uint64_t nodes);
    // The Mover has finished a page of a round that has replicas to create.
    void advance(Position reached, bool is_last_page, uint64_t now_us);
    bool is_set() const { return position_.nodes() != 0; }

 private:
    Position recorded_;
    Position position_;
    uint64_t attempt_began_us_ = 0;
    bool may_resume_ = false;
};

}  // namespace sandstore
