// On the leader, gives votes to the root group's candidates: nodes that have joined a cluster with fewer than --voters
// voters, and whose vote alone could weaken it. A part of the StatusService, which knows the labels of all members.
#pragma once

#include <cstdint>

#include "messages/raft.pb.h"
#include "runtime/actor.h"
#include "runtime/vote_domains.h"

namespace sandstore {

class VotePromoter {
 public:
    static constexpr uint64_t kTimeoutUs = 5'000'000;

    // Promotes candidates that have caught up and weaken no domain (runtime/vote_domains.h), unless a request is in
    // flight. The caller repeats this periodically.
    void promote(const pb::RaftStatus& leader, const NodeDomains& domains, uint32_t voters_max, Context& context);

    // Returns whether the message answered the request in flight.
    bool on_answer(const Message& message);

 private:
    RequestId request_ = 0;
};

}  // namespace sandstore
