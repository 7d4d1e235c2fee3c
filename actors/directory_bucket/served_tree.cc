#include "actors/directory_bucket/served_tree.h"

#include "actors/objects/object_keys.h"
#include "runtime/text/utf8.h"

namespace sandstore {
namespace {

Outcome split_key(std::string_view key, ServedTree::Place* place) {
    if (key.size() > kObjectKeyBytesMax) return {pb::STATUS_EINVAL, "it is longer than 1024 bytes"};
    place->wants_directory = key.ends_with('/');
    if (place->wants_directory) key.remove_suffix(1);
    for (size_t begin = 0; begin <= key.size();) {
        const std::string_view name = key.substr(begin, key.find('/', begin) - begin);
        if (!is_served_name(name)) {
            return {pb::STATUS_EINVAL,
                    "each component must have 1 to 255 bytes without NUL, and must not be '.', '..', '.trash' or "
                    "'.snapshots'"};
        }
        place->names.push_back(name);
        begin += name.size() + 1;
    }
    return {};
}

}  // namespace

bool is_served_name(std::string_view name) {
    return !name.empty() && name.size() <= kNameBytesMax && name != "." && name != ".." && name != kTrash &&
           name != kSnapshots && name.find('\0') == std::string_view::npos && is_utf8(name);
}

ServedTree::ServedTree(const Namespace& files, const pb::Caller* caller)
    : files_(files),
      caller_(caller == nullptr ? pb::Caller::default_instance() : *caller),
      is_checked_(caller != nullptr && !caller->unchecked()),
      has_uid_(is_checked_ || (caller != nullptr && caller->uid() != kNobody)),
      permissions_(files, caller_, 0) {}

bool ServedTree::can_serve(uint64_t directory) const {
    const Inode* inode = files_.inodes().find(directory);
    return inode != nullptr && inode->is_directory() && directory != kRootInode && !files_.is_apart(directory) &&
           !files_.is_inside(directory, files_.inodes().find_entry(kRootInode, kObjectData));
}

Outcome ServedTree::open(const pb::BucketDirectory& directory) {
    top_ = directory.inode();
    const bool is_there = can_serve(top_) && files_.inodes().at(top_).birth_time_us == directory.birth_time_us();
    return is_there ? Outcome() : Outcome(pb::STATUS_ENXIO);
}

Outcome ServedTree::find(std::string_view key, Place* place) {
    if (Outcome outcome = split_key(key, place); !outcome.ok()) return outcome;
    uint64_t current = top_;
    for (const std::string_view name : place->names) {
        place->directory = current;
        current = files_.inodes().find_entry(current, name);
        if (is_checked_ && !reach(place->directory, current).is_reachable) return may(place->directory, current, 0);
        if (current == 0) return {};
        const bool wants_file = ++place->found == place->names.size() && !place->wants_directory;
        place->is_blocked = files_.inodes().at(current).kind != (wants_file ? InodeKind::kFile : InodeKind::kDirectory);
        if (place->is_blocked) return {};
    }
    place->inode = current;
    return {};
}

bool ServedTree::is_object(uint64_t inode) const {
    if (inode == 0) return false;
    if (const Inode& found = files_.inodes().at(inode); !found.is_directory()) return found.is_file();
    return files_.is_empty(inode) || files_.attributes().find(inode, AttributeTable::kObjectDigests) != nullptr;
}

// --- Permissions

Permissions::Reached ServedTree::reach(uint64_t directory, uint64_t inode) {
    return permissions_.below(permissions_.reach_directory(directory), inode);
}

Outcome ServedTree::may(uint64_t directory, uint64_t inode, uint32_t rights) {
    if (!is_checked_) return {};
    const Permissions::Reached reached = reach(directory, inode);
    if (Outcome outcome = permissions_.check_exported(reached, false); !outcome.ok()) return outcome;
    return reached.is_reachable ? permissions_.may(reached, rights) : Outcome(pb::STATUS_EACCES);
}

Outcome ServedTree::may_in(uint64_t directory, uint32_t rights) {
    return may(files_.inodes().at(directory).parent, directory, rights | Permissions::kSearch);
}

Outcome ServedTree::may_list(uint64_t directory) {
    return may_in(directory, Permissions::kRead);
}

// As for a user attribute: those of a sticky directory belong to its owner.
Outcome ServedTree::may_write(uint64_t directory, uint64_t inode) {
    if (!is_checked_ || files_.inodes().at(inode).is_file()) return may(directory, inode, Permissions::kWrite);
    pb::SetExtendedAttribute request;
    request.mutable_at()->set_inode(inode);
    request.set_name("user.");
    return permissions_.may_set_attribute(request);
}

Outcome ServedTree::may_remove(uint64_t directory, uint64_t inode) {
    if (!is_checked_) return {};
    return permissions_.may_take_away({permissions_.reach_directory(directory), reach(directory, inode)});
}

Outcome ServedTree::may_put(const Place& place, uint64_t bytes, uint32_t level) {
    if (place.wants_directory && bytes != 0)
        return {pb::STATUS_EINVAL, "a key that ends with a slash names a directory, which cannot have content"};
    if (place.is_blocked) {
        return {pb::STATUS_ENOTDIR,
                "a name cannot be both a file and a directory, and symbolic links are neither followed nor replaced"};
    }
    const Outcome allowed =
        place.inode == 0 ? may_in(place.directory, Permissions::kWrite) : may_write(place.directory, place.inode);
    if (!allowed.ok()) return allowed;
    TreeAmount freed;
    if (place.inode != 0 && !place.wants_directory) {
        if (Outcome outcome = may_remove(place.directory, place.inode); !outcome.ok()) return outcome;
        if (const Inode& replaced = files_.inodes().at(place.inode); replaced.links == 1) freed.bytes = replaced.size;
    }
    const uint64_t missing = place.names.size() - place.found;
    if (files_.inode_count() + missing >= inodes_max(level)) return pb::STATUS_ENOSPC;
    return files_.check_room(place.directory, {bytes, missing}, freed, {.level = kDirectoryBucketsLevel});
}

void ServedTree::choose_owner(uint64_t directory, Occasion* when) {
    const Inode& above = files_.inodes().at(directory);
    when->uid = has_uid_ ? caller_.uid() : above.uid;
    when->gid = has_uid_ ? caller_.gid() : above.gid;
    if (!is_checked_) return;
    if (caller_.root_squash() && when->gid == 0) when->gid = kNobody;
    if (permissions_.is_squashed(permissions_.reach_directory(directory))) when->uid = when->gid = kNobody;
}

}  // namespace sandstore
