// The request log and `sandstore requests`, which a program has with TLS=on and TOOLS=all.
#pragma once

#include "apps/common/modules.h"

namespace sandstore {

// Sets only node_flags, open_doors and commands, for tools_module() to add to its own. Empty if the program has none.
Module request_log_module();

}  // namespace sandstore
