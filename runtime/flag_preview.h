// Parses flags again in a running program, to learn the values that a new start would have.
#pragma once

#include <functional>
#include <map>
#include <string>

namespace sandstore {

using FlagValues = std::map<std::string, std::string, std::less<>>;  // By name, with underscores.

// Returns the flags of the command that was parsed last.
FlagValues flag_values();

// Calls `parse`, in which parse_flags() and the functions of flag_environment.h work on a separate set of values, and
// returns that set. The FLAGS_* variables and the sources of their values stay as they are.
FlagValues preview_flags(const std::function<void()>& parse);

}  // namespace sandstore
