// The directory of a directory bucket, as one S3 user may see it: where a key leads, and what the file permissions
// allow there. A key is a path below the directory, and one that ends with a slash names a directory. Symbolic links
// are never followed. It only reads; one is made for each request.
//
// The operations of this folder fail with these codes, besides those of permissions and quotas:
//
//   EINVAL    the key cannot be a path               ENOENT   there is no such object
//   ENOTDIR   another kind of file is in the way     EEXIST   a condition does not hold
//   ENXIO     the bucket's directory was removed     E2BIG    the metadata does not fit
//   EBUSY     a replication rule guards the directory
#pragma once

#include <string_view>
#include <vector>

#include "actors/fs/permissions.h"

namespace sandstore {

// Whether a directory entry with this name can be part of a key.
bool is_served_name(std::string_view name);

class ServedTree {
 public:
    struct Place {
        std::vector<std::string_view> names;  // The components of the key, pointing into it.
        size_t found = 0;                     // How many of them exist.
        uint64_t directory = 0;               // In which the last lookup took place.
        uint64_t inode = 0;                   // 0: missing or blocked.
        bool wants_directory = false;
        bool is_blocked = false;  // A component exists, but is not of the kind that the key needs.
    };

    // Both must outlive it. A null or unchecked `caller` has all permissions.
    ServedTree(const Namespace& files, const pb::Caller* caller);

    const Namespace& files() const { return files_; }
    // False for the root, and for directories in a trash, a snapshot, a removed tree or /.objects.
    bool can_serve(uint64_t directory) const;
    // Must succeed before any of the following is called.
    Outcome open(const pb::BucketDirectory& directory);
    uint64_t top() const { return top_; }

    // Needs search permission on the way. A missing or blocked key is no failure.
    Outcome find(std::string_view key, Place* place);
    // A regular file is an object. A directory is one if it is empty, or if its key was put. False for 0.
    bool is_object(uint64_t inode) const;

    Outcome may_list(uint64_t directory);
    Outcome may_read(uint64_t directory, uint64_t inode) { return may(directory, inode, Permissions::kRead); }
    Outcome may_write(uint64_t directory, uint64_t inode);
    Outcome may_remove(uint64_t directory, uint64_t inode);
    // Checks the kinds of files, the permissions and the quotas for a put of `bytes`.
    Outcome may_put(const Place& place, uint64_t bytes, uint32_t level);
    // Sets the owner of what is created in `directory`. A caller with all permissions and no uid acts for its owner.
    void choose_owner(uint64_t directory, Occasion* when);

 private:
    Outcome may(uint64_t directory, uint64_t inode, uint32_t rights);
    Outcome may_in(uint64_t directory, uint32_t rights);
    Permissions::Reached reach(uint64_t directory, uint64_t inode);

    const Namespace& files_;
    const pb::Caller& caller_;
    const bool is_checked_;
    const bool has_uid_;
    Permissions permissions_;
    uint64_t top_ = 0;
};

}  // namespace sandstore
