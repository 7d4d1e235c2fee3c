// Adds this node to the cluster if it is not a member when its process starts. A part of Bootstrap. It asks the known
// members in turn for the configuration, and then asks the leader for membership.
//
// It stops for good once it has seen the node as a member, or as removed (actors/raft/removals.h).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "messages/cluster.pb.h"
#include "messages/raft.pb.h"
#include "runtime/actor.h"

namespace sandstore {

class SelfJoin {
 public:
    static constexpr uint32_t kTimerTag = 10;  // Among Bootstrap's.

    struct Options {
        pb::ChangeMembership::Change request;  // The JOIN to send.
        std::string cluster_id;
        std::string founding;             // The node's cluster incarnation. Empty: unknown.
        std::vector<pb::Member> members;  // Whom to ask.
    };

    void start(Options options, Context& context);

    // Adds the members that only the log names, because all listed ones may have been replaced.
    void learn_members(const pb::RaftConfiguration& configuration);

    // Returns whether the message was an answer or a timer of this part.
    bool receive(const Message& message, Context& context);

 private:
    void ask(const std::string& address, Context& context);
    void consider(const pb::ClusterStatus& answer, Context& context);
    void try_next(const std::string& problem, Context& context);

    Options options_;
    bool running_ = false;
    size_t turn_ = 0;            // Counts the members asked so far.
    std::string asked_;          // The address that request_ went to.
    bool asked_leader_ = false;  // asked_ was named as the leader in this turn.
    RequestId request_ = 0;
    std::string last_refusal_;
};

}  // namespace sandstore
