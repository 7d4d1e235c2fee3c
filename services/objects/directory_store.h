// The objects of directory buckets, which are files of the root group (actors/directory_bucket/). ObjectStore passes
// their gets, listings, puts, removals and amendments on to this class. Everything here throws Error.
//
// Such a bucket has a table and a blob directory like any other, but only for content on its way in: multipart uploads,
// copies, and bodies of several chunks. A put moves the content of its blob into the new file.
#pragma once

#include "runtime/features.h"
#include "services/objects/buckets.h"

namespace sandstore::s3 {

class ObjectStore;

class DirectoryStore {
 public:
    DirectoryStore(ObjectStore& store, Router& router)
        : store_(store), router_(router), local_reads_(router.world().dispatcher) {}

    // Returns what a new bucket records about the directory at `path`. InvalidArgument if that cannot be served.
    Task<pb::BucketDirectory> bind(std::string path);
    // Returns the directory's current path, or the recorded one if it cannot be found.
    Task<std::string> path_of(BucketPointer bucket);

    Task<bool> has_level(feature::Level level);  // Whether the root group has reached it.

    // A get or a list. Without a `caller`, no file permissions are checked.
    Task<pb::ObjectsRead> read(const pb::BucketDirectory& directory, FileCaller caller, pb::ReadObjects question,
                               Reading* reading);
    // Returns the key's object, with a lease for a FileLease if one is available and needed.
    Task<pb::ObjectVersion> lease(BucketPointer bucket, FileCaller caller, std::string key);
    void end_lease_later(uint64_t lease_id);

    // The following act for the user of the pointer's request, and refuse a pointer without one.
    // Throws as a put of `bytes` would, apart from its conditions.
    Task<> check_put(BucketPointer bucket, std::string key, uint64_t bytes);
    Task<pb::ObjectChanged> change(BucketPointer bucket, pb::ChangeObject step);
    // A put without blobs, in one log entry.
    Task<pb::ObjectChanged> put(BucketPointer bucket, pb::ChangeObject step, Payload content,
                                pb::Acknowledge acknowledge);

 private:
    Task<pb::ObjectsRead> query(pb::ReadFileObjects wanted, Reading* reading);
    bool has_local_replica();
    Task<> learn_role();
    Task<> learn_served_directories();
    Task<> end_lease(uint64_t lease_id);
    Task<pb::ChangeFileObject> authorize(BucketPointer bucket, pb::ChangeObject step);
    Task<pb::ObjectChanged> commit(BucketPointer bucket, pb::ChangeObject step, std::string blob_file);
    Task<pb::ObjectChanged> join_blobs(BucketPointer bucket, const pb::ChangeObject& step);
    Task<> release_sources(BucketPointer bucket, const pb::ChangeObject& step);

    ObjectStore& store_;
    Router& router_;
    cluster::LocalReads local_reads_;
    feature::Level level_ = 0;
    pb::ChangeFileObject::Pruning pruning_;
    uint64_t served_known_until_us_ = 0;
    bool is_voter_ = false;
    uint64_t role_known_until_us_ = 0;
    Errands errands_;
};

}  // namespace sandstore::s3
