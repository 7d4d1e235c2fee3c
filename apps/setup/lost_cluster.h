// `sandstore init` on a node of a cluster whose data directories are all lost (docs/operations/backup.md).
//
// Such nodes wait for each other forever, because one with an empty directory never creates a second cluster.
#pragma once

#include "apps/setup/node_installer.h"

namespace sandstore {

// If every other recorded member responds that it has no log, and this node has none either, makes this node the first
// of a new, empty cluster with the same ID and keys. The others then join it automatically. Returns whether it did.
// Deletes nothing in the data directory. Throws std::runtime_error.
bool recreate_lost_cluster(NodeInstaller* installer);

}  // namespace sandstore
