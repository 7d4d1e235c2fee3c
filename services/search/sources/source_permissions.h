// Decides whether a user may read all of a directory or bucket prefix, and with it an index that is attached to it.
//
// Two things must hold. The user may read the source as it is now. And the user may read all that the index still has
// from earlier, which the job records as requirements before it writes a document (source_record.h).
#pragma once

#include <map>
#include <memory>

#include "search/index/attached_source.h"
#include "services/access/gatekeeper.h"
#include "services/objects/object_store.h"
#include "services/search/sources/file_classes.h"

namespace sandstore::search {

class FilePermissions;

// The bucket's policy as it applies to the account, or null. `bucket` may be null. The result may point into `*edited`.
const Policy* bucket_policy_for(const Account& account, const s3::Bucket* bucket, std::optional<Policy>* edited);

class SourcePermissions {
 public:
    // `keeper` is null if the cluster has no authentication. The arguments must outlive this.
    SourcePermissions(s3::ObjectStore& store, Gatekeeper* keeper) : store_(store), keeper_(keeper) {}

    // Returns OK, EACCES, EPERM if the key is no longer valid, or UNAVAILABLE if it cannot decide now. `uuid` is that
    // of the index, or empty for one that is yet to be attached. `guest` must outlive the task.
    Task<pb::Status> check(const Guest& guest, AttachedSource source, std::string uuid);
    // For a user whom check() has refused. Returns null if the user may read no part of the source either.
    Task<std::unique_ptr<FilePermissions>> check_each_file(const Guest& guest, AttachedSource source,
                                                           uint64_t listed_position);
    const Account& account_of(const Guest& guest) const;  // Valid until the next co_await. Throws Error 401.

    // The node's summary of a directory. It is kept while it is in use, and a while longer.
    std::shared_ptr<FileClasses> classes_of(const std::string& directory);

 private:
    struct KnownTree {
        std::shared_ptr<FileClasses> classes;
        uint64_t used_us = 0;
    };

    // These throw Error unless they allow it. They return the source's identity.
    Task<std::string> check_directory(pb::Caller caller, std::string directory, bool is_attaching);
    Task<std::string> check_bucket(const Guest& guest, AttachedSource source);
    Task<> check_all(const Guest& guest, AttachedSource source, std::string uuid);

    s3::ObjectStore& store_;
    Gatekeeper* const keeper_;
    std::map<std::string, KnownTree> trees_;  // By path.
};

}  // namespace sandstore::search
