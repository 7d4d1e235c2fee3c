// What was removed and may come back: trash.h says where it is.
#include <algorithm>
#include <utility>

#include "actors/fs/limits.h"
#include "actors/fs/namespace.h"
#include "runtime/features.h"

namespace sandstore {

namespace {

constexpr std::string_view kTrashNameTaken =
    "the directory has an ordinary entry named .trash, so nothing was removed; rename that entry, or remove without "
    "--trash";

}  // namespace

// In a trash, a snapshot or a removed tree.
bool Namespace::is_apart(uint64_t directory) const {
    while (directory != kRootInode) {
        const Inode& inode = inodes_.at(directory);
        if (inode.is_apart()) return true;
        directory = inode.parent;
    }
    return false;
}

uint64_t Namespace::trash_of(uint64_t directory) const {
    const uint64_t found = inodes_.find_entry(directory, kTrash);
    return found != 0 && inodes_.at(found).is_apart() ? found : 0;
}

// But for a trash, which goes along.
bool Namespace::is_empty(uint64_t directory) const {
    const uint64_t entries = inodes_.at(directory).entries;
    return entries == 0 || (entries == 1 && trash_of(directory) != 0);
}

// With `keep_us`, data that would be lost moves to the trash. If the trash cannot take it, nothing is removed.
Outcome Namespace::remove_or_trash(uint64_t parent, std::string_view name, uint64_t child, uint64_t keep_us,
                                   const Occasion& when) {
    const Inode& removed = inodes_.at(child);
    constexpr uint32_t kEmptyTreesKeptLevel = feature::kEmptyTreesKept;
    const bool is_lost =
        removed.is_directory() ? removed.entries > 0 || when.level >= kEmptyTreesKeptLevel : removed.links == 1;
    if (keep_us == 0 || !is_lost || removed.is_apart() || is_apart(parent)) {
        remove_for_good(parent, name, child, when);
        return {};
    }
    uint64_t trash = trash_of(parent);
    const bool is_name_taken = trash == 0 && inodes_.find_entry(parent, kTrash) != 0;
    if (is_name_taken || inodes_.size() >= inodes_max(when.level)) {
        if (when.level < kReservedNamesLevel) {  // Earlier logs delete it permanently.
            remove_for_good(parent, name, child, when);
            return {};
        }
        if (is_name_taken) return {pb::STATUS_EPERM, kTrashNameTaken};
        if (trash == 0) return {pb::STATUS_ENOSPC, "no inode is left for the trash; remove without --trash"};
    }
    if (trash == 0) {
        const Inode above = inodes_.at(parent);
        trash = add_apart(parent, kTrash, above.mode & kModeMask, when.time_us);
        auto edit = inodes_.edit(trash);
        edit->uid = above.uid;
        edit->gid = above.gid;
    }
    const uint64_t until_s = (when.clock_us + keep_us) / 1'000'000 + 1;
    const std::string kept = name_in_trash(name, until_s, when.index);
    remove_name(parent, name, child, when);
    add_name(trash, kept, child, when);
    auto edit = inodes_.edit(child);
    edit->touch(when.time_us);
    if (edit->is_directory()) edit->parent = trash;
    return {};
}

// A directory whose last entry is its trash does not keep that.
void Namespace::remove_for_good(uint64_t parent, std::string_view name, uint64_t child, const Occasion& when) {
    const Inode& inode = inodes_.at(child);
    if (inode.is_directory() && inode.entries > 0) return move_to_removed(parent, name, child, when);
    remove_child(parent, name, child, when);
}

void Namespace::drop_if_empty(uint64_t trash) {
    const Inode& inode = inodes_.at(trash);
    // One that was removed as a whole has another name, and goes with the removed trees.
    const bool is_trash = inode.is_apart() && trash_of(inode.parent) == trash;
    if (is_trash && inode.entries == 0) remove_child(inode.parent, kTrash, trash, Occasion());
}

void Namespace::empty_trash(size_t names_max) {
    for (size_t i = 0; i < names_max; ++i) {
        const auto place = trash_.first_until(clock_us_);
        if (!place) return;
        ++extents_moved_;
        const uint64_t trash = place->directory;
        remove_for_good(trash, place->name, inodes_.find_entry(trash, place->name), Occasion());
        drop_if_empty(trash);
    }
}

}  // namespace sandstore
