// The results of a group's only replica after it has refused an entry because of damage. Replaying the log could decide
// otherwise, so no result from that entry on reaches a client before a checkpoint has replaced that part of the log.
#pragma once

#include "actors/raft/proposal_table.h"

namespace sandstore {

class WithheldResults {
 public:
    bool needs_checkpoint() const { return !withheld_.empty(); }

    // Answers the proposals, now or after on_checkpoint().
    void resolve(pb::Applied* applied, ProposalTable* proposals, Context& context) {
        if (withheld_.empty() && !applied->avoided_damage()) return proposals->resolve(context, applied);
        withheld_.push_back(std::move(*applied));
    }
    void on_checkpoint(uint64_t index, ProposalTable* proposals, Context& context) {
        while (!withheld_.empty() && (withheld_.front().last_index() <= index || !withheld_.front().avoided_damage())) {
            proposals->resolve(context, &withheld_.front());
            withheld_.pop_front();
        }
    }

 private:
    RingQueue<pb::Applied> withheld_;
};

}  // namespace sandstore
