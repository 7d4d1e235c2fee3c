// Paths, directories and their entries. What concerns the content of files is in namespace_files.cc, the questions are
// in namespace_queries.cc.
#include "actors/fs/namespace.h"

#include <algorithm>

#include "actors/fs/file_events.h"
#include "actors/fs/limits.h"
#include "actors/fs/move_names.h"
#include "actors/fs/moved_files.h"
#include "actors/fs/path.h"
#include "actors/state/state_format.h"
#include "runtime/check.h"

namespace sandstore {

Namespace::Namespace() {
    Inode root;
    root.mode = 0755;
    root.links = 2;
    root.kind = InodeKind::kDirectory;
    root.parent = kRootInode;
    const uint64_t id = inodes_.add(root);
    SANDSTORE_CHECK(id == kRootInode, "root=", id);
}

void Namespace::set_clock(uint64_t clock_us, uint64_t chunk_commit_window_us) {
    clock_us_ = clock_us;
    chunk_commit_window_us_ = chunk_commit_window_us;
    if (began_us() != 0 || clock_us == 0 || level_0_) return;
    auto root = inodes_.edit(kRootInode);
    root->birth_time_us = root->access_time_us = root->modify_time_us = root->change_time_us = clock_us;
}

// Level 0 does not record when the namespace began. The earliest possible time keeps set_clock() from overwriting the
// root's times, and the repairer from taking existing chunks for those of another cluster.
void Namespace::leave_level_0() {
    level_0_ = false;
    if (clock_us_ != 0 && began_us() == 0) inodes_.edit(kRootInode)->birth_time_us = 1;
}

// --- Finding ---------------------------------------------------------------------------------------------------------

// On from a symbolic link: its target takes the place of the parts up to `next`.
Outcome Namespace::follow(uint64_t link, std::vector<std::string_view>* parts, size_t next, uint64_t* current,
                          Located* located) const {
    const std::string_view target = *attributes_.find(link, AttributeTable::kLinkTarget);
    std::vector<std::string_view> targets;
    size_t begin = 0;
    while (begin < target.size()) {
        const size_t end = std::min(target.find('/', begin), target.size());
        const std::string_view part = target.substr(begin, end - begin);
        begin = end + 1;
        if (part.size() > kNameBytesMax) return pb::STATUS_ENAMETOOLONG;
        if (!part.empty() && part != ".") targets.push_back(part);
    }
    if (target.front() == '/') *current = kRootInode;
    const bool was_last = next == parts->size();
    if (was_last && (target.back() == '/' || target.ends_with("/.") || target == ".")) located->wants_directory = true;
    parts->erase(parts->begin(), parts->begin() + static_cast<ptrdiff_t>(next));
    parts->insert(parts->begin(), targets.begin(), targets.end());
    return {};
}

Outcome Namespace::locate(const pb::At& at, Located* located, AtEnd at_end) const {
    ParsedPath path;
    if (Outcome outcome = parse_path(at.path(), &path); !outcome.ok()) return outcome;
    uint64_t current = at.inode() == 0 ? kRootInode : at.inode();
    if (inodes_.find(current) == nullptr) return pb::STATUS_ESTALE;
    if (at.inode() != 0 && !path.parts.empty() && is_removed(current)) return pb::STATUS_ENOENT;
    located->wants_directory = path.wants_directory;
    located->ends_in_dot = path.ends_in_dot;
    std::vector<std::string_view>& parts = path.parts;
    int links = 0;
    for (size_t i = 0; i < parts.size();) {
        const Inode& directory = inodes_.at(current);
        if (!directory.is_directory()) return pb::STATUS_ENOTDIR;
        if (located->searched != nullptr) located->searched->push_back(current);
        const std::string_view part = parts[i++];
        const bool last = i == parts.size();
        if (part == "..") {  // Only links have such.
            current = directory.parent;
            continue;
        }
        const uint64_t next = inodes_.find_entry(current, part);
        const bool stays = at_end == AtEnd::kStay || (at.no_follow() && !located->wants_directory);
        if (next != 0 && inodes_.at(next).kind == InodeKind::kSymbolicLink && !(last && stays)) {
            if (++links > kLinksFollowedMax) return pb::STATUS_ELOOP;
            if (Outcome outcome = follow(next, &parts, i, &current, located); !outcome.ok()) return outcome;
            i = 0;
            continue;
        }
        if (last) {
            located->parent = current;
            located->name = part;
            located->inode = next;
            if (links == 0) return {};
            located->own_name = part;  // The target may change with what this is for.
            located->name = located->own_name;
            return {};
        }
        if (next == 0) return pb::STATUS_ENOENT;
        current = next;
    }
    located->inode = current;
    return {};
}

Outcome Namespace::locate_existing(const pb::At& at, uint64_t* inode) const {
    Located located;
    if (Outcome outcome = locate(at, &located, AtEnd::kFollow); !outcome.ok()) return outcome;
    if (located.inode == 0) return pb::STATUS_ENOENT;
    if (located.wants_directory && !inodes_.at(located.inode).is_directory()) return pb::STATUS_ENOTDIR;
    *inode = located.inode;
    return {};
}

// Of what has bytes to be read and written.
Outcome Namespace::check_is_file(const Inode& inode) {
    if (inode.is_file()) return {};
    if (inode.is_directory()) return pb::STATUS_EISDIR;
    if (inode.kind == InodeKind::kSymbolicLink) return pb::STATUS_ELOOP;
    return {pb::STATUS_EINVAL, "not a regular file"};
}

Outcome Namespace::locate_file(const pb::At& at, uint64_t* inode) const {
    if (Outcome outcome = locate_existing(at, inode); !outcome.ok()) return outcome;
    return check_is_file(inodes_.at(*inode));
}

// --- Making ----------------------------------------------------------------------------------------------------------

// Another name for an inode, whose links are counted elsewhere.
void Namespace::add_name(uint64_t parent, std::string_view name, uint64_t child, const Occasion& when,
                         Counted counted) {
    FileEvents(this).note_name(FileEvent::Kind::kNamed, parent, name, child, when);
    const bool is_link = inodes_.at(child).links_to_parent();
    {
        auto edit = inodes_.edit(parent);
        inodes_.add_entry(edit, name, child);
        edit->touch_content(when.time_us);
        if (is_link) ++edit->links;
    }
    if (inodes_.at(parent).is_apart()) trash_.add(parent, name);
    if (counted == Counted::kNow) count_name(parent, child);
}

void Namespace::remove_name(uint64_t parent, std::string_view name, uint64_t child, const Occasion& when,
                            Counted counted) {
    FileEvents(this).note_name(FileEvent::Kind::kUnnamed, parent, name, child, when);
    if (counted == Counted::kNow) uncount_name(parent, child);
    if (inodes_.at(parent).is_apart()) trash_.remove(parent, name);
    const bool is_link = inodes_.at(child).links_to_parent();
    auto edit = inodes_.edit(parent);
    inodes_.remove_entry(edit, name);
    edit->touch_content(when.time_us);
    if (is_link) --edit->links;
}

uint64_t Namespace::add_child(uint64_t parent, std::string_view name, InodeKind kind, uint32_t mode,
                              const Occasion& when, Counted counted) {
    const bool directory = kind == InodeKind::kDirectory;
    Inode inode;
    inode.kind = kind;
    inode.uid = when.uid;
    inode.gid = when.gid;
    inode.access_time_us = inode.modify_time_us = inode.change_time_us = inode.birth_time_us = when.time_us;
    inode.is_named = true;
    if (directory) {
        inode.links = 2;
        inode.parent = parent;
    }
    // Whatever is made in a directory of a group belongs to that group.
    if (const Inode& above = inodes_.at(parent); when.level >= kPosixLevel && (above.mode & kSetGroupBit) != 0) {
        inode.gid = above.gid;
        if (directory) mode |= kSetGroupBit;
    }
    const bool has_acl = kind != InodeKind::kSymbolicLink && attributes_.find(parent, AttributeTable::kDefaultAcl);
    inode.mode = static_cast<uint16_t>(has_acl || kind == InodeKind::kSymbolicLink ? mode : mode & ~when.umask);
    const uint64_t id = when.new_inode != 0 ? when.new_inode : inodes_.reserve_ids(1);
    inodes_.restore(id, inode);
    if (has_acl) inherit_acl(parent, id, directory, mode);
    add_name(parent, name, id, when, counted);
    return id;
}

Outcome Namespace::make_missing_directories(const pb::MakeDirectory& request, const Occasion& when, uint64_t* made) {
    ParsedPath path;
    if (Outcome outcome = parse_path(request.at().path(), &path); !outcome.ok()) return outcome;
    uint64_t current = request.at().inode() == 0 ? kRootInode : request.at().inode();
    if (inodes_.find(current) == nullptr) return pb::STATUS_ESTALE;
    size_t known = 0;
    for (; known < path.parts.size(); ++known) {
        if (!inodes_.at(current).is_directory()) return pb::STATUS_ENOTDIR;
        uint64_t next = inodes_.find_entry(current, path.parts[known]);
        if (next == 0) break;
        if (inodes_.at(next).kind == InodeKind::kSymbolicLink) {
            pb::At link;
            link.set_inode(current);
            link.set_path(std::string(path.parts[known]));
            if (!locate_existing(link, &next).ok()) return pb::STATUS_EEXIST;
        }
        current = next;
    }
    if (!inodes_.at(current).is_directory()) return pb::STATUS_EEXIST;
    if (inodes_.size() + (path.parts.size() - known) > inodes_max(when.level)) return pb::STATUS_ENOSPC;
    const uint64_t missing = path.parts.size() - known;
    if (missing > 0 && is_removed(current)) return pb::STATUS_ENOENT;
    if (Outcome outcome = check_takes_names(missing == 0 ? 0 : current, when); !outcome.ok()) return outcome;
    if (Outcome outcome = check_room(current, {0, missing}, {}, when); !outcome.ok()) return outcome;
    // Counted all at once: each by itself would cost as many steps as there are directories above it.
    count_above(current, {0, missing});
    for (uint64_t left = missing; left > 0; ++known) {
        current = add_child(current, path.parts[known], InodeKind::kDirectory, request.mode(), when, Counted::kAlready);
        usage_.add(current, {0, --left});
    }
    *made = current;
    return {};
}

Outcome Namespace::make_directory(const pb::MakeDirectory& request, const Occasion& when, pb::MutationResult* result) {
    uint64_t made = 0;
    if (request.parents()) {
        if (Outcome outcome = make_missing_directories(request, when, &made); !outcome.ok()) return outcome;
    } else {
        Located place;
        if (Outcome outcome = locate(request.at(), &place); !outcome.ok()) return outcome;
        if (place.inode != 0) return pb::STATUS_EEXIST;
        if (Outcome outcome = check_takes_names(place.parent, when); !outcome.ok()) return outcome;
        if (inodes_.size() >= inodes_max(when.level)) return pb::STATUS_ENOSPC;
        if (Outcome outcome = check_room(place.parent, {0, 1}, {}, when); !outcome.ok()) return outcome;
        made = add_child(place.parent, place.name, InodeKind::kDirectory, request.mode(), when);
        tell_directory(place.parent, when, result);
    }
    fill_attributes(made, result->mutable_attributes());
    return {};
}

Outcome Namespace::create_file(const pb::CreateFile& request, const Occasion& when, pb::MutationResult* result) {
    Located place;
    const AtEnd at_end = request.exclusive() ? AtEnd::kStay : AtEnd::kFollow;
    if (Outcome outcome = locate(request.at(), &place, at_end); !outcome.ok()) return outcome;
    if (place.wants_directory) return pb::STATUS_EISDIR;
    uint64_t id = place.inode;
    if (id != 0) {
        if (request.exclusive()) return pb::STATUS_EEXIST;
        if (Outcome outcome = check_is_file(inodes_.at(id)); !outcome.ok()) return outcome;
    } else {
        if (Outcome outcome = check_takes_names(place.parent, when); !outcome.ok()) return outcome;
        if (inodes_.size() >= inodes_max(when.level)) return pb::STATUS_ENOSPC;
        if (Outcome outcome = check_room(place.parent, {0, 1}, {}, when); !outcome.ok()) return outcome;
        id = add_child(place.parent, place.name, InodeKind::kFile, request.mode(), when);
        tell_directory(place.parent, when, result);
    }
    fill_attributes(id, result->mutable_attributes());
    return {};
}

// --- Removing --------------------------------------------------------------------------------------------------------

// A file's last name takes it away: at once, or when nobody can have it open any more.
void Namespace::remove_child(uint64_t parent, std::string_view name, uint64_t child, const Occasion& when) {
    remove_name(parent, name, child, when);
    const Inode& inode = inodes_.at(child);
    SANDSTORE_CHECK(!inode.is_directory() || inode.entries == 0, "inode ", child, " is not empty");
    const bool stays = !inode.is_directory() && (inode.links > 1 || open_files_.has_clients());
    if (!stays) return remove_inode(child);
    auto edit = inodes_.edit(child);
    --edit->links;
    edit->touch(when.time_us);
    if (edit->links > 0) return;
    edit->is_named = false;
    open_files_.add_removed(child, index_);
    // Permissions and quotas continue to apply to the open file.
    if (!when.has_caller && (when.level < kReservedNamesLevel || !usage_.has_bounds())) return;
    constexpr size_t kWayBytesMax = 128;
    StateEncoder way;
    way.number(parent);
    for (uint64_t at = parent; at != kRootInode && way.size() < kWayBytesMax;) {
        at = inodes_.at(at).parent;
        way.number(at);
    }
    attributes_.set(child, AttributeTable::kRemovedFrom, way.take());
}

void Namespace::remove_inode(uint64_t id) {
    attributes_.remove_all(id);
    locks_.end_inode(id);
    const Inode removed = inodes_.remove(id);
    if (removed.is_directory()) return usage_.forget(id);
    Content content = content_of(removed);
    cut(id, 0, &content);
}

Outcome Namespace::remove_file(const pb::RemoveFile& request, const Occasion& when, pb::MutationResult* result) {
    Located place;
    if (Outcome outcome = locate(request.at(), &place); !outcome.ok()) return outcome;
    if (place.inode == 0) return pb::STATUS_ENOENT;
    if (inodes_.at(place.inode).is_directory()) return pb::STATUS_EISDIR;
    if (place.wants_directory) return pb::STATUS_ENOTDIR;
    if (place.parent == 0) return {pb::STATUS_EINVAL, "removing a file requires a parent directory and a name"};
    if (Outcome outcome = check_changeable(place.parent); !outcome.ok()) return outcome;
    if (request.inode() != 0 && request.inode() != place.inode) {
        return {pb::STATUS_ESTALE, "the name now refers to a different file; nothing was removed"};
    }
    if (request.moved()) {
        if (const uint64_t copied_us = request.change_time_us();
            copied_us != 0 && copied_us != inodes_.at(place.inode).change_time_us)
            return {pb::STATUS_EBUSY, "changed during the operation, so it was not deleted"};
        MovedFiles(this).remove(place.parent, place.name, place.inode, when);
    } else {
        const Outcome removed = remove_or_trash(place.parent, place.name, place.inode, request.keep_us(), when);
        if (!removed.ok()) return removed;
    }
    tell_directory(place.parent, when, result);
    return {};
}

Outcome Namespace::remove_directory(const pb::RemoveDirectory& request, const Occasion& when,
                                    pb::MutationResult* result) {
    Located place;
    if (Outcome outcome = locate(request.at(), &place); !outcome.ok()) return outcome;
    if (place.inode == 0) return pb::STATUS_ENOENT;
    if (place.inode == kRootInode) return pb::STATUS_EBUSY;
    const Inode& inode = inodes_.at(place.inode);
    if (!inode.is_directory()) return pb::STATUS_ENOTDIR;
    if (place.parent == 0 || place.ends_in_dot) {
        return {pb::STATUS_EINVAL, "removing a directory requires a parent directory and a name"};
    }
    if (Outcome outcome = check_changeable(place.parent); !outcome.ok()) return outcome;
    if (!is_empty(place.inode)) {
        const uint64_t only = inode.entries == 1 ? inodes_.find_entry(place.inode, kSnapshots) : 0;
        if (only != 0 && inodes_.at(only).is_apart()) return {pb::STATUS_ENOTEMPTY, kHasSnapshots};
        return pb::STATUS_ENOTEMPTY;
    }
    // Unlike remove_tree(), this keeps a directory only for the sake of the trash in it.
    uint64_t keep_us = inode.entries == 0 ? 0 : request.keep_us();
    if (request.moved()) keep_us = MovedFiles(this).trash_time_us(place.inode);
    const Outcome removed = remove_or_trash(place.parent, place.name, place.inode, keep_us, when);
    if (!removed.ok()) return removed;
    tell_directory(place.parent, when, result);
    return {};
}

// --- Renaming --------------------------------------------------------------------------------------------------------

bool Namespace::is_inside(uint64_t directory, uint64_t ancestor) const {
    while (directory != ancestor) {
        if (directory == kRootInode) return false;
        directory = inodes_.at(directory).parent;
    }
    return true;
}

// In the order of Linux's rename(2), so that a mount answers as a local file system does.
Outcome Namespace::check_rename(const Located& from, const Located& to, const pb::Rename& request) const {
    const bool no_replace = request.no_replace();
    if (from.inode == kRootInode || (to.inode == kRootInode && !no_replace)) return pb::STATUS_EBUSY;
    if (from.inode == 0 || (to.inode == 0 && request.exchange())) return pb::STATUS_ENOENT;
    if (no_replace && to.inode != 0) return pb::STATUS_EEXIST;
    if (from.parent == 0 || to.parent == 0 || from.ends_in_dot || to.ends_in_dot) {
        return {pb::STATUS_EINVAL, "rename requires a parent directory and a name for both source and destination"};
    }
    const Inode& moved = inodes_.at(from.inode);
    if (Outcome outcome = check_changeable(from.parent); !outcome.ok()) return outcome;
    if (Outcome outcome = check_changeable(to.parent); !outcome.ok()) return outcome;
    if (moved.is_frozen()) return check_changeable(from.inode);  // What snapshots are in stays where it is,
    if (to.inode != 0 && inodes_.at(to.inode).is_frozen()) return check_changeable(to.inode);  // whoever is to come.
    if (moved.is_apart() || (to.inode != 0 && inodes_.at(to.inode).is_apart())) return pb::STATUS_EBUSY;  // Or a trash.
    const bool to_directory = to.wants_directory && !request.exchange();
    if (!moved.is_directory() && (from.wants_directory || to_directory)) return pb::STATUS_ENOTDIR;
    constexpr std::string_view kIntoItself = "cannot move a directory into itself";
    if (moved.is_directory() && is_inside(to.parent, from.inode)) return {pb::STATUS_EINVAL, kIntoItself};
    if (to.inode == 0 || to.inode == from.inode) return {};
    const Inode& replaced = inodes_.at(to.inode);
    if (request.exchange()) {
        if (replaced.is_directory() && is_inside(from.parent, to.inode)) return {pb::STATUS_EINVAL, kIntoItself};
        return !replaced.is_directory() && to.wants_directory ? Outcome(pb::STATUS_ENOTDIR) : Outcome();
    }
    if (moved.is_directory() && !replaced.is_directory()) return pb::STATUS_ENOTDIR;
    if (!moved.is_directory() && replaced.is_directory()) return pb::STATUS_EISDIR;
    if (replaced.is_directory() && !is_empty(to.inode)) return pb::STATUS_ENOTEMPTY;
    return {};
}

void Namespace::exchange(const Located& from, const Located& to, const Occasion& when) {
    count_exchange(from.inode, from.parent, to.inode, to.parent);
    remove_name(from.parent, from.name, from.inode, when, Counted::kAlready);
    remove_name(to.parent, to.name, to.inode, when, Counted::kAlready);
    add_name(to.parent, to.name, from.inode, when, Counted::kAlready);
    add_name(from.parent, from.name, to.inode, when, Counted::kAlready);
    auto edit = inodes_.edit(to.inode);
    edit->touch(when.time_us);
    if (edit->is_directory()) edit->parent = from.parent;
}

Outcome Namespace::rename(const pb::Rename& request, const Occasion& when, pb::MutationResult* result) {
    Located from;
    if (Outcome outcome = locate(request.from(), &from); !outcome.ok()) return outcome;
    Located to;
    if (Outcome outcome = locate(request.to(), &to); !outcome.ok()) return outcome;
    if (Outcome outcome = check_rename(from, to, request); !outcome.ok()) return outcome;
    std::optional<Protection> before;
    std::optional<Protection> other_before;
    if (to.inode != from.inode) {
        if (Outcome outcome = check_takes_names(to.parent, when); !outcome.ok()) return outcome;
        if (Outcome outcome = check_takes_names(request.exchange() ? from.parent : 0, when); !outcome.ok())
            return outcome;
        if (Outcome room = check_room_to_move(from, to, request.exchange(), when); !room.ok()) return room;
        before = protection_before_move(from.inode, when);
        if (request.exchange()) {
            other_before = protection_before_move(to.inode, when);
            exchange(from, to, when);
        } else {
            if (to.inode != 0) remove_for_good(to.parent, to.name, to.inode, when);
            remove_name(from.parent, from.name, from.inode, when);
            add_name(to.parent, to.name, from.inode, when);
        }
        auto edit = inodes_.edit(from.inode);
        edit->touch(when.time_us);
        if (edit->is_directory()) edit->parent = to.parent;
    }
    if (to.inode != from.inode) drop_if_empty(from.parent);
    protect_moved(from.inode, before, when, result);
    protect_moved(to.inode, other_before, when, result);
    if (when.level >= kFencingLevel) tell_directory(to.parent, when, result);
    fill_attributes(from.inode, result->mutable_attributes());
    return {};
}

}  // namespace sandstore
