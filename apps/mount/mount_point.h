// The directory to mount on. A mount whose process was killed stays there, and fails every call with ENOTCONN
// ("Transport endpoint is not connected") until it is unmounted.
#pragma once

#include <string>

namespace sandstore {

// Sets `resolved` to the absolute path without symbolic links, also if a dead mount is on it. Returns 0 or errno.
int resolve_mount_point(const std::string& path, std::string* resolved);

bool is_disconnected(const std::string& directory);  // A dead mount is on it.
bool has_live_mount(const std::string& directory);   // Of Sandstore. `directory` is a resolved path.

// Detaches whatever is mounted on `directory`. Returns an empty string, or why it could not.
std::string detach_mount(std::string directory);

// Detaches dead Sandstore mounts from `directory`, a resolved path. Live mounts and other file systems stay. Returns an
// empty string, or why one could not be detached.
std::string detach_dead_mounts(const std::string& directory);

}  // namespace sandstore
