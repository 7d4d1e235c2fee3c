// Clears the set-group-ID bit where Linux leaves that to the file system.
//
// A caller who is neither in a file's group nor has CAP_FSETID must not keep the bit by setting the access ACL, or by
// changing the content, size or owner of a regular file. The kernel clears it for FUSE only in a chmod, or if the group
// may execute the file.
#pragma once

#include <cstdint>

#include "actors/mount/kernel_cache.h"
#include "messages/mount.pb.h"

namespace sandstore {

// Whether the call has to clear the bit of a file with these attributes. A call without `privileges` keeps the bit.
bool loses_set_group_id(const pb::KernelCall& call, const pb::Attributes& file);

// Returns the inode if, by the kernel's attributes, a change of its mode has to precede the call, and otherwise 0. If
// the call sets the mode itself, this clears the bit there instead.
uint64_t clear_set_group_id(pb::KernelCall* call, const KernelCache& kernel);

}  // namespace sandstore
