// The part of the next-start check (apps/node/next_start.h) that needs cryptography. Each function reads the files that
// the parsed flags name, changes nothing, and returns why the other members would refuse the node, or "".
#pragma once

#include <string>

#include "messages/cluster.pb.h"

namespace sandstore {

// `running` must have been taken before the call: a key rotation writes the file before the node uses the new keys.
std::string problem_with_next_cluster_key(const pb::NodeKeyState& running);

// Whether --tls-ca has signed --tls-cert, regardless of their dates.
std::string problem_with_next_issuer();

}  // namespace sandstore
