// Clears the set-group-ID bit where Linux leaves that to the file system.
//
// A caller who is neither in a file's group nor has CAP_FSETID must not keep the bit by setting the access ACL, or by
// changing the content, size or owner of a regular file. The kernel clears it for FUSE only in a chmod, or if the group
// may execute the file.
#pragma once

#include <cstdint>
#include <optional>

#include "actors/mount/kernel_cache.h"
#include "messages/mount.pb.h"

namespace sandstore {

// Returns the change that has to precede the call, if there is one. If the call sets the mode itself, it clears the
// bit there instead. A call without `privileges` keeps the bit.
std::optional<pb::Mutation> clear_set_group_id(pb::KernelCall* call, const KernelCache& kernel);

}  // namespace sandstore
