// Keeps files with user data, keys, traces or audit records private to their owner (docs/design/security.md).
//
// Mode changes fail silently: some file systems have no modes, and only a file's owner may change its mode.
#pragma once

#include <sys/types.h>

#include <string>
#include <system_error>

namespace sandstore {

inline constexpr mode_t kOwnerOnlyFileMode = 0600;

// Removes the permissions of group and others from a regular file or directory. Leaves devices, pipes and shared
// directories with the sticky bit, such as /tmp, as they are.
void restrict_to_owner(const std::string& path);

// Does the same for `path` and for the files that it was rotated to: `path`.1, `path`.2 and so on.
void restrict_rotated_to_owner(const std::string& path);

// Does the same for a node's data or chunk directory and for everything that a node keeps in it, which earlier releases
// left readable for the group or for all. Other entries, and the targets of symbolic links, keep their modes.
void restrict_data_directory_to_owner(const std::string& directory);

// Like `mkdir -p`, but the last directory is private if this call creates it.
std::error_code create_private_directory(const std::string& path);

}  // namespace sandstore
