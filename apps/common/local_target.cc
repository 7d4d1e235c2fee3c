#include "apps/common/local_target.h"

#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>

#include "actors/fs/attribute_table.h"
#include "actors/fs/posix_acl.h"
#include "apps/common/files.h"
#include "apps/common/local_attributes.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

std::string resolved(const std::string& path) {
    char* const real = ::realpath(path.c_str(), nullptr);
    const std::string text = real == nullptr ? "" : real;
    std::free(real);
    return text;
}

std::string directory_of(const std::string& path) {
    const size_t slash = path.rfind('/');
    return slash == std::string::npos ? "." : slash == 0 ? "/" : path.substr(0, slash);
}

// /dev/fd/9, /dev/stdout: the link leads to what a process has open, which is not the file that has its name by now.
bool is_descriptor(const std::string& path) {
    if (resolved(directory_of(path)).starts_with("/proc/")) return true;
    char target[PATH_MAX];
    const ssize_t length = ::readlink(path.c_str(), target, sizeof(target));
    return length > 0 && std::string_view(target, static_cast<size_t>(length)).starts_with("/proc/");
}

// Whether rename() failed because the name cannot be replaced: it is a mount point, or the directory forbids it.
bool forbids_rename(int error) {
    return error == EBUSY || error == EXDEV || error == EPERM || error == EACCES;
}

// Must precede writing in place. Returns 0 or errno.
int clear_set_id(int descriptor) {
    struct stat facts {};
    if (::fstat(descriptor, &facts) != 0) return errno;
    if (!S_ISREG(facts.st_mode) || (facts.st_mode & kSetIdBits) == 0) return 0;
    if (::fchmod(descriptor, facts.st_mode & ALLPERMS & ~kSetIdBits) == 0) return 0;
    // Only the owner may change the mode, but the kernel clears the bits at a write by anyone except root.
    return errno == EPERM && ::geteuid() != 0 ? 0 : errno;
}

// Overwrites the regular file at `path` with the content and modification time of `source`. Returns 0 or errno.
int overwrite_from(int source, const std::string& path) {
    struct stat facts {};
    if (::fstat(source, &facts) != 0) return errno;
    const int target = ::open(path.c_str(), O_WRONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (target < 0) return errno;
    // Reserving the space first keeps the old content intact when the disk is full.
    const bool is_full = facts.st_size > 0 && ::fallocate(target, FALLOC_FL_KEEP_SIZE, 0, facts.st_size) != 0 &&
                         (errno == ENOSPC || errno == EDQUOT);
    int error = is_full ? errno : clear_set_id(target);
    std::array<char, size_t{64} << 10> block{};
    for (off_t at = 0; error == 0 && at < facts.st_size;) {
        const ssize_t count = ::pread(source, block.data(), block.size(), at);
        if (count <= 0) {
            error = count < 0 ? errno : EIO;
            break;
        }
        error = write_all(target, {block.data(), static_cast<size_t>(count)});
        at += count;
    }
    // A device, such as /dev/null mounted over the name, cannot be truncated.
    if (error == 0 && ::ftruncate(target, facts.st_size) != 0 && errno != EINVAL) error = errno;
    const std::array<timespec, 2> times = {{{0, UTIME_OMIT}, facts.st_mtim}};
    if (error == 0) ::futimens(target, times.data());  // Only the owner may; the content is what counts.
    if (::close(target) != 0 && error == 0) error = errno;
    return error;
}

// To read it is to change it: so that is done before there are threads.
const mode_t kUmask = [] {
    const mode_t mask = ::umask(0);
    ::umask(mask);
    return mask;
}();

}  // namespace

LocalTarget::~LocalTarget() {
    if (descriptor_ >= 0) ::close(descriptor_);
    if (!temporary_.empty()) ::unlink(temporary_.c_str());
}

int LocalTarget::open() {
    struct stat there {};
    if (replaces_) {
        // In a directory that takes no new files, a file that has no other name can still be written in place.
        const int error = open_beside(path_);
        has_predecessor_ = ::lstat(path_.c_str(), &there) == 0 && S_ISREG(there.st_mode);
        mode_ = there.st_mode & 07777;
        owner_ = there.st_uid;
        group_ = there.st_gid;
        const bool is_sole_name = has_predecessor_ && there.st_nlink == 1;
        if (!is_sole_name || (error != EROFS && !forbids_rename(error))) return error;
    }
    if (::stat(path_.c_str(), &there) != 0) {
        const int error = errno;
        // As cp: where a link leads that leads nowhere is not guessed.
        const bool is_free = error == ENOENT && ::lstat(path_.c_str(), &there) != 0;
        return is_free ? open_beside(path_) : error;
    }
    if (S_ISDIR(there.st_mode)) return EISDIR;
    if (::access(path_.c_str(), W_OK) != 0) return errno;
    is_new_ = false;
    has_predecessor_ = true;
    mode_ = there.st_mode & 07777;
    owner_ = there.st_uid;
    group_ = there.st_gid;
    const std::string place = resolved(path_);
    const bool is_owner = owner_ == ::geteuid() || ::geteuid() == 0;
    const bool in_place = !S_ISREG(there.st_mode) || there.st_nlink > 1 || !is_owner || is_descriptor(path_);
    if (!in_place && !place.empty() && open_beside(place) == 0) return 0;
    place_.clear();
    descriptor_ = ::open(path_.c_str(), O_WRONLY | O_CLOEXEC | (S_ISREG(there.st_mode) ? O_TRUNC : 0));
    return descriptor_ >= 0 ? clear_set_id(descriptor_) : errno;
}

int LocalTarget::open_beside(const std::string& place) {
    const std::string directory = directory_of(place);
    std::string temporary = str_cat(directory, "/.get-XXXXXX");
    descriptor_ = ::mkostemp(temporary.data(), O_CLOEXEC);
    if (descriptor_ < 0) return errno;
    place_ = place;
    temporary_ = std::move(temporary);
    return 0;
}

// The temporary file gets what the replaced file would have kept if it had been written in place.
int LocalTarget::set_permissions(mode_t mode, const Ownership& source) {
    const std::string access_acl(AttributeTable::kAccessAcl);
    ExtendedAttributes kept;
    if (has_predecessor_) {
        if (const int error = read_local_attributes(place_, &kept); error != 0) return error;
        if (::fchown(descriptor_, owner_, group_) != 0 && errno != EPERM && errno != EINVAL) return errno;
        kept.erase(kCapabilityAttribute);  // A write removes it.
        for (const auto& [name, value] : kept) {
            if (name == access_acl) continue;
            const bool is_set = ::fsetxattr(descriptor_, name.c_str(), value.data(), value.size(), 0) == 0;
            if (!is_set && name.starts_with("user.") && errno != EOPNOTSUPP) return errno;
        }
    }
    if (const auto acl = kept.find(access_acl); acl != kept.end()) {
        // A file that is mounted here from another file system is overwritten, and so keeps its ACL.
        const bool is_set =
            ::fsetxattr(descriptor_, access_acl.c_str(), acl->second.data(), acl->second.size(), 0) == 0;
        if (!is_set && errno != EOPNOTSUPP) return errno;
        mode = is_new_ ? mode_ & 0777 : mode_;
    } else if (is_new_) {
        ExtendedAttributes of_directory;
        read_local_attributes(directory_of(place_), &of_directory);
        std::optional<PosixAcl> inherited = PosixAcl::parse(of_directory[std::string(AttributeTable::kDefaultAcl)]);
        mode = inherited ? inherited->restrict_to(mode & 0777) : mode & 0777 & ~kUmask;
    } else {
        ::fremovexattr(descriptor_, access_acl.c_str());  // The temporary file may have inherited one.
        mode = mode_;
    }
    return set_mode(mode, source);
}

// The owner is read back, because fchown() may have been refused.
int LocalTarget::set_mode(mode_t mode, const Ownership& source) const {
    struct stat facts {};
    if (::fstat(descriptor_, &facts) != 0) return errno;
    return ::fchmod(descriptor_, mode_for_copy(mode, source, ownership_of(facts))) == 0 ? 0 : errno;
}

int LocalTarget::commit(mode_t mode, const Ownership& source) {
    if (place_.empty()) {
        const int error = (mode_ & source.mode & kSetIdBits) != 0 ? set_mode(mode_, source) : 0;
        return error == 0 || error == EPERM ? close() : error;  // Another user's file stays without the bits.
    }
    if (const int error = set_permissions(mode, source); error != 0) return error;
    // Closing reports delayed write errors. The duplicate can read the content whatever its mode is by now.
    const int duplicate = ::fcntl(descriptor_, F_DUPFD_CLOEXEC, 0);
    if (duplicate < 0) return errno;
    const int close_error = close();
    descriptor_ = duplicate;
    if (close_error != 0) return close_error;
    if (::rename(temporary_.c_str(), place_.c_str()) == 0) {
        temporary_.clear();
        return close();
    }
    const int error = errno;
    struct stat there {};
    const bool has_other_names = ::lstat(place_.c_str(), &there) == 0 && there.st_nlink > 1;
    if (replaces_ && has_other_names) return error;
    return forbids_rename(error) && exists(place_) ? overwrite_from(descriptor_, place_) : error;
}

int LocalTarget::close() {
    const int descriptor = descriptor_;
    descriptor_ = -1;
    return ::close(descriptor) == 0 ? 0 : errno;
}

}  // namespace sandstore
