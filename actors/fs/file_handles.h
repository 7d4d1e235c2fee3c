// Finds files by their inode alone, as an NFS server does with a file handle (pb::Stat.handle_root).
#pragma once

#include "actors/fs/namespace.h"

namespace sandstore {

class FileHandles {
 public:
    explicit FileHandles(const Namespace& files) : files_(files) {}

    // Completes the result of a stat. ESTALE, without attributes, if the file has no name below `root`.
    Outcome resolve(uint64_t root, pb::QueryResult* result) const;
    // Returns one of the inode's paths, or an empty string. Subtracts the entries that it searches from `budget`.
    std::string find_path(uint64_t inode, size_t* budget) const;

 private:
    bool is_below(uint64_t inode, uint64_t root) const;

    const Namespace& files_;
};

}  // namespace sandstore
