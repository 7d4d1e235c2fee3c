// What lineages (backup_lineages.h) mean for `backup restore`.
#pragma once

#include <string>

#include "apps/backup/backup_directory.h"
#include "client/client.h"

namespace sandstore {

// For a restore without --backup. Returns an empty string, or why the newest backup may be the wrong one. Prints a
// notice if the directory has other lineages. The directory must have a backup.
std::string check_newest_backup(const BackupDirectory& directory);

// Call it after everything in a backup has been restored. Lets the cluster continue the directory if it has the
// directory's cluster ID and the backup is the newest, or else prints how it can.
void hand_over_directory(BackupDirectory& directory, const std::string& backup_id, const pb::BackupEntry& backup_root,
                         Client& client);

}  // namespace sandstore
