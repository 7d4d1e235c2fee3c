// The variable names of search deployments (RAFT_PEERS, MASTER_ADDR, MAX_MEMORY, ...) as aliases of a node's flags,
// under the rules of variable_aliases.h. docs/reference/configuration.md lists them.
#pragma once

#include "apps/common/alias_setter.h"

namespace sandstore {

// Applies RAFT_PEERS, MASTER_ADDR and BOOTSTRAP. The command must take --peers.
void apply_search_member_variables(AliasSetter& aliases);

// Applies STORAGE_TIER, MAX_SHARDS, NUM_THREADS, MAX_MEMORY and DIAGON_ENABLED. Call it after the function above, and
// only for `sandstore node`.
void apply_search_resource_variables(AliasSetter& aliases);

}  // namespace sandstore
