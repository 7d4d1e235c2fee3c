// The files that a node keeps current outside its data directory: its certificate (--tls-ca-key-file) and the list of
// members (--members-file). The file I/O runs on a thread of its own.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "apps/common/modules.h"

namespace sandstore {

// The first node's --peers name only itself, so with an empty data directory it would create a second cluster. This
// gives it the recorded members instead, through which it rejoins. It also marks these, and the peers of a node that
// has joined, as hints (actors/cluster/peer_hints.h).
void add_recorded_members(NodeOptions* options);

std::string problem_with_upkeep_flags(const NodeOptions& options);  // Empty: none.

// Renews the certificate before it returns, if that is due. The work continues while the result lives.
std::shared_ptr<void> start_upkeep(const NodeDoors& node);

// The names that a certificate needs for these values of --advertise and --http-hosts.
std::vector<std::string> certificate_hosts(const std::string& advertise, const std::vector<std::string>& http_hosts);

}  // namespace sandstore
