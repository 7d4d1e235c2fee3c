// ShardService (ACTOR_SHARDS): the data replicas of search shards on one node. shard_replica.h has the protocol.
//
// In    HostShard (from GroupHost); GroupShape (from a shard's StateMachine: its rows have changed); ShardCall (from
//       gateways, the Balancer and the ShardServices of other nodes); ShardTrim; NodeResources (from the
//       ResourceMonitor, once it has subscribed); TimerFired; the replies to its own requests
// Out   ShardJob to PORT_SEARCH; ReadIndex to a shard's RaftNode and Query to its StateMachine; Mutation
//       (change_shard_rows) to its leader's FileService; ShardCall and ShardTrim to ShardServices; ShardCopyState to
//       GroupHost; JobHealth to the StatusService
//
// Persists nothing itself: batches are in the Raft log, and the engine behind the port owns the segment files. It never
// looks into a document, a query or a batch. An idle replica has no timer.
#pragma once

#include <cstdint>
#include <map>

#include "actors/shard/shard_replica.h"
#include "actors/shard/tail_budget.h"

namespace sandstore {

class ShardService final : public Actor {
 public:
    ShardService() = default;
    explicit ShardService(const ShardLimits& limits) { node_.limits = limits; }  // For tests.

    void receive(Message message, Context& context) override;

    const std::map<uint32_t, ShardReplica>& replicas() const { return replicas_; }  // By group.

 private:
    void on_host_shard(const Message& message, Context& context);
    void on_resources(const pb::NodeResources& resources, Context& context);
    void on_reply(Message message, Context& context);
    void end_replica(uint32_t group, Context& context);

    ShardNode node_;
    std::map<uint32_t, ShardReplica> replicas_;
    std::map<RequestId, ReplyTo> erasures_;
    TailBudget tails_;
    bool has_subscribed_ = false;
};

}  // namespace sandstore
