// The records of large losses (large_losses.h) in a backup directory. `create` finds them and stores them in the new
// manifest's header, together with the earlier ones. `prune` reads them. A storage that fails throws
// std::runtime_error.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "apps/backup/backup_directory.h"
#include "apps/backup/content_sampler.h"

namespace sandstore {

class LossRecorder {
 public:
    // `earlier_ids` are the backups of the same cluster, the newest first. The directory must outlive this object.
    LossRecorder(const BackupDirectory& directory, std::vector<std::string> earlier_ids);

    ContentSampler& sampler() { return sampler_; }  // Give it the new backup's content.
    // Adds the samples and the losses to the new backup's header, and prints a notice of the new losses.
    void record(pb::BackupHeader* header);

 private:
    pb::BackupHeader take_next_header();  // Empty if no earlier manifest can be read.
    void add_slow_deletions(pb::BackupHeader* header);
    void add_earlier_losses(pb::BackupHeader* header) const;

    const BackupDirectory& directory_;
    const std::vector<std::string> earlier_ids_;
    size_t headers_taken_ = 0;
    const pb::BackupHeader previous_;
    ContentSampler sampler_;
};

// Returns the backups among `expired` that are the last before a large loss, and are to be kept, with that loss.
// `ids` are those of a lineage, the oldest first. For an expired backup of a release before 0.7, this reads its tables
// and its successor's.
std::map<std::string, pb::BackupLoss> backups_before_losses(const BackupDirectory& directory,
                                                            const std::vector<std::string>& ids,
                                                            const std::vector<std::string>& expired);

}  // namespace sandstore
