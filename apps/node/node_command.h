// Runs a node for another command.
#pragma once

#include "runtime/flags.h"

namespace sandstore {

// Does what `sandstore node` does without arguments and in `environment`, but reads no generic aliases of variables
// (apps/common/variable_aliases.h). Returns the exit status when the node has stopped.
int run_node(const Environment& environment);

}  // namespace sandstore
