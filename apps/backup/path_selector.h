// Selects one file or directory from the entries of a backup, for `backup restore --path`.
#pragma once

#include <string>
#include <vector>

#include "apps/backup/scratch.h"
#include "messages/backup.pb.h"

namespace sandstore {

class PathSelector {
 public:
    explicit PathSelector(const std::string& path);  // Absolute, and not the root.

    // Call with every entry in the backup's order; a new pass starts with the root. Returns whether the entry is
    // selected, and adapts it: a selected directory becomes the root, and so does the parent of anything else. The root
    // gets the replication factor and erasure coding that it inherited. Only a pass after the first gives valid
    // results.
    bool select(pb::BackupEntry* entry);

    // After a pass: the entries from the backup's root to the path.
    const std::vector<pb::BackupEntry>& chain() const { return chain_; }
    bool is_found() const { return chain_.size() > names_.size(); }
    pb::BackupEntry root() const;

 private:
    std::vector<std::string> names_;
    std::vector<pb::BackupEntry> chain_;
    ScratchMap<uint64_t> directories_;                      // The selected ones.
    ScratchMap<uint64_t, pb::BackupEntry> linked_outside_;  // Files whose names so far are all outside the path.
};

}  // namespace sandstore
