// The process that serves a mount must not use a file in it: it would wait for its own reply, and every program on the
// mount with it. Not even SIGKILL ends a process that closes such a file.
#pragma once

#include <string>

#include "apps/mount/mounted.h"

namespace sandstore {

// Returns why this process cannot serve the mount, or an empty string. With `is_live`, a mount is on the directory,
// and inherited descriptors of its files then refer to /dev/null.
std::string separate_own_files(const MountSettings& settings, bool is_live);

}  // namespace sandstore
