// The names by which clients deal with the removal of moved files (moved_files.h).
#pragma once

#include <string_view>

namespace sandstore {

// If a thread can read this extended attribute on a mount, its next unlink or rmdir of that inode is such a removal.
inline constexpr const char* kMoveAttribute = "system.sandstore.move";
// A file returns as NAME.recovered-INODE if its name is taken or its directory is gone.
inline constexpr std::string_view kRecoveredInfix = ".recovered-";

}  // namespace sandstore
