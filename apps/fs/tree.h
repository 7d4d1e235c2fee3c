// One side of a synchronisation: a directory tree, on this machine or in the cluster. Paths are whole ones; a call
// gives an empty string, or why it could not be done, for a person.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "client/client.h"
#include "messages/fs.pb.h"

namespace sandstore {

struct TreeEntry {
    std::string name;
    pb::FileType type = pb::FILE_TYPE_REGULAR;
    uint32_t mode = 0;  // Permission bits.
    uint64_t size = 0;
    uint64_t modified_ns = 0;  // Since 1970; what is older counts as of then.
};

class Tree {
 public:
    virtual ~Tree() = default;
    virtual std::string list(const std::string& path, std::vector<TreeEntry>* entries) = 0;  // By name.
    virtual std::string read_link(const std::string& path, std::string* target) = 0;
    virtual std::string make_directory(const std::string& path) = 0;  // One that is there is fine.
    virtual std::string make_link(const std::string& target, const std::string& path) = 0;
    virtual std::string remove(const std::string& path, bool is_directory) = 0;       // A directory with all below it.
    virtual std::string set_facts(const std::string& path, const TreeEntry& of) = 0;  // Mode and time of change.
};

// What gives a file of the cluster the mode and time of change of another one.
pb::SetAttributes facts_for(const std::string& path, const TreeEntry& of);

std::unique_ptr<Tree> local_tree();
std::unique_ptr<Tree> remote_tree(Client& client);

}  // namespace sandstore
