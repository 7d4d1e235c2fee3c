#include "apps/copy/file_writers.h"

#include <fcntl.h>
#include <glob.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <span>

#include "apps/common/remote_path.h"

namespace sandstore {

FileWriters::FileWriters() {
    glob_t found{};
    ::glob("/proc/[0-9]*/fd/*", GLOB_NOSORT, nullptr, &found);
    for (const char* link : std::span(found.gl_pathv, found.gl_pathc)) {
        struct stat access {};
        struct statx file {};
        std::error_code ignored;
        // The link's mode shows how the file was opened. DONT_SYNC does not wait for a file system that hangs.
        if (::lstat(link, &access) != 0 || (access.st_mode & S_IWUSR) == 0) continue;
        if (::statx(AT_FDCWD, link, AT_STATX_DONT_SYNC, STATX_INO | STATX_TYPE, &file) == 0 && S_ISREG(file.stx_mode))
            written_[std::filesystem::read_symlink(link, ignored).filename()].insert(file.stx_ino);
    }
    ::globfree(&found);
}

bool FileWriters::has_writer(const CopyEnd& file, const TreeEntry& entry) const {
    if (!entry.is_file()) return false;
    const auto named = written_.find(base_name(file.path));
    if (named != written_.end() && named->second.contains(entry.inode != 0 ? entry.inode : file.find().inode))
        return true;
    const int descriptor = file.is_local() ? ::open(file.path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK) : -1;
    if (descriptor < 0) return false;
    // The kernel refuses a read lease while there is a writer. NFS and SMB also refuse it for other reasons.
    struct statfs system {};
    ::fstatfs(descriptor, &system);
    const auto type = static_cast<uint32_t>(system.f_type);
    const bool is_remote = type == NFS_SUPER_MAGIC || type == CIFS_SUPER_MAGIC || type == SMB2_SUPER_MAGIC;
    ::fcntl(descriptor, F_SETSIG, SIGURG);  // The default signal for a broken lease would end this process.
    const bool is_refused = !is_remote && ::fcntl(descriptor, F_SETLEASE, F_RDLCK) != 0 && errno == EAGAIN;
    ::close(descriptor);
    return is_refused;
}

}  // namespace sandstore
