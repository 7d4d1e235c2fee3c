// The tables of a cluster in a directory of backups.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "apps/backup/backup_directory.h"
#include "apps/backup/cluster_tables.h"
#include "apps/backup/manifest.h"

namespace sandstore {

// Writes the rows of all tables as chunks, which come behind those of `chunks`; what was not there before is in
// `added`. Gives the tables' entries for the manifest.
ClientStatus save_tables(BackupDirectory& directory, ClusterTables& source, std::vector<pb::BackupChunk>* chunks,
                         std::vector<size_t>* added, std::vector<pb::BackupEntry>* tables);

std::vector<std::string> names_of(const std::vector<pb::BackupEntry>& tables);
uint64_t rows_of(const std::vector<pb::BackupEntry>& tables);

}  // namespace sandstore
