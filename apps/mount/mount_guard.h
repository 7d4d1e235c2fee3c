// Keeps programs from writing into the directory below a mount while the mount is missing, as after a power cut.
//
// A guarded directory is immutable (chattr +i) or, if this process may not do that, has no write permissions. An
// extended attribute records the guard, so that any later process can lift it, and an administrator's own settings
// stay. A directory on a file system that is not local, or has no extended attributes, is not guarded.
// Up to 256 subdirectories that the mount hides are guarded with it.
#pragma once

#include <string>
#include <utility>

#include "runtime/disk/disk_files.h"

namespace sandstore {

class MountGuard {
 public:
    // Opens the directory. Below a dead mount only root can, and with a live one the object does nothing.
    explicit MountGuard(const std::string& directory);
    explicit MountGuard(FileDescriptor directory) : directory_(std::move(directory)) {}  // Another's descriptor().

    int descriptor() const { return directory_.number(); }  // -1: the object does nothing.

    // Returns whether the directory is guarded afterwards. A guard outlasts the object.
    bool place() const;
    // Returns whether it had a guard, and has none now.
    bool lift() const { return change_tree(&MountGuard::lift_here); }

    // Declares that a mount relies on the guard, for as long as this descriptor or a copy of it is open.
    void claim() const;
    // As lift(), unless another mount has claimed the directory: the next one, or one in another mount namespace.
    void lift_unless_claimed() const;

 private:
    bool change_tree(bool (MountGuard::*change)() const) const;
    bool place_here() const;
    bool lift_here() const;
    bool set_immutable(bool is_immutable) const;

    FileDescriptor directory_;
};

}  // namespace sandstore
