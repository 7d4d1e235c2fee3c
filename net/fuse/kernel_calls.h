// The calls of a kernel on a mounted file system, for KernelDoor.
#pragma once

#define FUSE_USE_VERSION 35
#include <fuse3/fuse_lowlevel.h>

namespace sandstore {

const fuse_lowlevel_ops& kernel_operations();

}  // namespace sandstore
