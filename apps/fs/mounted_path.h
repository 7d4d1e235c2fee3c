// Recognizes local paths that lead into a cluster through a mount.
#pragma once

#include "apps/fs/cluster_tree.h"

namespace sandstore {

// Tree::locate() for a local directory. Without `cluster` it finds out only whether a mount serves the directory.
StorageLocation locate_mounted(const std::string& directory, ClusterTree* cluster);

}  // namespace sandstore
