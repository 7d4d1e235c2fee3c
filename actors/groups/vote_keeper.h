// Carries out the steps of vote_plan.h, which replace and spread the voters of the root group. A part of the Balancer,
// which knows how long nodes have been down. It runs only on the leader, independently of the moves of other groups.
//
// A node must have room before it becomes a learner, and again before it gets its vote.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "actors/groups/node_room.h"
#include "actors/placement/group_plan.h"
#include "messages/raft.pb.h"
#include "runtime/actor.h"

namespace sandstore {

class VoteKeeper {
 public:
    static constexpr uint32_t kTimerTag = 2;  // The Balancer and its other parts have the lower tags.

    // Arms the timer unless it is due earlier, a step is in flight, or no step can be needed. Without a promise,
    // nothing is polled while all voters are up.
    void schedule(const pb::RaftConfiguration& members, const std::set<std::string>& up, uint64_t delay_us,
                  Context& context);
    void stop(Context& context);

    // When the timer has fired. `index` is the log entry that holds `members`. Returns the delay to schedule() next.
    uint64_t review(const pb::RaftConfiguration& members, uint64_t index, const GroupNodes& nodes,
                    const std::string& self, Context& context);
    // Likewise. Returns nothing if the message does not answer the request in flight.
    std::optional<uint64_t> on_answer(const Message& message, NodeRoom* room, Context& context);

 private:
    void ask_next(Context& context);

    TimerId timer_ = 0;
    uint64_t due_us_ = 0;
    RequestId request_ = 0;
    std::string self_;
    pb::ChangeMembership change_;
    std::string why_;
    std::vector<std::string> unchecked_;  // Nodes that are yet to be asked for room; the last one is being asked.
};

}  // namespace sandstore
