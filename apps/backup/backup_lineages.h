// The backups of a directory, grouped into lineages. Within a lineage each backup is a later state of the same data, so
// it may replace the earlier ones. It never replaces a backup of another lineage.
//
// The cluster ID cannot tell lineages apart, because it follows from the settings: a cluster that has lost its disks
// restarts empty with the same one. A cluster's origin can. It is replicated state, survives `cluster recover`, is not
// restored from a backup, and is in the manifests of every release.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "apps/backup/backup_directory.h"

namespace sandstore {

// Of every cluster that release 0.1 created, which recorded no time, and of one whose root directory was salvaged.
inline constexpr ClusterOrigin kUnrecordedOrigin = 1;

ClusterOrigin origin_of_root(uint64_t birth_time_us);
BackupSource source_of(ClusterOrigin origin, const pb::BackupHeader& header);
std::string origin_in_words(ClusterOrigin origin);  // "created 2026-01-31 12:34:56"

class BackupLineages {
 public:
    struct Lineage {
        size_t ends_before = 0;
        std::optional<ClusterOrigin> origin;  // Nothing: none of its manifests can be read.
        std::vector<std::string> ids;         // Oldest first, and never empty.
        std::string furthest_id;              // Has the latest state. It is the last one, unless a clock was wrong.
    };

    // Reads the manifests that the directory's notes do not cover. A backup whose origin cannot be read is counted to
    // the lineage of its predecessor.
    explicit BackupLineages(const BackupDirectory& directory);

    const std::vector<Lineage>& all() const { return lineages_; }  // In the order of their first backups.
    const LineageNotes::Origins& origins() const { return origins_; }
    const Lineage& lineage_of(const std::string& backup_id) const { return lineages_[number_of(backup_id) - 1]; }
    size_t number_of(const std::string& backup_id) const;             // Its lineage's position in all(), from 1.
    std::vector<std::string> backups_of(ClusterOrigin origin) const;  // Those known to have it, newest first.
    // Whether several clusters have written the latest backups, and nothing records that one has succeeded the others.
    bool is_newest_ambiguous() const;
    std::string in_words() const;  // One indented line for each lineage, each after a line break.

 private:
    LineageNotes::Origins origins_;
    std::vector<Lineage> lineages_;
};

}  // namespace sandstore
