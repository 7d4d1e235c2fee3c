// Turns off btrfs's copy-on-write for a node's files, which about halves the bytes written for small synced appends
// (docs/operations/filesystems.md). The files lose btrfs's checksums and compression; they have checksums of their own.
#pragma once

#include <string>

namespace sandstore {

// Sets the attribute of `chattr +C` on a data or chunk directory, so that everything created below it inherits that.
// Returns whether it did. It leaves alone other file systems, a directory that has subdirectories and so is in use, and
// a btrfs with several devices, which needs its checksums to repair one mirror from another.
bool disable_copy_on_write(const std::string& directory);

}  // namespace sandstore
