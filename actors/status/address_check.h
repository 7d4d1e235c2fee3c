// Finds out why no leader reaches this node. A part of the StatusService.
//
// Members send to the address that they have for a node id, so a process at another address hears nothing. While this
// node has no leader, it asks the members in turn to probe that address:
//
// - Another process responds. This one is a duplicate, and stops unless it has already served.
// - Nothing responds for kSilenceUs. If the address came from the Raft log, the node records its own there. If it came
//   from discovery, only an operator can correct it, and problem() says so.
// - In both cases a node stops instead if a newer data directory has taken its name (actors/raft/removals.h).
// - The node is not a member, because it was down when it was removed. problem() says so.
// - The node refuses the leader as removed, because it has missed that the leader was added again. It stops refusing.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "messages/cluster.pb.h"
#include "runtime/actor.h"

namespace sandstore {

class AddressCheck {
 public:
    static constexpr uint64_t kLeaderlessUs = 2'000'000;  // Before the first probe; longer than an election.
    static constexpr uint64_t kSilenceUs = 5'000'000;     // Longer than a node takes to start listening.
    static constexpr uint64_t kTimeoutUs = 2'000'000;

    struct Self {
        pb::StartStatus start;  // With the node's own address.
        std::string cluster_id;
        std::string founding;                 // Empty: unknown.
        bool may_record = false;              // False if the address is a default that the operator may not have meant.
        uint64_t storage = 0;                 // Of the data directory.
        pb::ConfigurationChanged known = {};  // This node's own configuration, which may be outdated.
    };

    void set_has_leader(bool has_leader);

    // Called every second. Returns whether probe() should be called now.
    bool is_due(uint64_t now_us);
    // `members` are addresses.
    void probe(Self self, const std::vector<std::string>& members, Context& context);

    // Returns whether the message answered the request in flight.
    bool on_answer(const Message& message, Context& context);

    // A sentence for the operator. Empty: the address is not known to be the problem.
    const std::string& problem() const { return problem_; }

 private:
    void consider(const pb::ClusterStatus& answer, Context& context);
    void consider_absence(const pb::RaftConfiguration& members, Context& context);
    void readmit_leader(const pb::ClusterStatus& answer, Context& context) const;
    bool was_replaced(const pb::RaftStatus& cluster) const;
    void stay_out(std::string why, const pb::ClusterStatus& answer, Context& context);
    pb::ChangeMembership::Change own_request() const;
    void record_address(Context& context);
    void explain(std::string problem, Context& context);

    Self self_;
    bool has_leader_ = false;
    bool has_served_ = false;
    uint64_t leaderless_since_us_ = 0;  // 0: not noticed yet.
    uint64_t silent_since_us_ = 0;      // Likewise.
    size_t turn_ = 0;
    std::string asked_;  // The address that request_ went to.
    RequestId request_ = 0;
    std::string problem_;
};

}  // namespace sandstore
