// Watches how many chunks the standby lacks (runtime/standby.h). A part of the Mover.
//
// Writers never place a chunk there. A round has the standby fetch what it lacks, and gives it a place only afterwards.
// So the chunk table alone tells how many chunks have not been copied, and between rounds the Mover polls that number.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "messages/envelope.pb.h"
#include "runtime/actor.h"

namespace sandstore {

class StandbyPoll {
 public:
    static constexpr uint64_t kIntervalUs = 1'000'000;

    explicit StandbyPoll(uint32_t timer_tag) : timer_tag_(timer_tag) {}

    // Arms the timer, unless it is armed or a query is in flight.
    void plan(Context& context);
    // Asks the root group about `standby`, unless that is empty. The caller plans the next poll.
    void on_timer(const std::string& standby, Context& context);
    // If the message answers the query, returns the number of chunks that the standby lacks; 0 if the query failed.
    std::optional<uint64_t> on_answer(const Message& message);

 private:
    uint32_t timer_tag_;
    TimerId timer_ = 0;
    RequestId request_ = 0;
};

}  // namespace sandstore
