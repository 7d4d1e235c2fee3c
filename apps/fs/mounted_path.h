// Recognizes local paths that lead into a cluster through a mount. The paths need not exist.
#pragma once

#include <string>

#include "client/client.h"

namespace sandstore {

bool is_on_sandstore_mount(const std::string& path);  // Of any cluster.

// Returns the path of a local directory in the cluster of `client`, in the form of resolved_directory(). Returns an
// empty string if the directory is not on a mount of that cluster, or if the cluster does not report its path.
std::string cluster_path_of_mounted(Client& client, const std::string& directory);

}  // namespace sandstore
