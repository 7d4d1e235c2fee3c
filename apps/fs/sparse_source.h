// Sources for Client::write_sparse_file(): read() is the ByteSource and skip_hole() the HoleSource.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "client/client.h"

namespace sandstore {

// A local file, from its current position. Holes are found with SEEK_DATA and SEEK_HOLE, and, as by cp, only in a
// regular file that occupies less than its size.
class LocalSparseSource {
 public:
    // `bytes` reads from `descriptor`, which the caller keeps open.
    LocalSparseSource(int descriptor, ByteSource bytes);

    int64_t read(char* buffer, size_t size);
    int64_t skip_hole() { return std::exchange(hole_bytes_, 0); }

 private:
    int find_data();

    const int descriptor_;
    const ByteSource bytes_;
    off_t position_ = 0;
    off_t data_end_ = INT64_MAX;  // Of the range that is being read.
    off_t hole_bytes_ = 0;        // Before `position_`, and not reported yet.
    bool is_at_end_ = false;
};

// A file in the cluster. Reading fails with -EIO if the file changes; status() has the reason.
class RemoteSparseSource {
 public:
    // `attributes` are those of `path`, from just before.
    RemoteSparseSource(Client& client, std::string path, pb::Attributes attributes);

    int64_t read(char* buffer, size_t size);
    int64_t skip_hole();
    const ClientStatus& status() const { return status_; }

 private:
    ClientStatus check_unchanged();

    Client& client_;
    const std::string path_;
    const pb::Attributes attributes_;
    std::vector<pb::FileRange> ranges_;
    size_t next_range_ = 0;
    uint64_t position_ = 0;
    Payload window_;  // One request serves all the short ranges in it.
    uint64_t window_offset_ = 0;
    unsigned timeouts_ = 0;   // In a row, on a rate limit.
    unsigned slowdowns_ = 0;  // Each makes the window a quarter as large.
    ClientStatus status_;
    bool may_be_unpaid_ = false;  // A byte limit may still be charging for the window.
};

}  // namespace sandstore
