// What a replication rule knows about a target that is a Sandstore cluster: its identity, and where its nodes are. So
// the rule outlives the host that its URL names, and does not write to another cluster that takes over an address.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "messages/cluster.pb.h"

namespace sandstore::feed {

struct KnownTarget {
    // Notes a response from `origin`, which is the rule's `url` or one of `origins`. `endpoints` is its
    // kEndpointsHeader.
    void learn(const std::string& url, const std::string& origin, std::string_view endpoints, uint64_t wall_us);

    std::string cluster;  // Its kClusterHeader (services/s3/protocol/cluster_header.h). Empty: another S3 service.
    std::vector<std::string> origins = {};  // Of its nodes, the most recently named first. At most kEndpointsMax.
    std::string detour = {};                // The one of them that is in use. Empty: the rule's URL is.
    uint64_t learned_us = 0;
};

// The value of kEndpointsHeader.
std::string endpoints_in(const pb::ClusterStatus& status);

}  // namespace sandstore::feed
