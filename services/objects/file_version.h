// Reading one version of an object in a directory bucket, while its file can change.
//
// Every write raises a file's change time, so bytes that come with the known time belong to the known version. A lease
// also keeps the content of a file that is replaced or removed, and only a write in place ends it early. So bytes that
// come with another time are good if the lease is still there afterwards.
#pragma once

#include "services/objects/object_store.h"

namespace sandstore::s3 {

inline constexpr ErrorCode kObjectChanged{503, "ObjectChanged"};

// Renews the lease of a file that is read or uploaded, and ends it on destruction. The store must outlive it.
class FileLease {
 public:
    FileLease(ObjectStore& store, uint64_t id) : store_(store), id_(id), renewing_(keep_renewing()) {}
    FileLease(const FileLease&) = delete;
    FileLease& operator=(const FileLease&) = delete;
    ~FileLease() {
        if (id_ != 0) store_.directories().end_lease_later(id_);
    }

    void note_published() {
        renewing_.reset();
        id_ = 0;
    }  // That has ended the lease.

 private:
    Task<> keep_renewing();

    ObjectStore& store_;
    uint64_t id_;
    std::optional<Task<>> renewing_;
};

class FileVersion {
 public:
    // Both must outlive it. `file` may get its lease later.
    FileVersion(Router& router, const pb::ObjectFile& file)
        : router_(router), file_(file), change_time_us_(file.change_time_us()) {}

    // Makes a pb::ClientRead or pb::ReadExtents ask for this version. It fails with ESTALE if the content is gone.
    void address(auto* read) const {
        read->mutable_at()->set_inode(file_.inode());
        read->set_content(file_.content());
    }
    // Returns whether a successful read, which came with these attributes, was of this version. Throws Error.
    Task<bool> has_given(const pb::Attributes& seen, bool changed_during_read = false);

 private:
    Router& router_;
    const pb::ObjectFile& file_;
    uint64_t change_time_us_;
};

}  // namespace sandstore::s3
