// The paged state of one replica, read straight from a data directory. Failures other than damage throw a ClientStatus
// or a PageFailure.
#pragma once

#include "apps/node/offline_directory.h"
#include "apps/salvage/damaged_pages.h"
#include "runtime/pages/page_database.h"

namespace sandstore {

// The groups that may have a page database in the data directory.
std::vector<uint32_t> paged_groups(const std::string& path);
// Runs `work`, and returns the text of what it throws.
std::string thrown_by(const std::function<void()>& work);

class OfflineReplica {
 public:
    OfflineReplica(OfflineDirectory& directory, uint32_t group);
    OfflineReplica(const OfflineReplica&) = delete;
    OfflineReplica& operator=(const OfflineReplica&) = delete;

    const pb::Group& group() const { return group_; }
    const pb::SnapshotMeta& snapshot() const { return snapshots_.front(); }  // The newest one.
    bool is_only_replica() const;
    bool has_damaged_snapshot() const { return has_damaged_snapshot_; }  // Or an unreadable one, which may be newer.

    // Reads every page of the newest checkpoint, and describes the first damage. If the node may be running, it
    // waits between its attempts for the node to finish a compaction.
    std::string find_damage(bool node_may_run = true);
    std::string read(uint64_t page);  // What is left of it.
    DamagedPages pages() {
        return {snapshot().checkpoint(), [this](uint64_t page) { return read(page); }};
    }

    // For a stopped node.
    std::unique_ptr<PageDatabase> database(uint64_t number) const;
    void remove_unused_databases() const;
    void replace_snapshots(pb::SnapshotMeta meta);  // Also deletes the previous database.

 private:
    void reload();
    void read_marker(uint32_t group);
    pb::DiskReply execute(const DiskCall& call, Payload* out) const;

    OfflineDirectory& directory_;
    const ExecuteOnDisk disk_;
    pb::Group group_;
    std::vector<pb::SnapshotMeta> snapshots_;  // Never empty.
    bool has_damaged_snapshot_ = false;
    std::unique_ptr<PageDatabase> database_;
};

}  // namespace sandstore
