// Places whose content does not count towards a quota: the trash, and files that are deleted but still open. From
// kReservedNamesLevel on, data gets there only by being removed, and grows there only within the quota.
#include "actors/fs/limits.h"
#include "actors/fs/namespace.h"
#include "actors/state/state_format.h"

namespace sandstore {

bool Namespace::is_trash(uint64_t directory) const {
    const Inode& inode = inodes_.at(directory);
    return inode.is_apart() && !inode.is_frozen() && directory != removed_trees_;
}

// --- Counting --------------------------------------------------------------------------------------------------------

// What a directory contributes to the trash usage of its parent.
TreeAmount Namespace::trashed_with(uint64_t directory) const {
    TreeAmount amount = usage_.trashed_below(directory);
    if (!is_trash(directory)) return amount;
    amount.bytes += usage_.below(directory).bytes;
    amount.names += usage_.below(directory).names;
    return amount;
}

void Namespace::count_trashed(uint64_t directory, TreeAmount more) {
    if (more.bytes == 0 && more.names == 0) return;
    for (; directory != removed_trees_; directory = inodes_.at(directory).parent) {
        usage_.add_trashed(directory, {more.bytes, more.names});
        if (directory == kRootInode) return;
    }
}

// --- Rules -----------------------------------------------------------------------------------------------------------

Outcome Namespace::check_takes_names(uint64_t directory, const Occasion& when) const {
    if (Outcome outcome = check_changeable(directory); !outcome.ok()) return outcome;
    if (directory == 0 || when.level < kReservedNamesLevel || !is_apart(directory)) return {};
    if (is_removed(directory)) return pb::STATUS_ENOENT;
    return {pb::STATUS_EPERM, "the trash holds only removed files; nothing can be created in it or moved into it"};
}

// The file is in a trash, or has no name. It must fit into the quotas of the place that it was removed from.
Outcome Namespace::check_uncounted_size(uint64_t id, uint64_t size) const {
    uint64_t directory = home_of(id);
    const bool is_trashed = directory != 0;
    if (const std::string* noted = is_trashed ? nullptr : attributes_.find(id, AttributeTable::kRemovedFrom)) {
        for (StateDecoder way(*noted); directory == 0 && !way.at_end();) {
            const uint64_t above = way.number();
            if (const Inode* found = inodes_.find(above); found != nullptr && found->is_directory()) directory = above;
        }
    }
    for (; directory != 0; directory = directory == kRootInode ? 0 : inodes_.at(directory).parent) {
        const auto bytes_max = usage_.bounds_of(directory).bytes;
        const auto uncounted = is_trashed ? usage_.trashed_below(directory).bytes + (size - inodes_.at(id).size) : size;
        if (bytes_max != 0 && usage_.below(directory).bytes + uncounted > bytes_max) {
            return {pb::STATUS_EDQUOT, "directory quota exceeded: a removed file can grow only within the quota"};
        }
    }
    return {};
}

// Without this bound, a user could store any amount by writing files and moving them to the trash.
Outcome Namespace::check_trash_has_room(uint64_t directory) const {
    if (!usage_.has_bounds() || is_apart(directory)) return {};
    for (;; directory = inodes_.at(directory).parent) {
        const TreeAmount bounds = usage_.bounds_of(directory);
        const TreeAmount trashed = usage_.trashed_below(directory);
        if ((bounds.bytes != 0 && trashed.bytes >= bounds.bytes) ||
            (bounds.names != 0 && trashed.names >= bounds.names)) {
            return {pb::STATUS_EDQUOT,
                    "the trash already holds as much as the directory quota, so nothing was removed; run `sandstore fs "
                    "trash --empty`, or remove without --trash"};
        }
        if (directory == kRootInode) return {};
    }
}

}  // namespace sandstore
