#include "apps/node/node_user.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/types.h>
#include <unistd.h>

#include <cerrno>
#include <string>

#include "actors/cluster/identity.h"
#include "runtime/check.h"
#include "runtime/text.h"

namespace sandstore {

void act_as_node_user(const std::string& directory) {
    struct stat attributes {};
    if (::geteuid() != 0 || ::stat(str_cat(directory, "/", kIdentityFile).c_str(), &attributes) != 0) return;
    const gid_t own_group = ::getegid();
    if (::setegid(attributes.st_gid) != 0) return;
    if (::seteuid(attributes.st_uid) == 0 && ::faccessat(AT_FDCWD, directory.c_str(), W_OK | X_OK, AT_EACCESS) == 0)
        return;
    const bool is_root_again = ::seteuid(0) == 0 && ::setegid(own_group) == 0;
    SANDSTORE_CHECK(is_root_again, "cannot become root again: errno ", errno);
}

}  // namespace sandstore
