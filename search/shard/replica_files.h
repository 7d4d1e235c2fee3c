// The files of one replica, in the directory "group-N":
//
//   index                the replica's store
//   index-copy           the store that will replace it: a copy of another replica's, or the result of a salvage
//   index-peer-K         during a salvage, the remains of another replica
//   index-set-aside-K    earlier files that may hold documents which the replica lacks; only erase() removes them
//
// Use these functions only while the replica is closed, except where noted. They throw the FileSystem's errors.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "search/base/file_system.h"

namespace sandstore::search {

class ReplicaFiles {
 public:
    static constexpr uint32_t kPeersMax = 4;
    static constexpr uint32_t kSetAsideMax = 4;  // Then the last directory is used again.

    ReplicaFiles(FileSystem& files, uint32_t group);

    const std::string& path() const { return index_; }
    const std::string& copy_path() const { return copy_; }
    std::string peer_path(uint32_t peer) const;  // From 1.
    void erase();

    // While the replica is open, these three leave its own files alone.
    // Removes the copy and the peers' files. If use_copy() was interrupted, it completes that instead.
    void discard_copy();
    // Writes to the copy, or with a `peer` from 1 to that one's directory.
    void write_copy(const std::string& name, uint64_t offset, std::string_view bytes, uint32_t peer = 0);
    // Checks and syncs the copy of `listed`, from Shard::hold_files(). Throws corrupt() if it is damaged.
    void verify_copy(const std::vector<std::string>& listed);
    // Replaces the replica's files with the complete copy. They are set aside if they predate a forced recovery or
    // are of another history (`has_diverged`); it then returns their new directory.
    std::string use_copy(bool has_diverged = false);

    // Reads a part of a file of the replica, with zeros wherever the disk cannot read it.
    std::string read_remains(const std::string& name, uint64_t offset);

 private:
    void remove_all(const std::string& directory);
    bool has_commit(const std::string& directory);
    uint64_t recoveries_in(const std::string& directory);
    void move_files(const std::string& from, const std::string& to);
    std::string set_aside_path(uint32_t number) const;

    FileSystem& files_;
    const std::string index_;
    const std::string copy_;
};

}  // namespace sandstore::search
