// A backup directory on this machine. Only its owner can read what is written there.
#pragma once

#include "apps/common/backup_storage.h"

namespace sandstore {

// `path` need not exist yet. If it is empty, names are complete paths.
std::unique_ptr<BackupStorage> local_backup_storage(const std::string& path);

}  // namespace sandstore
