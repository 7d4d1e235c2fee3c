// The extended attributes of local files. A POSIX ACL is one of them.
#pragma once

#include <map>
#include <string>

namespace sandstore {

using ExtendedAttributes = std::map<std::string, std::string>;  // Values by name.

// Adds the attributes that this process may read, following a symbolic link. A file system without extended attributes
// has none. Returns 0 or errno.
int read_local_attributes(const std::string& path, ExtendedAttributes* attributes);

}  // namespace sandstore
