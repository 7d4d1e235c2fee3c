// Matches the blob files of one bucket with the rows that name them, by sorting both in a temporary file
// (apps/backup/scratch.h). Memory does not grow with the bucket. All functions throw std::runtime_error if the
// temporary file cannot be written or read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

#include "apps/backup/scratch.h"

namespace sandstore {

// A row's reference to a blob.
struct BlobUse {
    std::string name;       // Of the file.
    uint64_t size = 0;      // That the file must have at least.
    std::string row = {};   // Empty: the blob is reserved or garbage, and the file may or may not exist.
    uint64_t sequence = 0;  // Of the object's version. 0 for a part of an unfinished upload.
};

class BlobLedger {
 public:
    explicit BlobLedger(size_t blobs_in_memory_max);

    void add_file(const std::string& name, uint64_t size);
    void add_use(const BlobUse& use);
    // Adds a use to the suspects, whatever its file is like.
    void add_suspect(const BlobUse& use);

    // Ends the adding of files. Afterwards add_use() only takes a file off the unnamed ones.
    void match();
    bool has_unnamed() const { return has_unnamed_; }
    // The uses whose file was not listed or is too short, in the order of their rows.
    void for_each_suspect(const std::function<void(const BlobUse&)>& visit) const;
    // The files that no row has named, in order.
    void for_each_unnamed(const std::function<void(const std::string& name)>& visit) const;

 private:
    ScratchStore records_;  // By name: the file, and then its uses.
    ScratchStore suspects_;
    ScratchStore unnamed_;
    bool is_matched_ = false;
    bool has_unnamed_ = false;
};

}  // namespace sandstore
