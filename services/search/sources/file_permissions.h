// Decides file by file what a user may find in an attached index whose whole source the user may not read. It asks the
// source, and not the index, which may be behind. One object serves one request. Tasks throw Error or cluster::Error.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "services/search/sources/source_permissions.h"

namespace sandstore::search {

class FilePermissions {
 public:
    virtual ~FilePermissions() = default;

    // Returns a prefix of `key` below which the user may read nothing, or an empty string. One call at a time.
    virtual Task<std::string> closed_prefix(std::string key) = 0;
    // Whether the user may read the file, and what it held when it had `stamp`. Call closed_prefix() for the key first.
    virtual Task<bool> may_read(std::string key, std::string stamp) = 0;

    // These two only save checks. Every readable key starts with one of the prefixes,
    std::vector<std::string> open_prefixes;
    std::vector<uint32_t> owners;  // and a file that only its owner may read has one of these. Empty: any.
};

// These return null if the user may read nothing. The references must outlive the result.
Task<std::unique_ptr<FilePermissions>> directory_permissions(cluster::Router& router, pb::Caller caller,
                                                             std::string directory);
Task<std::unique_ptr<FilePermissions>> object_permissions(s3::ObjectStore& store, const SourcePermissions& permissions,
                                                          const Guest& guest, AttachedSource source);

}  // namespace sandstore::search
