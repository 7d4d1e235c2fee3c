// --access-key, --secret-key and --cluster-key-file, after parse_flags(): program_credentials() (net/gate.h) comes from
// them. What cannot be read or makes no sense throws std::runtime_error with a sentence.
#pragma once

#include <optional>
#include <string>

#include "runtime/flags.h"
#include "runtime/input_text.h"
#include "services/crypto/key_ring.h"

namespace sandstore {

// Return the key that a file contains or a shell command prints. Throw if it cannot be read or is empty.
// Of a cluster key's file that is the oldest key, so disks and backups that it encrypts survive a key rotation.
KeyText key_in_file(const std::string& path);
KeyText key_from_command(const std::string& command);

KeyRing key_ring_at(const std::string& path);
// Returns a text that differs between files, and changes with their content. Empty: it is not a regular file.
std::string key_file_mark(const std::string& path);
ClusterKey cluster_key_in(const std::string& path);
std::optional<ClusterKey> cluster_key_from_flags();
// Instead of the command line, before the first connection: this program is root.
void use_cluster_key(const std::string& path);
// Of the values of three flags that begin with `prefix` ("--root-"). Nothing when none is given.
std::optional<AccessKey> access_key_of(const std::string& id, const std::string& secret, const std::string& secret_file,
                                       std::string_view prefix);
// The key that this program authenticates with: its own, or root's from the cluster key.
std::optional<AccessKey> access_key_from_flags();
// The node's --root-access-key, for a command that runs in a node's environment, as with `docker compose exec`.
std::optional<AccessKey> root_key_in(const Environment& environment);

}  // namespace sandstore
