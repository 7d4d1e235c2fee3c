// Decides what a user may find in an attached index whose whole source the user may not read. It gives a filter for
// the queries, and then decides file by file by asking the source, because the index may be behind. One object serves
// one request. Tasks throw Error or cluster::Error.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "services/search/sources/access_summary.h"
#include "services/search/sources/source_permissions.h"

namespace sandstore::search {

// Selects files by their owner, group, mode and ACL.
struct ModeRule {
    std::vector<uint32_t> owners;  // The user is each of these,
    std::vector<uint32_t> groups;  // and is in these.
    // The marks of the ACLs that decide otherwise than the mode.
    std::vector<std::string> allowing_acls = {};
    std::vector<std::string> denying_acls = {};
    bool may_lack_acls = false;  // A file may have an ACL that allows it, and no such mark.
};

struct ReadableArea {
    std::vector<KeySpan> spans;
    std::optional<ModeRule> rule = {};  // Empty: any file in them.
};

class FilePermissions {
 public:
    virtual ~FilePermissions() = default;

    // Returns a prefix of `key` below which the user may read nothing, or an empty string. One call at a time.
    virtual Task<std::string> closed_prefix(std::string key) = 0;
    // Whether the user may read the file, and what it held when it had `stamp`. Call closed_prefix() for the key first.
    virtual Task<bool> may_read(std::string key, std::string stamp) = 0;

    // Learns of all changes before the call. Call it between a query and the next function.
    virtual Task<> catch_up() { co_return; }
    // Whether may_read() is known to hold, without asking the cluster. That suffices to count and rank a file, but not
    // to show it. `facts` are the other values of the document's `sync.stamp`.
    virtual bool is_known_readable(const std::string& /*key*/, const std::string& /*stamp*/,
                                   std::span<const std::string> /*facts*/) const {
        return false;
    }

    std::vector<ReadableArea> areas;  // Every readable file is in one of them.
};

// These return null if the user may read nothing. The references must outlive the result. `listed_position` is that of
// the index's SourceRecord.
Task<std::unique_ptr<FilePermissions>> directory_permissions(cluster::Router& router, pb::Caller caller,
                                                             std::string directory, std::shared_ptr<FileClasses> tree,
                                                             uint64_t listed_position);
Task<std::unique_ptr<FilePermissions>> object_permissions(s3::ObjectStore& store, const SourcePermissions& permissions,
                                                          const Guest& guest, AttachedSource source);

}  // namespace sandstore::search
