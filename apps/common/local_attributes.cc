#include "apps/common/local_attributes.h"

#include <linux/limits.h>
#include <sys/xattr.h>

#include <cerrno>
#include <cstring>

namespace sandstore {

int read_local_attributes(const std::string& path, ExtendedAttributes* attributes) {
    ssize_t length = ::listxattr(path.c_str(), nullptr, 0);  // Most files have none, and need no buffer.
    std::string names(length > 0 ? XATTR_LIST_MAX : 0, '\0');
    if (length > 0) length = ::listxattr(path.c_str(), names.data(), names.size());
    if (length < 0) return errno == EOPNOTSUPP || errno == ENOSYS ? 0 : errno;
    std::string value(length > 0 ? XATTR_SIZE_MAX : 0, '\0');
    for (const char* name = names.data(); name < names.data() + length; name += std::strlen(name) + 1) {
        const ssize_t size = ::getxattr(path.c_str(), name, value.data(), value.size());
        if (size >= 0) {
            (*attributes)[name] = value.substr(0, static_cast<size_t>(size));
        } else if (errno != ENODATA && errno != EACCES && errno != EPERM && errno != EOPNOTSUPP) {
            return errno;
        }
    }
    return 0;
}

}  // namespace sandstore
