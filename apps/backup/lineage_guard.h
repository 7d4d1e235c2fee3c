// Decides whether a cluster may add a backup to a directory, and whether that backup begins a new lineage
// (backup_lineages.h).
#pragma once

#include <string>

#include "apps/backup/backup_lineages.h"
#include "messages/cluster.pb.h"

namespace sandstore {

// The functions throw std::runtime_error if they cannot write their notes.
class LineageGuard {
 public:
    // The directory must be locked, and outlive this object. `confirmed_id` is the value of --continue-after.
    LineageGuard(BackupDirectory& directory, std::string confirmed_id)
        : directory_(directory), lineages_(directory), confirmed_id_(std::move(confirmed_id)) {}

    // `header` is that of the new backup. Returns an empty string, or why the backup is refused and what to do.
    std::string admit(ClusterOrigin origin, const pb::BackupHeader& header, const pb::ClusterStatus& cluster);
    // After admit(): the earlier backups of the same cluster, the newest first. Those dated in the future are left out.
    std::vector<std::string> earlier_backups() const;
    void record(const std::string& backup_id);  // Call it for an admitted backup, before its manifest is written.

 private:
    std::string check_progress(const std::vector<std::string>& own_ids, const pb::ClusterStatus& cluster);
    std::string describe_stranger() const;

    BackupDirectory& directory_;
    const BackupLineages lineages_;
    const std::string confirmed_id_;
    BackupSource source_;   // Its origin is 0 until a backup is admitted.
    std::string ended_id_;  // The backup after which a new lineage begins. Empty: none does.
};

}  // namespace sandstore
