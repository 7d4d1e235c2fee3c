// Removes a directory tree entry by entry, except what a filter skips and the directories above that.
#pragma once

#include <functional>

#include "apps/fs/path_filter.h"
#include "apps/fs/tree.h"

namespace sandstore {

// The path that a PathFilter takes for an entry of the directory `relative`, which is empty or ends with a slash.
inline std::string filtered_path(const std::string& relative, const TreeEntry& entry) {
    return relative + entry.name + (entry.type == pb::FILE_TYPE_DIRECTORY ? "/" : "");
}

struct TreeRemoval {
    // `relative` is the directory's path for the filter. Returns whether the directory is gone.
    bool run(const std::string& directory, const std::string& relative = "") const;

    Tree& tree;
    const PathFilter& filter;
    bool dry_run = false;
    std::function<void(const std::string& path, const std::string& problem)> report;  // No problem: it was removed.
    std::function<bool()> is_interrupted;
};

}  // namespace sandstore
