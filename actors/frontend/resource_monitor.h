// ResourceMonitor (ACTOR_RESOURCES): adds up the memory and disk space that all Raft groups of a node need, and
// compares the sums with the node's limits. It refuses nothing itself: each replica passes the verdict on to its
// leader, whose FileService applies it (admission.h).
//
// In    ResourceLimits from the node, first and whenever they change; GroupUsage from the groups' replicators and
//       GroupHost; GroupsChanged from GroupHost, with the name of each group that it starts; DiskReply,
//       RequestFailed, TimerFired
// Out   NodeResources to each replicator and GroupLogs; ReleaseLogMemory to replicators; MemoryStatus to the
//       StatusService; DiskRequest (free space) to PORT_CHUNK_DISK, which holds the snapshots
//
// Memory: state that can move to disk is cache, which gets two thirds of what the other state leaves (cache_shares.h).
// By that other state alone, the node is full from 95 % of its limit, and until usage has fallen below 93 %. Log caches
// and indexes are not part of the limit; they are released when together they exceed an eighth of it.
// ServiceShares decides which services' groups are told that the node is full.
//
// Disk: see disk_ledger.h, which also sends DiskAccount and ReleaseDiskSpace.
//
// Persists nothing.
#pragma once

#include <cstdint>
#include <map>

#include "actors/frontend/cache_shares.h"
#include "actors/frontend/disk_ledger.h"
#include "actors/frontend/service_shares.h"
#include "messages/disk.pb.h"
#include "messages/raft.pb.h"
#include "runtime/actor.h"

namespace sandstore {

class Gauge;

class ResourceMonitor final : public Actor {
 public:
    static constexpr uint64_t kFullPercent = 95;
    static constexpr uint64_t kResumePercent = 93;
    static constexpr uint64_t kReplicaBytes = uint64_t{25} << 10;  // The actors of an empty group.
    static constexpr uint64_t kLogShareOfLimit = 8;
    static constexpr uint64_t kDiskCheckIntervalUs = 1'000'000;

    void receive(Message message, Context& context) override;

 private:
    struct Replica {
        uint64_t memory_bytes = 0;
        uint64_t log_memory_bytes = 0;
        uint64_t object_row_bytes = 0;
        StateOwner owner = StateOwner::kFiles;
        uint64_t cache_bytes = 0;  // Not part of memory_bytes.
        bool evicts = false;
    };

    void on_resource_limits(const pb::ResourceLimits& limits, Context& context);
    void on_group_usage(const pb::GroupUsage& usage, Context& context);
    void on_disk_reply(const pb::DiskReply& reply, Context& context);
    void ask_free_space(Context& context);
    void release_log_memory(Context& context);
    void judge_memory(Context& context);
    void notify_shards(Context& context) const;
    bool update_services(Context& context);  // Returns whether one has stopped or resumed.
    pb::NodeResources resources_for(StateOwner owner) const;
    bool is_news() const;
    void broadcast_if_news(Context& context);

    pb::ResourceLimits limits_;
    std::map<uint32_t, Replica> replicas_;  // By group.
    Replica total_;                         // Of the first three fields, and cache_bytes.
    pb::NodeResources current_;
    pb::NodeResources broadcast_;  // As the replicators know it.
    uint64_t release_after_us_ = 0;
    bool has_shard_service_ = false;  // It has subscribed, by sending an empty NodeResources.

    struct Service {
        bool is_stopped = false;  // As its replicators know it.
        uint64_t cache_bytes = 0;
        Gauge* bytes_gauge = nullptr;
        Gauge* stopped_gauge = nullptr;
    };
    ServiceShares shares_;
    CacheShares cache_shares_;
    int evicting_replicas_ = 0;
    std::map<uint32_t, StateOwner> owners_;  // By group, but for the root group.
    std::array<Service, kStateOwnerNames.size()> services_;

    TimerId disk_timer_ = 0;
    RequestId disk_request_ = 0;
    RequestId usage_request_ = 0;
    DiskLedger disk_;

    Gauge* used_gauge_ = nullptr;
    Gauge* cache_gauge_ = nullptr;
    Gauge* log_gauge_ = nullptr;
    Gauge* limit_gauge_ = nullptr;
    Gauge* full_gauge_ = nullptr;
};

}  // namespace sandstore
