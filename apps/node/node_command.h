// Runs a node for another command.
#pragma once

#include <functional>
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

// Makes the variables of one drive's node from those of its host. It may throw std::invalid_argument.
using DeriveVariables = std::function<Environment(Environment)>;

// What `sandstore node --drives` does. Each function gets the flags that are set, as variables. Null without TLS.
struct NodeDrivesHooks {
    // Returns the exit status. It calls `run` in a child process for each drive.
    int (*supervise)(const Environment&, const std::function<int(const DeriveVariables&)>& run) = nullptr;
    std::string (*problem_of_next_start)(const Environment&, std::span<const std::string> running) = nullptr;
};
NodeDrivesHooks& node_drives_hooks();

}  // namespace sandstore
