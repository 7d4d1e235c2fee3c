// How `join` and `leave` reach the cluster of this machine's node.
#pragma once

#include <string>
#include <vector>

#include "apps/setup/node_settings.h"

namespace sandstore {

// Makes the program's connections use the node's CA and cluster key. Call it before the first connection.
void use_keys_of_node(const NodeSettings& settings);

// The other members come first, because a removed node no longer hears from a leader.
std::vector<std::string> servers_of_own_cluster(const NodeSettings& settings);

}  // namespace sandstore
