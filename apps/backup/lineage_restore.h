// What lineages (backup_lineages.h) mean for `backup restore`.
#pragma once

#include <string>

#include "apps/backup/backup_directory.h"
#include "client/client.h"

namespace sandstore {

// For a restore without --backup. Returns an empty string, or why the newest backup may be the wrong one. Prints a
// notice if the directory has other lineages. The directory must have a backup.
std::string check_newest_backup(const BackupDirectory& directory);

// Call it after a restore of everything. Lets the cluster continue the directory, whatever its ID, if the backup is the
// newest and has no losses, or else prints how it can.
void hand_over_directory(BackupDirectory& directory, const std::string& backup_id, const pb::BackupEntry& backup_root,
                         bool has_losses, Client& client);

}  // namespace sandstore
