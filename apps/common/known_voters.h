// Remembers the voters that a list of servers has led to, so that the list keeps working after its hosts have been
// replaced (docs/operations/setup.md). Each list has a file in $XDG_STATE_HOME/sandstore/clusters.
//
// The addresses are only hints. A cluster proves its identity with a certificate from its CA, and so nothing is
// remembered without TLS. Failures to read or write a file are ignored.
#pragma once

#include <string>
#include <vector>

#include "runtime/flags.h"

namespace sandstore {

// The file for the servers `named`, when they are verified with the CA in `ca_path`. Empty: there can be none.
std::string known_voters_path(const std::vector<std::string>& named, const std::string& ca_path,
                              const Environment& environment);

std::vector<std::string> voters_in_file(const std::string& path);  // Empty: none are remembered.

// Blocks for the name lookups, and for up to 1.5 s more.
bool any_accepts_connection(const std::vector<std::string>& servers);

// Returns the remembered voters if `named` needs them: one of its addresses is no voter's, and none accepts a
// connection. A server that accepts one may belong to another cluster, which the caller would then mean.
std::vector<std::string> successors_of(const std::vector<std::string>& named, const std::string& path);

// From now on, remember_voters() writes to `path` for clients of the servers `dialed`. Every Client calls it.
void remember_voters_in(std::string path, std::vector<std::string> dialed);

// Writes the file if `voters` differ from its content. Thread-safe.
void remember_voters(const std::vector<std::string>& dialed, const std::vector<std::string>& voters);

}  // namespace sandstore
