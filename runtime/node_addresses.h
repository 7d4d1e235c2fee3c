// The addresses of nodes in responses. A node has one ID, but each machine may reach it by another address, so the
// receiver of a response translates the sender's addresses into its own.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "runtime/message.h"

namespace sandstore {

// Whether `address` (host:port) leads to whichever machine uses it: its host is a loopback or wildcard address.
bool is_machine_local(std::string_view address);

// Calls `visit` for each leader hint, chunk location and status line of `response`. `visit` may change the address.
// An empty `node` stands for the sender.
using NodeAddressVisitor = std::function<void(const std::string& node, std::string* address)>;
void visit_node_addresses(pb::Envelope* response, const NodeAddressVisitor& visit);

// For a response of the node `server` on another machine, which was reached at `dialed` (host:port): replaces the
// addresses that are valid only on that machine.
void replace_machine_local_addresses(pb::Envelope* response, std::string_view server, std::string_view dialed);

}  // namespace sandstore
