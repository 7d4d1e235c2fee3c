// What a backup directory records about its lineages (backup_lineages.h), beside the manifests:
//
//   backups/origins                  each backup's source. A cache: the manifest has it too, behind all its chunks
//   backups/<id>.end                 the backups up to this one and those after it belong to different lineages
//   backups/<id>.restored-<origin>   the cluster with that origin was restored from this backup
//
// The last two count by their names alone, so damage to their content changes nothing.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "apps/common/backup_storage.h"

namespace sandstore {

// When a cluster was created, in microseconds: the birth time of its root directory.
using ClusterOrigin = uint64_t;

// The cluster that a backup was made of, and how far its root log had come. Unlike the backup's ID, the position in the
// log does not depend on a clock.
struct BackupSource {
    ClusterOrigin origin = 0;
    uint64_t life = 0;  // Rises with each `cluster recover`, after which the log can be shorter.
    uint64_t applied_index = 0;
};

// The functions that write throw std::runtime_error. The storage must outlive this object.
class LineageNotes {
 public:
    using Origins = std::map<std::string, BackupSource>;  // By backup ID.

    explicit LineageNotes(BackupStorage& storage) : storage_(storage) {}

    void load(const std::string& name);  // Call it for each file in backups/.

    Origins read_origins() const;  // Empty if the file is missing or damaged.
    void write_origins(const Origins& origins);

    // Returns the number of ends before this backup. The backups of one lineage have the same number.
    size_t ends_before(const std::string& backup_id) const;
    void end_lineage_at(const std::string& backup_id);

    bool was_restored(const std::string& backup_id, ClusterOrigin into) const;
    void record_restore(const std::string& backup_id, ClusterOrigin into);  // Needs no lock.

    // Removes the notes that say nothing about `backup_ids`, which are sorted. Durable after the storage's sync().
    void keep_only(const std::vector<std::string>& backup_ids);

 private:
    void remove(const std::string& name);

    BackupStorage& storage_;
    bool has_origins_ = false;
    std::set<std::string> ends_;      // Backup IDs. The backups themselves may have been deleted.
    std::set<std::string> restores_;  // File names.
};

}  // namespace sandstore
