// A new blob that refers to the chunks of an existing object instead of copying their bytes. The root group counts the
// references to each chunk, as it does for cloned files, so either blob can be deleted or erasure-coded on its own.
#pragma once

#include "services/objects/blobs.h"

namespace sandstore::s3 {

// Which chunks are protected in the way that the destination bucket requires.
struct SharingRule {
    uint32_t copies = 0;  // The replication factor of the destination's directory; 0: the cluster's.
    bool accepts_stripes = false;
    bool accepts_all = false;  // The root group raises the protection of shared chunks, as it does for cloned files.
};

// Reads the rule for copies from one bucket to another. Throws Error.
Task<SharingRule> read_sharing_rule(Router& router, BucketPointer from, BucketPointer to);

class SharedBlob {
 public:
    SharedBlob(ObjectStore& store, BucketPointer bucket, std::string key, SharingRule rule);

    // The blob is released on destruction, unless the reservation is marked as committed.
    BlobReservation& reservation() { return reservation_; }

    // Appends a range of one part of an object in the bucket `from`. Returns false, and leaves the blob unusable, if a
    // chunk does not meet the rule or was replaced concurrently: the caller then copies the bytes. Throws Error.
    Task<bool> append(const BucketPointer& from, std::string_view blob, uint64_t offset, uint64_t length);
    // The same for a range of a file, which must outlive the call. Also returns false if it has holes or has changed.
    Task<bool> append(const pb::ObjectFile& file, uint64_t offset, uint64_t length);

 private:
    Task<bool> append_extents(std::string path, FileVersion* file, uint64_t offset, uint64_t length);
    bool add_extent(pb::Extent extent, pb::CommitExtents* commit);
    Task<bool> commit_extents(pb::CommitExtents commit);

    ObjectStore& store_;
    const BucketPointer bucket_;
    const SharingRule rule_;
    BlobReservation reservation_;
    uint64_t size_ = 0;
    bool has_file_ = false;
};

}  // namespace sandstore::s3
