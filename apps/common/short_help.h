// The help that fits on a screen. A command or flag that no table here names still appears.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "apps/common/modules.h"

namespace sandstore {

// Makes --help print a command's example and common flags, instead of all flags.
void enable_short_help();

// The help of the program itself: its commands in groups, or with `lists_all` each with its summary.
std::string program_help(std::span<const Command> commands, bool lists_all);

struct CommandExample {
    std::string_view command;            // "fs put"
    std::string_view arguments;          // What follows the command in the example.
    std::string_view common_flags = {};  // Separated by blanks. Empty: the command's first flags.
};

// Returns null if the command has no example.
const CommandExample* find_example(std::string_view command);

}  // namespace sandstore
