// Lets a command find its cluster without flags: from a profile of `sandstore login`, or from the settings of this
// machine's node. Flags, variables and --config take precedence.
//
// Saved keys and CAs belong to the saved addresses. A command that names only other addresses gets none of them, unless
// it also has --profile or --settings-file. A command with any credentials of its own gets no saved ones.
//
// With TLS, a list of servers outlives its hosts. If it has led to the cluster before (known_voters.h) or names a
// member, --servers gets the present members. Saved keys never go to its other addresses.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "runtime/flags.h"

namespace sandstore {

// Makes parse_flags() do this for all commands that take --profile. `read_config` is for a node whose settings name a
// YAML file, and may be null.
void enable_saved_settings(ConfigReader read_config);

// After parse_flags(): whether the flag's value is a saved one.
bool is_saved_flag(std::string_view flag);

// After parse_flags(): whether --servers has taken the place of the addresses that the command names.
bool has_updated_servers();

// After parse_flags(): changed_address_advice() (own_node.h) for the node whose settings the command uses, if any.
std::string advice_on_own_address();

// After parse_flags(): whether the command line has --profile or --settings-file, which outrank addresses in variables.
bool names_saved_cluster();

// Returns the process's variables, with the --root-access-key of the node whose settings the command uses.
Environment environment_with_saved_root_key();

// Returns the file from which commands without flags take their addresses. Empty: they use the default ports.
std::string implicit_settings_path();

// Returns the variables that the --settings-file of `sandstore node` adds to `environment`. Parses the flags to find
// it. Throws std::runtime_error if the file cannot be read.
Environment variables_of_settings_file(std::span<const std::string> arguments, const Environment& environment,
                                       const CommandSpec& spec);

}  // namespace sandstore
