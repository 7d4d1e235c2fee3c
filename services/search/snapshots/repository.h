// A snapshot repository: a prefix in one of this cluster's buckets (docs/reference/formats.md).
//
//   snapshots/NAME      the manifest. It is written first, and replaced by compare-and-swap when the snapshot ends.
//   data/UUID/global    templates and persistent cluster settings, as JSON
//   data/UUID/N/index   the settings, mappings and aliases of the snapshot's Nth index, as JSON
//   data/UUID/N/PART    its documents (services/search/core/backup_rows.h)
//
// Every access needs the S3 permission of the Call's user on that object. Anyone who may write to the bucket can change
// the objects, so their content is checked like that of a request. The tasks throw Error.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "services/objects/bucket_pointer.h"
#include "services/search/core/call.h"

namespace sandstore::search {

class Metadata;

inline constexpr size_t kSnapshotsMax = 1000;  // In one repository.
inline constexpr const char* kRepositoryFailure = "repository_exception";

class Repository {
 public:
    struct Object {
        std::string content;
        std::string etag;  // Empty: there is no such object.
    };

    // Checks the body of a PUT, and returns the record for the catalog. Throws 400.
    static Json parse(const std::string& name, const Json& body);
    static const Json& record_in(const Metadata& metadata, const std::string& name);  // Throws 404.

    // `call` must outlive this.
    Repository(Call& call, std::string name, const Json& record);

    const std::string& name() const { return name_; }
    void demand_writable() const;

    // Keys are relative to the prefix. The Call holds an object's memory until it releases it.
    Task<Object> get(std::string key);
    Task<std::string> get_required(std::string key);
    // Returns the new ETag. With `if_etag` it returns nothing if the object has another one; "" stands for no object.
    Task<std::string> put(std::string key, std::string content, std::optional<std::string> if_etag);
    Task<> remove(std::string key);
    Task<> demand_deletable(std::string key);                 // Checks the permission for remove().
    Task<std::vector<std::string>> list(std::string prefix);  // The first kSnapshotsMax keys, without `prefix`.
    Task<> verify();                                          // That the user can use the repository.

 private:
    Task<s3::BucketPointer> authorized_bucket(const char* action, std::string key);

    Call& call_;
    const std::string name_;
    const std::string bucket_;
    std::string prefix_;  // Empty, or ends with a slash.
    const bool is_read_only_;
};

}  // namespace sandstore::search
