// The flags of a node that are about identities and the audit log, and the gates that come of them.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "apps/common/modules.h"
#include "services/crypto/cluster_key.h"

namespace sandstore {

std::vector<std::string_view> gate_flags();
std::optional<AccessKey> root_key_from_flags();  // --root-access-key, if it is given.
void read_gate_flags(NodeOptions* options);
std::string problem_with_gate_flags();  // A sentence, or nothing.
// Of a node with identities. Throws std::runtime_error with a sentence.
NodeGates make_gates(EventRuntime& runtime, const NodeOptions& options);

}  // namespace sandstore
