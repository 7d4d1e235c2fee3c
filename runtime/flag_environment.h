// Environment variables that are not simply the name of a flag (runtime/flags.h), and the access to the parsed flags
// that they need. All functions refer to the command whose flags were parsed last. Not thread-safe.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/flags.h"

namespace sandstore {

// Returns whether the command takes the flag. Flags are named with underscores: "data_dir".
bool command_takes_flag(std::string_view flag);

// Returns the flag's value, or an empty string if the command does not take it.
std::string flag_value(std::string_view flag);

// Sets a flag and records `source` for flag_source(). Returns an empty string, or else the reason why nothing changed:
// the command does not take the flag, or the value is invalid.
std::string set_flag(std::string_view flag, const std::string& value, const std::string& source);

// What a program adds to the parsing of all its commands. Either may be null.
struct FlagHooks {
    // Runs after the command line, the environment and --config are applied. It may set further flags and add
    // warnings. Returns an empty string, or else the usage error.
    std::string (*fill_defaults)(const CommandSpec&, const Environment&, ParsedCommandLine*) = nullptr;
    std::string (*short_help)(const CommandSpec&) = nullptr;  // For --help. --help-all prints help_text().
};
FlagHooks& flag_hooks();

// Returns what the flag accepts, such as "number 1..7". The command must take the flag.
std::string flag_expectation(std::string_view flag);

// Returns the value of a variable without the blanks, quotes and trailing "# comment" that an env file can leave in it.
// Returns an empty string if the variable is not set.
std::string plain_variable(const Environment& environment, std::string_view name);

// Parses true, yes, on, 1 and their opposites, in any case. Returns nothing for other text.
std::optional<bool> parse_switch(std::string_view text);

// Applies the variables that ask for TLS, encryption at rest or authentication, such as ENABLE_TLS. Returns an empty
// string, or else the reason why this command or build cannot provide what one of them asks for. parse_flags() calls
// it.
std::string apply_protection_variables(const CommandSpec& spec, const Environment& environment,
                                       std::vector<std::string>* warnings);

// Returns whether `name` is one of the variables that switch a protection on.
bool is_protection_switch(std::string_view name);

}  // namespace sandstore
