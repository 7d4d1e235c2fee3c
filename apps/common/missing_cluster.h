// Tells a user who has no cluster how to start one, instead of waiting for the default ports until --timeout.
//
// A cluster that --servers, a profile or a node's settings name may only be restarting, so commands wait for it.
// servers_from_flags() and client_options_from_flags() call demand_cluster(), which covers every command that connects.
// All functions are for use after parse_flags().
#pragma once

#include <stdexcept>
#include <string>

#include "client/client.h"

namespace sandstore {

struct MissingCluster : std::runtime_error {
    using std::runtime_error::runtime_error;
};

// Returns the sentences that say how to start or choose a cluster. Empty: the command has the addresses of one.
std::string advice_without_cluster();

// Prints these sentences, once in a process. Does nothing if they are empty. Thread-safe.
void print_cluster_advice(const std::string& advice);

// Does nothing if the command has the addresses of a cluster, or a default port accepts a connection. Otherwise it
// waits for a second and throws MissingCluster. It only prints the advice if the command has a reason to wait: this
// machine has a node, or the command has credentials or a flag that sets how long to wait. Thread-safe.
void demand_cluster();

// Likewise, but never waits or throws. For commands that are made to wait for a cluster.
void warn_without_cluster();

// client_options_from_flags(), for a command that may not need the cluster.
ClientOptions options_of_optional_cluster();

}  // namespace sandstore
