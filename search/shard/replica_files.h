// The files of one replica in the data directory: "group-N/index", and "group-N/index-copy" while it is being rebuilt.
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
    ReplicaFiles(FileSystem& files, uint32_t group);

    const std::string& path() const { return index_; }
    void erase();

    // These three leave the replica's own files alone, so it may be open.
    void discard_copy();
    void write_copy(const std::string& name, uint64_t offset, std::string_view bytes);
    // Checks and syncs the copy of `listed`, from Shard::hold_files(). Throws corrupt() if it is damaged.
    void verify_copy(const std::vector<std::string>& listed);
    // Replaces the replica's files with the verified copy. After a crash halfway, the replica opens empty or damaged.
    void use_copy(const std::vector<std::string>& listed);

 private:
    void remove_all(const std::string& directory);

    FileSystem& files_;
    const std::string index_;
    const std::string copy_;
};

}  // namespace sandstore::search
