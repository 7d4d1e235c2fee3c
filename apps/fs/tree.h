// One side of a synchronisation: a directory tree, on this machine or in the cluster. Paths are whole ones; a call
// gives an empty string, or why it could not be done, for a person.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "apps/common/file_time.h"
#include "apps/common/local_attributes.h"
#include "client/client.h"
#include "messages/fs.pb.h"

namespace sandstore {

using FileIdentity = std::pair<uint64_t, uint64_t>;  // Device and inode.

struct TreeEntry {
    std::string name;
    pb::FileType type = pb::FILE_TYPE_REGULAR;
    uint32_t mode = 0;  // Permission bits.
    uint64_t size = 0;
    FileTime modified;
    FileIdentity identity;
    uint64_t links = 1;
    uint32_t uid = 0;  // These three only in the cluster.
    uint32_t gid = 0;
    uint32_t copies = 0;  // Its own replication factor; 0: that of its directory.
    bool has_holes = false;
    bool has_attributes = false;  // Extended ones; an ACL is one.
};

class Tree {
 public:
    virtual ~Tree() = default;
    virtual std::string list(const std::string& path, std::vector<TreeEntry>* entries) = 0;  // By name.
    virtual std::string read_link(const std::string& path, std::string* target) = 0;
    virtual std::string make_directory(const std::string& path) = 0;  // One that is there is fine.
    // Makes a symbolic link, atomically replacing one that is there.
    virtual std::string make_link(const std::string& target, const std::string& path) = 0;
    virtual std::string remove(const std::string& path, bool is_directory) = 0;  // A directory with all below it.
    virtual std::string remove_empty_directory(const std::string& path) = 0;
    // Sets the mode and the modification time, as far as they are given.
    virtual std::string set_facts(const std::string& path, std::optional<uint32_t> mode,
                                  std::optional<FileTime> modified) = 0;
    virtual std::string describe(const std::string& path, TreeEntry* entry) = 0;  // Follows a symbolic link.
    // Makes `path` another name of `existing`, atomically replacing a file that is there.
    virtual std::string make_hard_link(const std::string& existing, const std::string& path) = 0;
    // Reads the attributes for which is_copied_attribute() holds.
    virtual std::string read_attributes(const std::string& path, ExtendedAttributes* attributes) = 0;
    virtual ClientStatus set_attribute(const std::string& path, const std::string& name, const std::string& value) = 0;
};

// The request that Tree::set_facts() sends for a file in the cluster.
pb::SetAttributes facts_for(const std::string& path, std::optional<uint32_t> mode, std::optional<FileTime> modified);
// An unused name in the directory of `path`.
std::string temporary_beside(const std::string& path);

std::unique_ptr<Tree> local_tree();
std::unique_ptr<Tree> remote_tree(Client& client, uint64_t trash_us = 0);  // Removals stay in the trash for so long.

}  // namespace sandstore
