// Runs a node for another command.
#pragma once

#include <span>
#include <string>

#include "apps/node/next_start.h"
#include "runtime/flags.h"

namespace sandstore {

// Does what `sandstore node` does without arguments and in `environment`, but reads no generic aliases of variables
// (apps/common/variable_aliases.h). Returns the exit status when the node has stopped.
int run_node(const Environment& environment, StartCommand command);

// In the child process of next_start.h, whose first arguments are `running`: what would make run_node() fail.
std::string problem_of_next_run(const Environment& environment, std::span<const std::string> running);

}  // namespace sandstore
