// Copies and compares the content of single files for the executor. That of a bucket is used by several threads at
// once. Everything throws std::runtime_error.
#pragma once

#include "apps/copy/job.h"

namespace sandstore {

struct FileCopy {
    const CopyOptions& options;
    CopyEnd from;
    CopyEnd to;
    TreeEntry source;
    TreeEntry target;
    bool replaces = false;  // An existing file gets a new inode, as with rsync.
    size_t threads = 1;
    std::function<void(uint64_t bytes)> progress = {};
};

class Copier {
 public:
    enum class Metadata { kSame, kOtherTags, kOtherHeaders };

    virtual ~Copier() = default;
    // Copies all or nothing. With a bucket, sets `file.source` and `file.target` to what was read and written, and
    // otherwise the mode and owner of `file.source`.
    virtual void copy(FileCopy& file) = 0;
    virtual bool have_same_content(const FileCopy& file) = 0;

    // Starts to copy a small file with its mode and time, or returns false. `done` runs in a later call on this thread,
    // at the latest in end_copies(). After a failure the caller uses copy(), which names the reason.
    virtual bool begin_copy(const FileCopy& /*file*/, const std::function<void(bool)>& /*done*/) { return false; }
    virtual void end_copies() {}

    virtual Metadata compare_metadata(const FileCopy& /*file*/) { return Metadata::kSame; }
    virtual void copy_tags(const FileCopy& /*file*/) {}
    // Whether all other files would fail too, and slowly.
    virtual bool is_outage(const std::exception& /*failure*/) const { return false; }
};

}  // namespace sandstore
