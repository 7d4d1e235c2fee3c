// The content of the cluster's files, for a transfer to or from a bucket. Thread safe. Throws std::runtime_error.
#pragma once

#include "apps/fs/cluster_tree.h"

namespace sandstore::s3 {

// Returns less than `length` only at the end of the file.
std::string read_cluster_file(ClusterTree& cluster, const std::string& path, uint64_t offset, uint64_t length);

using NextParts = std::function<std::vector<std::string>()>;  // Returns none at the end. Runs on any thread.
// Creates the parent directories, and then the whole file in one step. `replaces`: see apps/fs/replacement.h.
void write_cluster_file(ClusterTree& cluster, const std::string& path, const NextParts& next, uint64_t modified_us,
                        bool replaces);

}  // namespace sandstore::s3
