// The buckets of an S3 service, as an end of the copy engine. Listing the empty path gives the buckets.
#pragma once

#include "apps/fs/cluster_tree.h"
#include "apps/s3/endpoint.h"

namespace sandstore::s3 {

// Both arguments must outlive the result. `cluster` may have the files of directory buckets.
std::unique_ptr<Tree> bucket_tree(Endpoint& endpoint, ClusterTree& cluster);
std::unique_ptr<Tree> bucket_tree(std::unique_ptr<Endpoint> endpoint, ClusterTree& cluster);  // Owns the endpoint.

}  // namespace sandstore::s3
