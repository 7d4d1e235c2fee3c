// Directories with all that is below them: removed, copied, kept as snapshots.
//
// A tree that is removed goes under a name in the root that no path leads to, and is taken apart there, while time
// passes. A copy is made within the entry that asks for it, in many short turns: until it is complete nobody sees it,
// and nothing else changes.
#include <algorithm>
#include <utility>

#include "actors/fs/limits.h"
#include "actors/fs/namespace.h"
#include "actors/fs/prefetch.h"
#include "runtime/check.h"
#include "runtime/features.h"
#include "runtime/names.h"
#include "runtime/planted.h"

namespace sandstore {

namespace {

constexpr std::string_view kRemovedTrees = "";
constexpr size_t kNamesPerStep = 128;
constexpr size_t kExtentsPerStep = 256;
// Names below such a directory cost more to remove: each is counted in all directories above.
constexpr size_t kLevelsPerStep = 8;

}  // namespace

// --- Removing --------------------------------------------------------------------------------------------------------

// A directory that is not listed in the one above, which does not change by it.
uint64_t Namespace::add_apart(uint64_t parent, std::string_view name, uint32_t mode, uint64_t time_us) {
    Inode inode;
    inode.kind = InodeKind::kDirectory;
    inode.links = 2;
    inode.parent = parent;
    inode.mode = static_cast<uint16_t>(mode | kApartBit);
    inode.is_named = true;
    inode.access_time_us = inode.modify_time_us = inode.change_time_us = inode.birth_time_us = time_us;
    const uint64_t id = inodes_.add(inode);
    add_name(parent, name, id, Occasion());
    return id;
}

bool Namespace::is_removed(uint64_t id) const {
    return removed_trees_ != 0 && inodes_.at(id).is_directory() && is_inside(id, removed_trees_);
}

void Namespace::move_to_removed(uint64_t parent, std::string_view name, uint64_t tree, const Occasion& when) {
    const Occasion unnoticed;
    if (removed_trees_ == 0) removed_trees_ = add_apart(kRootInode, kRemovedTrees, 0, 0);
    remove_name(parent, name, tree, when);
    add_name(removed_trees_, std::to_string(tree), tree, unnoticed);
    inodes_.edit(tree)->parent = removed_trees_;
}

Outcome Namespace::remove_tree(const pb::RemoveTree& request, const Occasion& when) {
    Located place;
    if (Outcome outcome = locate(request.at(), &place); !outcome.ok()) return outcome;
    if (place.inode == 0) return pb::STATUS_ENOENT;
    if (place.inode == kRootInode) return pb::STATUS_EBUSY;
    if (place.parent == 0 || place.ends_in_dot)
        return {pb::STATUS_EINVAL, "removing a tree requires a parent directory and a name"};
    const Inode& inode = inodes_.at(place.inode);
    if (place.wants_directory && !inode.is_directory()) return pb::STATUS_ENOTDIR;
    const uint64_t parent = place.parent;
    const bool is_snapshot = inodes_.at(parent).is_apart() && inodes_.at(parent).is_frozen();
    if (Outcome outcome = check_changeable(parent); !outcome.ok() && !is_snapshot) return outcome;
    if (inode.is_directory() && usage_.below(place.inode).snapshotted > 0) return {pb::STATUS_ENOTEMPTY, kHasSnapshots};
    const Occasion unnoticed;
    if (!is_snapshot) return remove_or_trash(parent, place.name, place.inode, request.keep_us(), when);
    remove_for_good(parent, place.name, place.inode, unnoticed);
    if (inodes_.at(parent).entries == 0) {
        remove_child(inodes_.at(parent).parent, kSnapshots, parent, unnoticed);
    }
    return {};
}

// From the leaves up.
void Namespace::take_removed_apart(size_t names_max) {
    if (removed_trees_ == 0) return;
    prefetch_tree(*this, usage_, removed_trees_, names_max);
    const bool noted = inodes_.note(false);
    const Occasion unnoticed;
    uint64_t directory = removed_trees_;
    size_t depth = 0;
    for (size_t work = 0; work < names_max;) {
        ++extents_moved_;
        const auto first = inodes_.entries().lower_bound(EntryView{directory, ""});
        if (!first.valid() || first.key().directory != directory) {
            if (directory == removed_trees_) {
                remove_child(kRootInode, kRemovedTrees, std::exchange(removed_trees_, 0), unnoticed);
                break;
            }
            directory = inodes_.at(directory).parent;  // Whose first entry this one is.
            --depth;
            continue;
        }
        const uint64_t child = first.value();
        if (const Inode& inode = inodes_.at(child); inode.is_directory() && inode.entries > 0) {
            directory = child;
            ++depth;
            continue;
        }
        const std::string name = first.key().name;
        // A file with another name loses a link, which a mount may have cached.
        inodes_.note(noted && !inodes_.at(child).is_directory() && inodes_.at(child).links > 1);
        remove_child(directory, name, child, unnoticed);
        inodes_.note(false);
        work += 1 + depth / kLevelsPerStep;
    }
    inodes_.note(noted);
}

// --- Copying ---------------------------------------------------------------------------------------------------------

Outcome Namespace::check_changeable(uint64_t id) const {
    if (id == 0 || !inodes_.at(id).is_frozen()) return {};
    return {pb::STATUS_EROFS, "snapshots are read-only"};
}

// Takes the tree's files to be average ones. The result decides whether a command is refused, so it uses only counts
// and constants that are the same on every replica.
uint64_t Namespace::memory_to_copy(const Inode& top, uint64_t names_below) const {
    constexpr uint64_t kCopiedInodeBytes = 240;
    constexpr uint64_t kCopiedExtentBytes = 72;
    const uint64_t variable_bytes =
        extents_.size() * kCopiedExtentBytes + attributes_.bytes() + inodes_.entries().payload_bytes();
    return (names_below + 1) * kCopiedInodeBytes + names_below * (variable_bytes / inodes_.size()) +
           top.extents * kCopiedExtentBytes;
}

// Snapshots count in no directory: `to_parent` is 0.
Outcome Namespace::check_room_to_copy(uint64_t from, uint64_t to_parent, const Occasion& when) const {
    const Inode& inode = inodes_.at(from);
    const TreeAmount below = inode.is_directory() ? usage_.below(from) : TreeAmount{inode.size, 0};
    if (below.names > kCopiedNamesMax) {
        return {pb::STATUS_EFBIG, "the tree has more than 1000000 files; process its subdirectories one at a time"};
    }
    if (inodes_.size() + below.names + 2 > inodes_max(when.level)) return pb::STATUS_ENOSPC;
    if (attributes_.bytes() >= attribute_bytes_max(when.level)) {
        return {pb::STATUS_ENOSPC, "no space left for extended attributes"};
    }
    if (memory_to_copy(inode, below.names) > when.memory_room_bytes) {
        return {pb::STATUS_ENOSPC,
                "the copy would exceed a node's memory limit for replicated state (--state-memory); `sandstore status` "
                "shows the nodes' limits"};
    }
    return to_parent == 0 ? Outcome() : check_room(to_parent, {below.bytes, below.names + 1}, {}, when);
}

Outcome Namespace::copy_tree(const pb::CopyTree& request, const Occasion& when, pb::MutationResult* result) {
    Located from;
    if (Outcome outcome = locate(request.from(), &from); !outcome.ok()) return outcome;
    Located to;
    if (Outcome outcome = locate(request.to(), &to); !outcome.ok()) return outcome;
    if (from.inode == 0) return pb::STATUS_ENOENT;
    if (to.inode != 0) return pb::STATUS_EEXIST;
    const bool directory = inodes_.at(from.inode).is_directory();
    if (!directory && from.wants_directory) return pb::STATUS_ENOTDIR;
    if (!directory && to.wants_directory) return pb::STATUS_ENOENT;
    if (Outcome outcome = check_takes_names(to.parent, when); !outcome.ok()) return outcome;
    if (Outcome room = check_room_to_copy(from.inode, to.parent, when); !room.ok()) return room;
    TreeCopy copy;
    copy.parent = to.parent;
    copy.name = to.name;
    copy.time_us = when.time_us;
    begin_copy(std::move(copy), from.inode, when, result);
    return {};
}

Outcome Namespace::snapshot_directory(const pb::SnapshotDirectory& request, const Occasion& when,
                                      pb::MutationResult* result) {
    uint64_t id = 0;
    if (Outcome outcome = locate_existing(request.at(), &id); !outcome.ok()) return outcome;
    if (!inodes_.at(id).is_directory()) return pb::STATUS_ENOTDIR;
    if (Outcome outcome = check_takes_names(id, when); !outcome.ok()) return outcome;
    uint64_t snapshots = inodes_.find_entry(id, kSnapshots);
    if (snapshots != 0 && !inodes_.at(snapshots).is_apart()) {
        return {pb::STATUS_EEXIST, "an entry named .snapshots exists there and is owned by another user; rename it"};
    }
    if (snapshots != 0 && inodes_.find_entry(snapshots, request.name()) != 0) return pb::STATUS_EEXIST;
    if (Outcome room = check_room_to_copy(id, 0, when); !room.ok()) return room;
    if (snapshots == 0) snapshots = add_apart(id, kSnapshots, 0755 | kFrozenBit, when.time_us);
    TreeCopy copy;
    copy.parent = snapshots;
    copy.name = request.name();
    copy.frozen = true;
    begin_copy(std::move(copy), id, when, result);
    return {};
}

void Namespace::begin_copy(TreeCopy copy, uint64_t from, const Occasion& when, pb::MutationResult* result) {
    SANDSTORE_CHECK(!copying_, "two copies at once");
    copying_ = std::move(copy);
    copying_->may_sort = when.level >= feature::kSortedCopies;
    copying_->top = copy_inode(from, copying_->parent);
    {
        auto edit = inodes_.edit(copying_->top);
        edit->birth_time_us = when.time_us;
        if (!copying_->frozen) edit->touch(when.time_us);
    }
    if (!copying_->frozen) protect_clone(from, copying_->top, copying_->parent, when, result);
    fill_attributes(copying_->top, result->mutable_attributes());
}

uint64_t Namespace::copied_directory() const {
    return copying_ && !copying_->directories.empty() ? copying_->directories.begin().value().from : 0;
}

void Namespace::leave_out_of_copy(uint64_t inode) {
    if (copying_) copying_->left_out = inode;
}

// Without names, entries and extents: these follow.
uint64_t Namespace::copy_inode(uint64_t from, uint64_t parent) {
    TreeCopy& copy = *copying_;
    Inode inode = inodes_.at(from);
    inode.mode = static_cast<uint16_t>((inode.mode & kModeMask) | (copy.frozen ? kFrozenBit : 0));
    inode.links = inode.is_directory() ? 2 : 1;
    inode.home = 0;
    inode.is_named = true;
    const uint64_t content = inode.is_file() ? inode.content : 0;
    if (inode.is_directory()) {
        inode.parent = parent;
        inode.entries = 0;
    } else if (content != 0) {
        inode.content = next_content_++;
        file_bytes_ += inode.stored_bytes;
    }
    const uint64_t id = inodes_.add(inode);
    if (inode.is_directory()) copy.directories.insert(copy.directories.size(), {from, id});
    if (content != 0) {
        copy.content = {content, inode.content};
        copy.content_inode = id;
        copy.offset = 0;
    }
    if (!inodes_.wishes().empty()) inodes_.copy_wish(from, id);
    // A symbolic link's target is one of them. What a directory may take is a matter of its place.
    std::vector<std::pair<std::string, std::string>> values;
    attributes_.for_each(from, [&](const std::string& name, const std::string& value) {
        if (!name.starts_with(kOwnAttributes) || name == AttributeTable::kObjectDigests)
            values.emplace_back(name, value);
        return true;
    });
    for (auto& [name, value] : values) attributes_.set(id, name, std::move(value));
    return id;
}

void Namespace::copy_some_extents() {
    TreeCopy& copy = *copying_;
    std::vector<FileExtent> found;
    extents_.for_each_in(copy.content.from, copy.offset, UINT64_MAX, [&](const FileExtent& extent) {
        found.push_back(extent);
        prefetch_chunk(*this, extent.chunk);
        return found.size() < kExtentsPerStep;
    });
    for (const FileExtent& extent : found) {
        if (InlineTable::holds(extent.chunk)) {
            inline_.reference(extent.chunk);
        } else if (!planted("copy-shares-without-counting")) {
            chunks_.reference(extent.chunk);
        }
        extents_.restore(copy.content.to, extent);
        extents_hash_ += hash_of(copy.content_inode, extent);
        copy.offset = extent.end();
    }
    extents_moved_ += found.size();
    if (found.size() < kExtentsPerStep) copy.content = {};
}

// Does all that one name needs, except for the entry itself. Returns the copy, or 0 if it is left out.
uint64_t Namespace::copy_child(uint64_t from) {
    TreeCopy& copy = *copying_;
    const Inode& inode = inodes_.at(from);
    if (inode.is_apart() || from == copy.left_out) return 0;
    const uint64_t directory = copy.directories.find(copy.next)->to;
    const bool has_names = !inode.is_directory() && inode.links > 1;
    copy.directories_in += inode.is_directory();
    ++copy.entries;
    uint64_t id = 0;
    if (const uint64_t* known = copy.linked.find(from)) {
        id = *known;
        ++inodes_.edit(id)->links;
    } else {
        id = copy_inode(from, directory);
        if (has_names) copy.linked.insert(from, id);
    }
    restore_name(directory, id);
    return id;
}

void Namespace::copy_some_sorted_children() {
    TreeCopy& copy = *copying_;
    TreeCopy::Sorted& sorted = copy.sorted;
    std::vector<std::pair<uint64_t, uint64_t>> found;
    size_t extents_max = kExtentsPerStep;
    for (auto at = sorted.children.upper_bound(sorted.last_copied); at.valid() && found.size() < kNamesPerStep;
         at.next()) {
        found.emplace_back(at.key(), at.value());
        prefetch_child(*this, at.key(), &extents_max);
    }
    if (found.empty()) sorted.pass = TreeCopy::Sorted::Pass::kNaming;
    const uint64_t moved_end = extents_moved_ + kNamesPerStep + kExtentsPerStep;
    for (auto [child, names] : found) {
        while (names-- > 0) {
            if (extents_moved_ >= moved_end || copy.content.to != 0) return;
            const uint64_t id = copy_child(child);
            *sorted.children.edit(child) = names == 0 ? id : names;
            if (names == 0) sorted.last_copied = child;
            ++extents_moved_;
            if (copy.content.to != 0) copy_some_extents();
        }
    }
}

// The directory's names from where the last step has ended, up to a file whose extents are many.
void Namespace::copy_some_entries() {
    using Pass = TreeCopy::Sorted::Pass;
    TreeCopy& copy = *copying_;
    TreeCopy::Sorted& sorted = copy.sorted;
    if (sorted.pass == Pass::kCopying) return copy_some_sorted_children();
    const TreeCopy::Pair directory = *copy.directories.find(copy.next);
    const bool is_sorted = copy.may_sort && inodes_.at(directory.from).entries > kNamesPerStep;
    const bool is_listing = is_sorted && sorted.pass == Pass::kListing;
    std::vector<std::pair<std::string, uint64_t>> found;
    if (!is_sorted) prefetch_entries(*this, directory.from, copy.after, kNamesPerStep, kExtentsPerStep);
    inodes_.for_each_entry(directory.from, copy.after, [&](const std::string& name, uint64_t child) {
        found.emplace_back(name, child);
        return found.size() < kNamesPerStep;
    });
    const uint64_t moved_end = extents_moved_ + kNamesPerStep + kExtentsPerStep;
    for (auto& [name, child] : found) {
        if (extents_moved_ >= moved_end) return;
        if (is_listing) {
            if (!sorted.children.insert(child, 1)) ++*sorted.children.edit(child);
        } else if (const uint64_t id = is_sorted ? *sorted.children.find(child) : copy_child(child); id != 0) {
            inodes_.restore_entry(directory.to, name, id);
        }
        copy.after = std::move(name);
        ++extents_moved_;
        if (copy.content.to != 0) copy_some_extents();
        if (copy.content.to != 0) return;
    }
    if (found.size() == kNamesPerStep) return;
    copy.after.clear();
    if (is_listing) {
        sorted.pass = Pass::kCopying;
        return;
    }
    sorted = {};
    auto edit = inodes_.edit(directory.to);
    edit->entries = copy.entries;
    edit->links = static_cast<uint32_t>(2 + copy.directories_in);
    copy.entries = copy.directories_in = 0;
    ++copy.next;
}

void Namespace::go_on_copying() {
    if (moving_) return rehash_moved_extents();
    if (!copying_) return raise_some_chunks();
    TreeCopy& copy = *copying_;
    const bool noted = inodes_.note(false);
    const size_t directories = copy.directories.size();
    ++extents_moved_;
    if (copy.content.to != 0) {
        copy_some_extents();
    } else if (copy.next < directories) {
        copy_some_entries();
    } else if (copy.summed + 1 < directories) {
        for (size_t i = 0; i < kNamesPerStep && copy.summed + 1 < directories; ++i, ++copy.summed) {
            const uint64_t id = copy.directories.find(directories - 1 - copy.summed)->to;
            usage_.add(inodes_.at(id).parent, usage_.below(id));
            ++extents_moved_;
        }
    } else {
        inodes_.note(noted);
        Occasion when;
        when.time_us = copy.time_us;
        if (copy.parent != 0) add_name(copy.parent, copy.name, copy.top, when);  // An upload has no name yet.
        if (noted && copy.parent != 0) {  // The Coder learns of the copied files through their top.
            inodes_.notes().push_back({copy.top, {}});
            if (inodes_.at(copy.top).is_directory())
                inodes_.notes().push_back({copy.top, {}, StateChange::Kind::kMoved});
        }
        copying_.reset();
        return;
    }
    inodes_.note(noted);
}

}  // namespace sandstore
