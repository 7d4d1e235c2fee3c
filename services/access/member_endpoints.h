// GET /access/members: where the members serve. Every user may know that, unlike the rest of the cluster's status.
#pragma once

#include <json/value.h>

#include "messages/cluster.pb.h"

namespace sandstore {

// Returns an array of objects with id, address, up, http_address, s3_url, s3_region, search_url and etcd_api_url. An
// address without a host means the host of `address`, and an empty one a service that is off or a node that is down.
Json::Value member_endpoints(const pb::ClusterStatus& status);

}  // namespace sandstore
