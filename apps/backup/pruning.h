// Chooses and deletes backups, for `backup prune` and `backup delete`. A storage that fails can throw
// std::runtime_error. All backups that are still listed are whole then, and another run completes the work.
#pragma once

#include <string>
#include <vector>

#include "apps/backup/backup_lineages.h"
#include "apps/backup/retention.h"

namespace sandstore {

// Returns the expired backups, oldest first. Each lineage keeps its newest backup, its newest good one, and the last
// ones before large losses of data (large_losses.h). Prints why it keeps a backup that no count or period keeps.
std::vector<std::string> backups_to_prune(const BackupDirectory& directory, const BackupLineages& lineages,
                                          const BackupRetention& retention);

// Deletes these backups of a locked directory, and all chunks that no other backup uses. Returns the exit status.
int remove_backups(BackupDirectory& directory, const std::vector<std::string>& ids);

// Returns whether a locked directory accepts a file that is larger than a pack. A quota shows in no other way.
bool has_free_space(const BackupDirectory& directory);

}  // namespace sandstore
