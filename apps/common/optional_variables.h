// Environment variables that a command reads in only some of its uses.
#pragma once

#include <initializer_list>

#include "runtime/flags.h"

namespace sandstore {

// Like parse_flags(), but a malformed value in one of `variables` is an error only if `are_needed` returns true.
// That function is called with the flags as they are without those variables.
ParsedCommandLine parse_with_optional_variables(int argc, char** argv, const CommandSpec& spec,
                                                std::initializer_list<const char*> variables, bool (*are_needed)());

}  // namespace sandstore
