// Finds files that a process of this machine has open for writing. Deleting one would lose what is written later.
#pragma once

#include <set>

#include "apps/copy/tree.h"

namespace sandstore {

class FileWriters {
 public:
    FileWriters();  // Reads /proc, which shows the processes of other users only to root.

    // `entry` describes `file`. The answer is exact for a local file that the caller owns. Thread safe.
    bool has_writer(const CopyEnd& file, const TreeEntry& entry) const;

 private:
    std::map<std::string, std::set<uint64_t>> written_;  // Inodes by base name. Both are the same through a mount.
};

}  // namespace sandstore
