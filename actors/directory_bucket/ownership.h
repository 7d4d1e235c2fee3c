// Reads and applies the modes and owners that replicas of files carry (actors/objects/file_ownership.h).
#pragma once

#include "actors/directory_bucket/served_tree.h"
#include "actors/objects/file_ownership.h"

namespace sandstore {

// Of the existing object at `place`. ACLs are not carried, so a mode grants only what its ACL grants too. A file's mode
// has neither setuid nor setgid.
FileOwnership ownership_at(const ServedTree& tree, const ServedTree::Place& place);

// Gives the inode this mode and owner, but a file neither setuid nor setgid. Its access ACL and capabilities are
// removed, unless ownership_at() already reports `wanted` for it.
void set_mode_and_owner(uint64_t id, ModeAndOwner wanted, InodeTable* inodes, AttributeTable* attributes);

}  // namespace sandstore
