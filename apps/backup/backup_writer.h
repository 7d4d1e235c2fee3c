// The destination's side of `backup create`: admit(), then the chunks through saver(), then commit(). After a failure
// at any point, every listed backup is whole, and the next writer reuses what was stored. All functions throw
// std::runtime_error if the storage fails.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "apps/backup/lineage_guard.h"

namespace sandstore {

class BackupWriter {
 public:
    // The directory must be locked, and outlive the writer. The others are --continue-after and --reread.
    BackupWriter(BackupDirectory& directory, std::string confirmed_id, bool rereads);

    // Returns an empty string, or why the backup is refused. Call cancel() then.
    std::string admit(ClusterOrigin origin, const pb::BackupHeader& header, const pb::ClusterStatus& cluster) {
        return guard_.admit(origin, header, cluster);
    }
    void cancel();
    std::vector<std::string> earlier_backups() const { return guard_.earlier_backups(); }
    ChunkSaver& saver() { return saver_; }
    // `next_entry` yields the namespace in the manifest's order, and returns false at its end.
    void commit(const pb::BackupHeader& header, const std::vector<pb::BackupEntry>& tables, const BackupChunks& chunks,
                const std::function<bool(pb::BackupEntry*)>& next_entry);

 private:
    BackupDirectory& directory_;
    LineageGuard guard_;
    ChunkSaver saver_;
};

}  // namespace sandstore
