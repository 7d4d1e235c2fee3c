// For commands that change a stopped node's data directory. Operators run them as root, while the node runs as a
// service's user, who could not open the files that root creates.
#pragma once

#include <string>

namespace sandstore {

// If this process is root, makes the owner and group of the node's identity file in `directory` the effective ones of
// all threads, so that new files are theirs. Read root's own files, such as keys, first.
// The process stays root if that user cannot write to the directory, as with a copy in root's home.
void act_as_node_user(const std::string& directory);

}  // namespace sandstore
