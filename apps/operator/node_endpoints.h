// Finds the other ports of a node from the address that --servers has for it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "messages/cluster.pb.h"
#include "runtime/reachable_address.h"

namespace sandstore {

// Returns the status of the first server that responds, with its address from `servers` and at least http_address,
// s3_url and s3_region, as far as the node has them. Any user may ask. Returns nothing, and sets `*error`, if no node
// responds or the caller is not accepted. `*is_denied` tells which.
std::optional<pb::NodeStatus> endpoints_of(const std::vector<std::string>& servers, uint64_t timeout_us,
                                           std::string* error, bool* is_denied);

}  // namespace sandstore
