// The flags that all commands which copy, synchronize, list or remove have in common.
#pragma once

#include <gflags/gflags.h>

#include "runtime/flags.h"

DECLARE_bool(recursive);
DECLARE_bool(sync_dry_run);
DECLARE_bool(sync_delete);
DECLARE_bool(quiet);
DECLARE_bool(force);
DECLARE_string(exclude);
DECLARE_string(include);

namespace sandstore {

// Adds those of -r, --dry-run, --exclude and --include that `spec` lacks. The environment cannot set these.
void add_selection_flags(CommandSpec* spec);
// Returns an empty string, or a usage error if a later --exclude would silently replace an earlier one.
std::string problem_with_filters(int argc, char** argv);
// parse_flags(), with that check if the command has --exclude.
ParsedCommandLine parse_selecting_flags(int argc, char** argv, const CommandSpec& spec);

}  // namespace sandstore
