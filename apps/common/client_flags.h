// The flags of every command that talks to a cluster as a client.
#pragma once

#include <gflags/gflags_declare.h>

#include "client/client.h"
#include "runtime/flags.h"

DECLARE_string(servers);
DECLARE_string(timeout);
DECLARE_bool(json);

namespace sandstore {

// --servers, --timeout, --read-any-node and those of TLS, for the spec of a command.
FlagGroup cluster_flags();
FlagGroup with_security(FlagGroup group);  // Those of TLS alone, behind the others.

// After parse_flags. Without --servers: where a node or the demo listens on this machine.
// This function and client_options_from_flags() throw MissingCluster if none does (missing_cluster.h).
std::vector<std::string> servers_from_flags();
std::vector<std::string> servers_in(const std::string& list);  // The same, for a value of --servers.
uint64_t trash_us_from_flags();                                // How long what is removed is kept.
ClientOptions client_options_from_flags();

}  // namespace sandstore
