// The local end of `fs get`: what cp would do with what is there, and never a part of a file under its name where that
// can be had.
//
// A name that is free, or that of a regular file: written beside under another name, and renamed when complete; what is
// replaced keeps its mode, owner, ACL and extended attributes, and a symbolic link is followed. Written in place, from
// its beginning: devices, pipes and descriptors (/dev/fd/N), and files with several hard links or of another owner,
// which a rename would part from what they are. Where a directory is made like another one, what is there is replaced
// in any case: other names of the file keep what they have. A name that cannot be renamed over, such as a file that is
// mounted into a container, is overwritten from the complete temporary file. An existing file keeps its setuid and
// setgid bits only as far as the source of its new content has them too (set_id.h).
#pragma once

#include <sys/types.h>

#include <string>

#include "apps/common/set_id.h"

namespace sandstore {

class LocalTarget {
 public:
    explicit LocalTarget(std::string path, bool replaces = false) : path_(std::move(path)), replaces_(replaces) {}
    ~LocalTarget();  // Without commit(): what was begun beside is removed.
    LocalTarget(const LocalTarget&) = delete;
    LocalTarget& operator=(const LocalTarget&) = delete;

    // 0, or errno. Waits for the reader of a pipe.
    int open();
    int descriptor() const { return descriptor_; }
    // All bytes are written. `mode` is for a file that is new. 0, or errno.
    int commit(mode_t mode, const Ownership& source = {});
    // Whether the file gets the mode that commit() is given. Valid after open().
    bool is_new() const { return is_new_; }

 private:
    int open_beside(const std::string& place);
    int set_permissions(mode_t mode, const Ownership& source);
    int set_mode(mode_t mode, const Ownership& source) const;
    int close();

    std::string path_;
    const bool replaces_;
    std::string place_;      // What is renamed to; empty: written in place.
    std::string temporary_;  // Empty: none, or it has its name.
    int descriptor_ = -1;
    bool is_new_ = true;
    bool has_predecessor_ = false;  // A file is replaced; the following are its own.
    mode_t mode_ = 0;
    uid_t owner_ = 0;
    gid_t group_ = 0;
};

}  // namespace sandstore
