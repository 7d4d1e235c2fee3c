// Removes the sources of a move out of the file system (RemoveFile.moved).
//
// The cluster learns which files are open only after their removal. So a moved file remembers its name for as long as a
// mount may have it open, and gets it back if a mount reports it open for writing, or if anything is written to it.
#pragma once

#include "actors/fs/namespace.h"

namespace sandstore {

class MovedFiles {
 public:
    explicit MovedFiles(Namespace* files) : files_(*files) {}

    void remove(uint64_t directory, std::string_view name, uint64_t inode, Occasion when);
    // Does nothing unless the inode was removed that way. Quotas do not prevent it.
    void restore(uint64_t inode, const Occasion& when);
    // How long a directory has to be kept, so that nothing in its trash is deleted early. 0: its trash is empty.
    uint64_t trash_time_us(uint64_t directory) const;

 private:
    Namespace& files_;
};

}  // namespace sandstore
