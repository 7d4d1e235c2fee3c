// The tables of a cluster in a directory of backups.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "apps/backup/chunk_saver.h"
#include "apps/backup/cluster_tables.h"
#include "apps/backup/content_sampler.h"
#include "apps/backup/manifest.h"

namespace sandstore {

// Writes the rows of all tables as chunks, which come behind those of `chunks`; what was not there before is in
// `added`. Gives the tables' entries for the manifest. `sampler` receives the rows too.
ClientStatus save_tables(ChunkSaver& store, ClusterTables& source, ContentSampler& sampler,
                         std::vector<pb::BackupChunk>* chunks, std::vector<size_t>* added,
                         std::vector<pb::BackupEntry>* tables);

std::vector<std::string> names_of(const std::vector<pb::BackupEntry>& tables);
uint32_t format_for(const std::vector<std::string>& tables);  // The lowest one that can hold these.
std::string label_of_entry(std::string_view name);            // "table jobs" or "index logs", for messages.

struct TableCounts {
    uint64_t tables = 0;
    uint64_t rows = 0;
    uint64_t indices = 0;
    uint64_t documents = 0;
};
TableCounts count_tables(const std::vector<pb::BackupEntry>& tables);

}  // namespace sandstore
