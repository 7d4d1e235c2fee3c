// A gateway's connection to the keyspace's Raft group. It creates the table on first use, and turns the cluster's
// failures into etcd's. It reaches the cluster only through the Router, so the simulator runs it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "runtime/task_owner.h"
#include "services/cluster/router.h"
#include "services/etcd/error.h"

namespace sandstore::etcd {

using Etcd = pb::Etcd;

uint64_t member_id_of(std::string_view node_id);

// It must outlive the tasks that it returns. They throw Error, and return the keyspace's refusals in their results.
class KeyspaceClient : public TaskOwner {
 public:
    static constexpr uint64_t kTimeoutUs = 7'000'000;  // Of one call; etcd's default.
    using Guard = cluster::Retries::Guard;

    // Changes carry the `limits`, unless these have no quota.
    explicit KeyspaceClient(cluster::Router& router, pb::ChangeKeyspace::Limits limits = {})
        : TaskOwner("KeyspaceClient"),
          router_(router),
          world_(router.world()),
          limits_(std::move(limits)),
          local_reads_(world_.dispatcher) {}

    // After the error kTimedOut the change may or may not have been applied. After any other, it was not.
    Task<pb::KeyspaceResult> change(pb::ChangeKeyspace request, Guard guard = nullptr);
    // Is linearizable. With `allow_stale`, this node's replica may answer if it has every revision that this client has
    // seen, or if the node is cut off. KeyspaceResult.lease_left_us is as of the reply.
    Task<pb::KeyspaceResult> read(pb::ReadKeyspace request, bool allow_stale = false, Guard guard = nullptr);
    // One attempt, at this node's replica if it has one. Returns nothing if it fails or no event comes in `wait_us`.
    Task<std::optional<pb::KeyspaceResult>> read_events(pb::ReadKeyspace::Events events, uint64_t wait_us,
                                                        bool continues = false);
    // Renews a lease, usually without a log entry. The result has a TTL of 0 if the lease does not exist.
    Task<pb::KeyspaceResult> keep_alive(int64_t lease, Guard guard = nullptr);
    void avoid_local_replica();  // For some seconds, because it lags.

    struct Replica {
        pb::RaftStatus raft;
        pb::KeyspaceResult state;
        // The node has restarted, and may have applied less than before: the commit index is not durable.
        bool may_be_replaying = false;
    };
    // Describes this node's replica, however far it lags. Returns nothing if there is none that can be read.
    Task<std::optional<Replica>> local_replica();
    bool is_local() const { return group_ && group_->is_local(); }  // This node is meant to have a replica.

    Etcd::Header header(int64_t revision) const;
    bool bounds_results() const { return bounds_results_; }   // ChangeKeyspace.result_bytes_max may be set.
    int64_t revision_seen() const { return revision_seen_; }  // The newest in any result.
    // 0 until the table is found. It changes if the table is dropped.
    uint32_t group() const { return group_ ? group_->record().id() : 0; }
    std::string leader() const { return group_ ? group_->leader() : ""; }  // The best guess.
    bool is_cut_off() const { return group_ ? group_->is_cut_off() : world_.dispatcher.peers().view().cut_off(); }
    const cluster::World& world() const { return world_; }
    uint64_t now_us() const { return router_.now_us(); }

 private:
    Task<Message> ask(Message& request, cluster::Retries& retries);
    Task<> find_group(Deadline deadline);
    void use_group(const cluster::GroupPointer& found);
    bool uses_local_replica() const;
    void note(const pb::KeyspaceResult& result);

    cluster::Router& router_;
    const cluster::World& world_;
    const pb::ChangeKeyspace::Limits limits_;
    cluster::LocalReads local_reads_;
    bool is_indexed_ = false;  // Earlier feature levels refuse the limits.
    cluster::GroupPointer group_;
    uint64_t cluster_id_ = 0;
    int64_t revision_seen_ = 0;
    bool has_seen_current_state_ = false;  // A leader has confirmed a result since this process started.
    bool bounds_results_ = false;
    uint64_t term_seen_ = 0;
    uint64_t avoid_local_until_us_ = 0;
};

}  // namespace sandstore::etcd
