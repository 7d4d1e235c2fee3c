#include "actors/mount/set_group_id.h"

#include <algorithm>

#include "actors/fs/limits.h"
#include "actors/mount/mount_part.h"

namespace sandstore {

std::optional<pb::Mutation> clear_set_group_id(pb::KernelCall* call, const KernelCache& kernel) {
    if (!call->has_privileges() || call->privileges().has_fsetid()) return std::nullopt;
    const uint64_t inode = call->has_open() ? call->open().inode() : inode_changed_by(call->change());
    const std::optional<pb::Attributes> file = kernel.last_attributes(inode);
    if (!file || (file->mode() & kSetGroupBit) == 0) return std::nullopt;
    if (file->type() == pb::FILE_TYPE_DIRECTORY && !call->change().has_set_extended_attribute()) return std::nullopt;
    if (call->gid() == file->gid() || std::ranges::count(call->privileges().groups(), file->gid()) > 0)
        return std::nullopt;
    if (call->change().set_attributes().has_mode()) {
        pb::SetAttributes& set = *call->mutable_change()->mutable_set_attributes();
        set.set_mode(set.mode() & ~kSetGroupBit);
        return std::nullopt;
    }
    pb::Mutation mutation;
    *mutation.mutable_set_attributes()->mutable_at() = at_inode(inode);
    mutation.mutable_set_attributes()->set_mode(file->mode() & ~kSetGroupBit);
    return mutation;
}

}  // namespace sandstore
