// Search on a node: its flags, the shard service and the REST listener. Only apps/modules/search_on.cc uses this file.
#pragma once

#include <memory>
#include <string>

#include "apps/common/modules.h"

namespace sandstore {

// Call after parse_flags().
void read_search_flags(NodeOptions* options);

// Returns the problem with the flags, or an empty string.
std::string problem_with_search_flags(const NodeOptions& options);

// Adds the shard service to the node and, with --search-listen, serves the API for as long as the result lives.
// `store` must outlive the result. Throws std::runtime_error if it cannot listen or open the data directory.
// On a node with the coordination role, `*for_console` then serves search requests for as long as the result lives.
std::shared_ptr<void> open_search(const NodeDoors& node, s3::ObjectStore& store, ExchangeHandler* for_console);

}  // namespace sandstore
