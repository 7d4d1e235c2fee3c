// The node's side of `sandstore join` and `sandstore login`, on the HTTP port of a node with TLS:
//
//   GET  /ca.crt   the CA's certificates, for anyone
//   POST /join     with "Authorization: Bearer ID:SECRET" of a join token and {"node_id", "address"}: returns the
//                  cluster's keys and shared settings. With "probe": true it only connects to `address`.
//                  A host with a node for each drive adds "host" and the number of its "drives".
#pragma once

#include "apps/common/modules.h"

namespace sandstore {

void add_join_routes(const NodeDoors& node);

}  // namespace sandstore
