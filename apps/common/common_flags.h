// Flags of nodes that more than one command takes, defined once. Those of clients: client_flags.h.
#pragma once

#include <gflags/gflags_declare.h>

#include <cstdint>
#include <string>
#include <vector>

DECLARE_string(log_level);
DECLARE_string(log_format);

namespace sandstore {

// "a:1,b:2" as {"a:1", "b:2"}, without "http://".
std::vector<std::string> split_list(const std::string& text);

// Returns the listen address, with this machine's host name in place of a missing host or a wildcard.
std::string advertised_address(const std::string& listen);

// Returns --status-timeout in milliseconds.
uint32_t status_timeout_ms_from_flags();

}  // namespace sandstore
