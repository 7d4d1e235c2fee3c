// Records which inodes and names an operation reads, so that its response waits only for the recalls of read leases
// that it could reveal (actors/frontend/request_scope.h). No part of the state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "actors/fs/lease_key.h"
#include "messages/fs.pb.h"

namespace sandstore {

class InodeTable;

class ReadRecorder {
 public:
    // Records the reads of the table until it is destroyed. A table has one recorder at a time; checked.
    explicit ReadRecorder(const InodeTable& table);
    ~ReadRecorder();
    ReadRecorder(const ReadRecorder&) = delete;
    ReadRecorder& operator=(const ReadRecorder&) = delete;

    void note_inode(uint64_t inode);
    void note_name(uint64_t directory, std::string_view name, uint64_t found);  // `found`: 0 if the name is missing.
    void note_listing(uint64_t directory);

    // Returns nothing if the operation has read too much to list it.
    std::optional<pb::ReadSet> read_set() const;

 private:
    bool has_room();

    const InodeTable& table_;
    std::vector<LeaseKey> keys_;  // Attributes and names.
    // Directories that were listed, and inodes that a name led to. The operation may depend on all names in these, as
    // rmdir does, unless it has gone on to look one up.
    std::vector<uint64_t> listed_;
    std::vector<uint64_t> found_;
    bool is_incomplete_ = false;
};

}  // namespace sandstore
