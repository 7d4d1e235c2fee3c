#include "actors/mount/set_group_id.h"

#include <algorithm>
#include <optional>

#include "actors/fs/limits.h"
#include "actors/mount/mount_part.h"

namespace sandstore {

bool loses_set_group_id(const pb::KernelCall& call, const pb::Attributes& file) {
    if (!call.has_privileges() || call.privileges().has_fsetid() || (file.mode() & kSetGroupBit) == 0) return false;
    if (file.type() == pb::FILE_TYPE_DIRECTORY && !call.change().has_set_extended_attribute()) return false;
    return call.gid() != file.gid() && std::ranges::count(call.privileges().groups(), file.gid()) == 0;
}

uint64_t clear_set_group_id(pb::KernelCall* call, const KernelCache& kernel) {
    if (!call->has_privileges()) return 0;
    const uint64_t inode = call->has_open() ? call->open().inode() : inode_changed_by(call->change());
    const std::optional<pb::Attributes> file = kernel.last_attributes(inode);
    if (!file || !loses_set_group_id(*call, *file)) return 0;
    if (!call->change().set_attributes().has_mode()) return inode;
    pb::SetAttributes& set = *call->mutable_change()->mutable_set_attributes();
    set.set_mode(set.mode() & ~kSetGroupBit);
    return 0;
}

}  // namespace sandstore
