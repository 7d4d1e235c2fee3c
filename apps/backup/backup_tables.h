// The tables of a cluster in a directory of backups.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "apps/backup/backup_directory.h"
#include "apps/backup/cluster_tables.h"
#include "apps/backup/manifest.h"
#include "apps/backup/table_restore.h"

namespace sandstore {

// Writes the rows of all tables as chunks, which come behind those of `chunks`; what was not there before is in
// `added`. Gives the tables' entries for the manifest.
ClientStatus save_tables(BackupDirectory& directory, Client& client, const ClusterTables& source,
                         std::vector<pb::BackupChunk>* chunks, std::vector<size_t>* added,
                         std::vector<pb::BackupEntry>* tables);

std::vector<std::string> names_of(const std::vector<pb::BackupEntry>& tables);
uint64_t rows_of(const std::vector<pb::BackupEntry>& tables);

ClientStatus restore_tables(const BackupDirectory& directory, const ManifestReader& manifest,
                            const std::vector<pb::BackupChunk>& chunks, TableRestore* target);

}  // namespace sandstore
