// A command's copy of the root group's state. A large one is paged, as on a node, but into a temporary file, from which
// reads load pages without failing. The usage totals of directories are not valid in it.
#pragma once

#include "actors/root/file_state.h"
#include "apps/backup/scratch.h"

namespace sandstore {

class ExportedNamespace {
    // These must outlive `state`.
    ScratchMap<uint64_t> pages_;
    mutable PageCache cache_;
    std::vector<uint64_t> loaded_;  // While the state is built: the pages that a change may have replaced.
    mutable uint64_t steps_ = 0;

 public:
    ExportedNamespace();

    // Call it after each piece while `growing` is built, and then move that into `state` and set `index`.
    void spill(FileState& growing);
    // Call it between reads. It frees memory, and invalidates all references into the state.
    void trim() const;
    // Calls `visit(name, inode)` while it returns true. Trims, and allows `visit` to do so.
    void for_each_entry(uint64_t directory, const std::function<bool(const std::string&, uint64_t)>& visit) const;
    const InodeTable& inodes() const { return state.files().inodes(); }

    FileState state;
    uint64_t index = 0;
    std::function<void()> on_progress = [] {};  // Called regularly from spill() and trim().
};

}  // namespace sandstore
