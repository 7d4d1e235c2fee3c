// The disk account of a node's data directory, as a part of its ResourceMonitor (docs/operations/disks.md).
//
// Deleting state first takes space: for the log, for a snapshot or for changed pages, and for rewriting files without
// their garbage. So ordinary writes stop while all groups can still do that. What the files take is measured and not
// counted, so a crash leaves nothing to correct.
#pragma once

#include <cstdint>
#include <map>

#include "messages/chunk.pb.h"
#include "messages/disk.pb.h"
#include "messages/raft.pb.h"
#include "runtime/actor.h"

namespace sandstore {

class DiskLedger {
 public:
    // Returns whether so much has been written since the last request that the free space should be measured again.
    bool note_usage(const pb::GroupUsage& usage, const pb::ResourceLimits& limits);
    void note_volumes(const pb::ChunkStats& garbage) { volumes_ = garbage; }
    // The part of the delete reserve for rewriting a search segment without its deleted documents.
    uint64_t segment_reserve_bytes() const { return segment_reserve_bytes_; }
    pb::DiskRequest space_request();
    // Empty unless it is time to add up the files.
    pb::DiskRequest usage_request(uint64_t now_us);
    // Sets the verdicts on the disk in `resources`, and publishes the account.
    void on_space(const pb::DiskReply& reply, const pb::ResourceLimits& limits, pb::NodeResources* resources,
                  Context& context);
    void set_search_full(bool is_full) { account_.set_search_full(is_full); }
    // Asks the groups with the most log and garbage to release it, if the node exceeds its bound.
    void on_usage(const pb::DiskReply& reply, Context& context);

 private:
    struct Replica {
        uint64_t snapshot_bytes = 0;        // What the next snapshot or checkpoint will write.
        uint64_t saved_snapshot_bytes = 0;  // What that will replace.
        uint64_t state_bytes = 0;
        uint64_t checkpoint_bytes = 0;
        uint64_t reclaimable_bytes = 0;
        uint64_t incoming_bytes = 0;
        uint64_t transfer_page_bytes = 0;
        bool is_paged = false;
        bool is_saving = false;
    };

    void publish(Context& context);

    std::map<uint32_t, Replica> replicas_;  // By group.
    uint64_t growth_bytes_ = 0;             // Since the last request.
    uint64_t usage_due_us_ = 0;
    pb::ChunkStats volumes_;
    uint64_t largest_segment_bytes_ = 0;
    uint64_t segment_reserve_bytes_ = 0;
    uint64_t state_waste_bytes_max_ = 0;  // Without the garbage of volumes, which bound it themselves.
    pb::DiskAccount account_;
    uint64_t idle_usage_due_us_ = 0;  // Applies as well until a group reports a change.
    uint64_t told_bytes_ = 0;         // The reserve and the reservations, as the ChunkService knows them.
};

}  // namespace sandstore
