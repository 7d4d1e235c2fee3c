// Suggests what an unknown command may have meant, among the subcommands of all families.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "apps/common/short_help.h"

namespace sandstore {

// One for each command of any build. Defined in command_examples.cc.
std::span<const CommandExample> all_command_examples();

// Returns "`s3 mb`" for "mb", "`backup restore` or `fs restore`" for "restore", and an empty string if no subcommand
// of this build has that name. With `allows_typos`, the nearest name counts.
std::string subcommands_named(std::string_view word, bool allows_typos);

}  // namespace sandstore
