// What the copy engine reads and writes: local files, the cluster's files, or the buckets of an S3 service, whose paths
// are BUCKET/KEY. The path of a directory ends with a slash. Everything throws std::runtime_error. Threads may share
// a tree for find(), describe() and remove().
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>

#include "apps/common/file_time.h"
#include "apps/common/local_attributes.h"
#include "apps/common/set_id.h"
#include "client/result.h"
#include "messages/fs.pb.h"

namespace sandstore {

class Copier;
class FileTree;

struct PathError : std::runtime_error {
    PathError(const std::string& path, const std::string& why, pb::StatusCode status = pb::STATUS_EIO)
        : std::runtime_error(path + ": " + why), code(status) {}
    PathError(const std::string& path, const ClientStatus& status) : PathError(path, status.text(), status.code) {}
    pb::StatusCode code;
};

inline void throw_if_failed(const std::string& path, const ClientStatus& status) {
    if (!status.ok()) throw PathError(path, status);
}

// The fields of an entry that have a fixed size. Those that a tree does not know keep their defaults.
struct EntryFacts {
    pb::FileType type = pb::FILE_TYPE_NONE;
    uint32_t mode = 0;  // Permission bits.
    uint64_t size = 0;
    uint64_t modified_us = 0;
    uint64_t changed_ns = 0;  // It also moves when a writer restores the modification time.
    uint64_t device = 0;
    uint64_t inode = 0;  // A directory bucket has it in find(), but not in listings.
    uint64_t links = 1;
    uint32_t modified_rest_ns = 0;
    uint32_t uid = 0;
    uint32_t gid = 0;
    uint32_t copies = 0;  // Its own replication factor; 0: that of its directory.
    bool has_holes = false;
    bool has_attributes = false;  // Extended ones; an ACL is one.
    bool is_mount_point = false;
    bool is_followed_link = false;  // The other fields describe the file to which the link leads.
};

struct TreeEntry : EntryFacts {
    bool exists() const { return type != pb::FILE_TYPE_NONE; }
    bool is_file() const { return type == pb::FILE_TYPE_REGULAR; }
    bool is_directory() const { return type == pb::FILE_TYPE_DIRECTORY; }
    bool is_link() const { return type == pb::FILE_TYPE_SYMBOLIC_LINK; }
    Ownership ownership() const { return {mode, uid, gid}; }
    FileTime modified() const { return {static_cast<int64_t>(modified_us), modified_rest_ns}; }

    std::string etag = {};  // Of an object, with its quotes.
};

// Where a directory's data is, whichever address leads to it.
struct StorageLocation {
    static constexpr const char* kFiles = "/";
    static constexpr const char* kOwnCluster = "own";  // The one at --servers.
    static constexpr const char* kOtherCluster = "other";

    std::string space = {};    // kFiles of a cluster, or the name of an ordinary bucket. Empty: a local disk.
    std::string service = {};  // One of the two clusters, or the URL of an S3 service. Empty: unknown.
    std::string path = {};     // Within `space`, without symbolic links. Of kFiles, only in kOwnCluster.
    bool is_top = false;       // A mount or a bucket serves this very directory, and would follow its rename.
    bool is_guess = false;     // The bucket cannot be listed. Finding an object in it shows whether it has files.
};

class Tree {
 public:
    // What a bucket lists. kAllKeys silently omits the unreadable directories of a directory bucket, and kComplete is
    // the fastest way that does not.
    enum Depth { kEntries, kAllKeys, kComplete };
    using Visitor = std::function<void(const std::string& name, const TreeEntry& entry)>;

    virtual ~Tree() = default;
    virtual std::string_view scheme() const = 0;   // What precedes a path in an address: "", ":" or "s3://".
    virtual FileTree* files() { return nullptr; }  // Null for buckets.
    virtual Copier* copier() { return nullptr; }   // Null for local files.

    // A missing file gives an entry that does not exist(). With `follows`, so does a dangling link.
    virtual TreeEntry find(const std::string& path, bool follows) = 0;
    // Follows a link, and throws if the file is missing.
    virtual TreeEntry describe(const std::string& path) = 0;
    virtual bool is_directory(const std::string& path) { return find(path, true).is_directory(); }
    // Visits a directory's entries in any order.
    virtual void list(const std::string& directory, Depth depth, const Visitor& visit) = 0;
    // `directory` need not exist. Without `asks_cluster`, mounts and buckets do not contact the cluster at --servers.
    virtual StorageLocation locate(const std::string& directory, bool asks_cluster) = 0;
    // Removes a file or an empty directory. Where the tree can, it does so only if `seen` still has this name.
    virtual void remove(const std::string& path, const TreeEntry& seen) = 0;
    // The same for the source of a move. Returns true if a cluster gives the file its name back should a mount have it
    // open for writing (actors/fs/moved_files.h). A directory's trash is kept.
    virtual bool remove_moved(const std::string& path, const TreeEntry& seen) {
        remove(path, seen);
        return false;
    }
    // Follows such a removal from `directory`, which a bucket then removes if it exists only for its keys.
    virtual void prune(const std::string& /*directory*/) {}
};

class FileTree : public Tree {
 public:
    FileTree* files() override { return this; }
    bool remove_moved(const std::string& path, const TreeEntry& seen) override {
        if (seen.is_directory() && find(path + (path.ends_with('/') ? ".trash" : "/.trash"), false).exists())
            throw PathError(path, "has a .trash, so the directory was not deleted");
        return Tree::remove_moved(path, seen);
    }

    virtual std::string read_link(const std::string& path) = 0;
    virtual void make_directory(const std::string& path) = 0;  // With its parents. One that exists is no error.
    // Makes a symbolic or a hard link, and atomically replaces a file at `path`.
    virtual void make_link(const std::string& target, const std::string& path, bool is_hard) = 0;
    virtual void set_facts(const std::string& path, std::optional<uint32_t> mode, std::optional<FileTime> modified) = 0;
    // The same for a mode that comes from another file: mode_for_copy() restricts it, for the owner of the very inode
    // that gets it. A tree that knows no owners sets neither setuid nor setgid.
    virtual void set_facts_of_copy(const std::string& path, uint32_t mode, std::optional<FileTime> modified,
                                   const Ownership& /*source*/) {
        set_facts(path, mode & ~kSetIdBits, modified);
    }
    virtual ExtendedAttributes read_attributes(const std::string& path) = 0;  // See is_copied_attribute().
    virtual ClientStatus set_attribute(const std::string& path, const std::string& name, const std::string& value) = 0;
    // Makes the file or directory durable. Returns true if all other writes to its file system are now durable too.
    virtual bool flush(const std::string& /*path*/) { return true; }
};

// The cluster's files, which mounts and directory buckets can lead to as well.
class SharedTree : public FileTree {
 public:
    virtual void rename(const std::string& from, const std::string& to, bool replaces) = 0;
    virtual void remove_with_contents(const std::string& directory) = 0;
    // Whether every mount has reported which of these removed files it has open.
    virtual bool are_removals_seen(const std::set<uint64_t>& inodes) = 0;
    virtual bool is_locked(const std::string& path, uint64_t inode) = 0;        // On any mount. Thread safe.
    virtual void take_owner(const std::string& path, const TreeEntry& of) = 0;  // As far as the caller may.
};

// A file or a directory in a tree, which must outlive it. The local path "-" is standard input or output.
struct CopyEnd {
    bool is_local() const { return tree != nullptr && tree->scheme().empty(); }
    bool is_bucket() const { return tree != nullptr && tree->files() == nullptr; }
    bool is_stream() const { return is_local() && path == "-"; }
    std::string text() const { return std::string(tree->scheme()) + path; }
    TreeEntry find(bool follows = false) const { return tree->find(path, follows); }
    CopyEnd at(const std::string& name) const { return {tree, path + name}; }
    CopyEnd as_directory() const { return at(path.ends_with('/') ? "" : "/"); }
    CopyEnd parent() const {
        const size_t slash = path.rfind('/');
        return {tree, slash == std::string::npos ? "./" : path.substr(0, slash + 1)};
    }

    Tree* tree = nullptr;
    std::string path = {};
};

}  // namespace sandstore
