#include "actors/directory_bucket/ownership.h"

#include "actors/fs/posix_acl.h"

namespace sandstore {
namespace {

uint32_t carried_mode_bits(const Inode& inode) {
    return inode.is_directory() ? kModeMask : kModeMask & ~(kSetUserBit | kSetGroupBit);
}

ModeAndOwner mode_and_owner_of(uint64_t id, const InodeTable& inodes, const AttributeTable& attributes) {
    const Inode inode = inodes.at(id);
    uint32_t mode = inode.mode & carried_mode_bits(inode);
    if (const std::string* bytes = attributes.find(id, AttributeTable::kAccessAcl)) {
        const std::optional<PosixAcl> acl = PosixAcl::parse(*bytes);
        mode &= 07700 | (acl ? acl->mode_without_list() : 0);
    }
    return {mode, inode.uid, inode.gid};
}

}  // namespace

FileOwnership ownership_at(const ServedTree& tree, const ServedTree::Place& place) {
    const InodeTable& inodes = tree.files().inodes();
    FileOwnership ownership;
    ownership.modify_time_us = inodes.at(place.inode).modify_time_us;
    ownership.file = mode_and_owner_of(place.inode, inodes, tree.files().attributes());
    for (uint64_t id = place.directory; id != tree.top(); id = inodes.at(id).parent)
        ownership.directories.push_back(mode_and_owner_of(id, inodes, tree.files().attributes()));
    return ownership;
}

void set_mode_and_owner(uint64_t id, ModeAndOwner wanted, InodeTable* inodes, AttributeTable* attributes) {
    wanted.mode &= carried_mode_bits(inodes->at(id));
    if (wanted == mode_and_owner_of(id, *inodes, *attributes)) return;
    attributes->remove(id, AttributeTable::kAccessAcl);
    attributes->remove(id, "security.capability");
    auto edit = inodes->edit(id);
    edit->mode = static_cast<uint16_t>((edit->mode & ~kModeMask) | wanted.mode);
    edit->uid = wanted.uid;
    edit->gid = wanted.gid;
    edit.note_acl_change();
}

}  // namespace sandstore
