// Which backups are good, and the cluster's record of its last good one (services/status/last_backup.h).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "apps/backup/backup_directory.h"
#include "client/client.h"

namespace sandstore {

enum class BackupCondition { kGood, kOmitsData, kLostManifest, kLostChunks };

// Reads the manifest, and only those chunks that the listing or the damage notes put in doubt.
BackupCondition condition_of(const BackupDirectory& directory, const std::string& id);

// Records a backup that began so long ago. Prints a notice if the cluster does not respond.
void announce_good_backup(Client& client, uint64_t age_us);

// Call it after losses were found. If they affect the last good backup of the cluster that the flags name, the cluster
// gets the newest one that is still good, or none. Prints the result; a cluster that is down is only a warning.
void withdraw_lost_backups(const BackupDirectory& directory);
// The same for backups that are about to be deleted. It needs no cluster if a later good backup stays for each.
void withdraw_deleted_backups(const BackupDirectory& directory, const std::vector<std::string>& deleted);

// Whether `verify` has told the cluster of losses of which the directory has no note, as after a read-only run.
bool has_unrecorded_losses(const pb::ClusterStatus& cluster, const BackupDirectory& directory);

}  // namespace sandstore
