// A replicator's part in admission control: it reports its group's usage to the node's ResourceMonitor and, on the
// leader, the tightest limits among the replicas to the group's FileService. It sends nothing unless
// StartRaft.reports_usage is set.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "actors/raft/replica_resources.h"
#include "messages/raft.pb.h"
#include "runtime/actor.h"

namespace sandstore {

// The tightest limits among a set of replicas.
class TightestLimits {
 public:
    void add(std::string_view node, const ReplicaResources& replica);
    pb::GroupLimits message() const;
    bool disk_low() const { return disk_low_; }
    bool operator==(const TightestLimits&) const = default;

 private:
    std::string node_;  // With the least memory left; a full node comes first.
    ReplicaResources memory_;
    std::optional<uint64_t> inline_room_bytes_;
    uint64_t history_bytes_max_ = 0;
    bool disk_low_ = false;
    bool all_evict_ = true;
};

class GroupResources {
 public:
    void start(const pb::StartRaft& start);
    bool is_enabled() const { return enabled_; }

    void set_state_size(const pb::StateSize& size) { state_ = size; }
    const pb::StateSize& state_size() const { return state_; }

    struct DiskUse {  // As in GroupUsage.
        uint64_t checkpoint_bytes = 0;
        uint64_t reclaimable_bytes = 0;
        uint64_t incoming_bytes = 0;
        uint64_t transfer_page_bytes = 0;
    };
    DiskUse& disk_use() { return disk_; }  // For the next report.

    // Sends GroupUsage the first time and after a noticeable change. The error is under 1 % of the state plus 1 KiB.
    void report_usage(uint64_t log_memory_bytes, uint64_t saved_snapshot_bytes, bool saving, Context& context);
    // Sends GroupLimits if they have changed.
    void announce_limits(TightestLimits limits, Context& context);
    const TightestLimits& limits() const { return announced_; }

 private:
    bool enabled_ = false;
    bool has_reported_ = false;
    pb::StateSize state_;
    DiskUse disk_;
    pb::GroupUsage reported_;
    TightestLimits announced_;
};

}  // namespace sandstore
