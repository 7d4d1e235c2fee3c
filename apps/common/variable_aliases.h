// The generic variable names of container deployments (STORAGE_PATH, CLUSTER_SEEDS, NODE_RPC_PORT, ...) as aliases of a
// node's flags. docs/reference/configuration.md lists them.
//
// Other software uses the same names, and earlier releases ignored them. So an alias only replaces a default or a value
// of the configuration file, never moves an existing node to another directory or member list, and causes a warning
// instead of an error when it cannot be used. Variables that ask for protection are stricter: see
// runtime/flag_environment.h.
#pragma once

#include <string>
#include <vector>

#include "runtime/flags.h"

namespace sandstore {

// Call after parse_flags(). Sets those flags that the command takes, and returns a warning for each alias that is set
// but has no effect.
std::vector<std::string> apply_variable_aliases(const Environment& environment);

// The same with the process's environment. Prints the warnings on stderr.
void apply_variable_aliases(const CommandSpec& spec);

// Returns the ID that CLUSTER_NAME gives to a new cluster, or an empty string if it is unset or not a valid ID.
std::string cluster_name_alias(const Environment& environment);

// Returns the local address that NODE_ADMIN_PORT or METRICS_PORT gives to a node's HTTP listener, for `health`. Returns
// an empty string if neither is a port.
std::string http_address_alias(const Environment& environment);

}  // namespace sandstore
