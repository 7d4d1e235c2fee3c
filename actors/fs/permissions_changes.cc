// What a caller needs for each change of the namespace. The rules are those of Linux, with protected_hardlinks.
#include <vector>

#include "actors/fs/limits.h"
#include "actors/fs/move_names.h"
#include "actors/fs/path.h"
#include "actors/fs/permissions.h"
#include "actors/fs/shared_upload.h"

namespace sandstore {

namespace {

constexpr uint32_t kStickyBit = 01000;
constexpr std::string_view kOwnerOnly = "only the owner may do this";
constexpr std::string_view kRootOnly = "this requires root permissions";
constexpr std::string_view kOtherGroup = "you are not a member of that group";
constexpr std::string_view kHoldsExport = "the path is or contains one of your exports";
constexpr std::string_view kReservedName =
    "the name is reserved: only a directory's owner may create .trash or .snapshots, and /.objects belongs to S3";
constexpr std::string_view kHoldsObjects = "the path is or contains /.objects, which only administrators may access";

}  // namespace

Outcome Permissions::check(const pb::Mutation& mutation, Occasion* when) {
    protects_reserved_ = when->level >= kReservedNamesLevel;
    uid_ = caller_.trusted_host() ? mutation.uid() : caller_.uid();
    gid_ = caller_.trusted_host() ? mutation.gid() : caller_.gid();
    if (caller_.root_squash() && uid_ == 0) uid_ = kNobody;
    if (caller_.root_squash() && gid_ == 0) gid_ = kNobody;
    publishes_in_place_ = when->level >= kPublishInPlaceLevel;
    if (is_shared_upload(mutation.lease_file(), when->level)) {
        if (Outcome read = may_look(mutation.lease_file().copy_of(), AtEnd::kFollow, kRead); !read.ok()) return read;
    }
    const Outcome outcome = check_operation(mutation);
    when->uid = uid_;
    when->gid = gid_;
    return outcome;
}

Outcome Permissions::check_operation(const pb::Mutation& mutation) {
    switch (mutation.operation_case()) {
        case pb::Mutation::kMakeDirectory:
            if (mutation.make_directory().parents()) return may_make_directories(mutation.make_directory().at());
            return may_make(mutation.make_directory().at(), AtEnd::kStay);
        case pb::Mutation::kCreateFile: {
            const pb::CreateFile& create = mutation.create_file();
            return may_make(create.at(), create.exclusive() ? AtEnd::kStay : AtEnd::kFollow, create.mode());
        }
        case pb::Mutation::kMakeNode:
            return may_make_node(mutation.make_node());
        case pb::Mutation::kRemoveFile:
            return may_remove(mutation.remove_file().at(), time_in_trash_us(mutation.remove_file()));
        case pb::Mutation::kRemoveDirectory:
            return may_remove(mutation.remove_directory().at(), 0);
        case pb::Mutation::kRename:
            return may_rename(mutation.rename());
        case pb::Mutation::kLinkFile:
            return may_link(mutation.link_file());
        case pb::Mutation::kSetAttributes: {
            Place place;
            const Outcome found = find(mutation.set_attributes().at(), AtEnd::kFollow, &place);
            return !found.ok() || place.target.id == 0 ? found : may_set(place, mutation.set_attributes());
        }
        case pb::Mutation::kSetExtendedAttribute:
            return may_set_attribute(mutation.set_extended_attribute());
        case pb::Mutation::kCommitExtents:
            return may_commit(mutation.commit_extents());
        case pb::Mutation::kReplaceExtents:  // That the bytes are the same, only the client says.
            return may_write(mutation.replace_extents().at());
        case pb::Mutation::kCloneRange: {
            const Outcome read = may_look(mutation.clone_range().from(), AtEnd::kFollow, kRead);
            return read.ok() ? may_write(mutation.clone_range().to()) : read;
        }
        case pb::Mutation::kChangeRange:
            return may_write(mutation.change_range().at());
        case pb::Mutation::kLeaseFile:
            return may_lease(mutation.lease_file());
        case pb::Mutation::kEndLease:
            return may_use_lease(mutation.end_lease().lease_id());
        case pb::Mutation::kPublishFile:
            return may_publish(mutation.publish_file());
        case pb::Mutation::kLockFile:
            return may_lock(mutation.lock_file());
        case pb::Mutation::kRemoveTree:
            return may_remove_tree(mutation.remove_tree().at(), mutation.remove_tree().keep_us());
        case pb::Mutation::kCopyTree:
            return may_copy_tree(mutation.copy_tree());
        case pb::Mutation::kSnapshotDirectory:
            return may_snapshot(mutation.snapshot_directory().at());
        case pb::Mutation::kAbandonChunks:  // The gate has seen their tickets.
        case pb::Mutation::kKeepFiles:
            return {};
        default:
            return pb::STATUS_EPERM;  // Not about files: a gate that allows it names no exports.
    }
}

// --- Names -----------------------------------------------------------------------------------------------------------

void Permissions::choose_owner(const Reached& where) {
    if (is_squashed(where)) uid_ = gid_ = kNobody;
}

Outcome Permissions::may_add(const Reached& directory, uint32_t file_mode) {
    if (Outcome outcome = may(directory, kWrite | kSearch); !outcome.ok()) return outcome;
    if (directory.reserves_name) return {pb::STATUS_EPERM, kReservedName};
    choose_owner(directory);
    // Else anybody could make a program that runs as the directory's group.
    const Inode& above = inode_of(directory);
    if ((file_mode & above.mode & kSetGroupBit) == 0 || is_root(directory)) return {};
    return is_in_group(directory, above.gid) ? Outcome() : Outcome(pb::STATUS_EPERM, kOtherGroup);
}

Outcome Permissions::may_make(const pb::At& at, AtEnd at_end, uint32_t file_mode) {
    Place place;
    if (Outcome outcome = find(at, at_end, &place); !outcome.ok()) return outcome;
    return place.target.id != 0 ? Outcome() : may_add(place.directory, file_mode);
}

// What comes below the first one that is missing is the caller's own.
Outcome Permissions::may_make_directories(const pb::At& at) {
    ParsedPath path;
    if (Outcome outcome = parse_path(at.path(), &path); !outcome.ok()) return outcome;
    pb::At step;
    step.set_inode(at.inode());
    if (Outcome outcome = may_look(step, AtEnd::kStay, 0); !outcome.ok()) return outcome;
    for (const std::string_view part : path.parts) {
        step.set_path(std::string(part));
        Place place;
        if (Outcome outcome = find(step, AtEnd::kFollow, &place); !outcome.ok()) return outcome;
        if (place.target.id == 0) return may_add(place.directory);
        step.set_inode(place.target.id);
    }
    return {};
}

Outcome Permissions::may_make_node(const pb::MakeNode& request) {
    Place place;
    if (Outcome outcome = find(request.at(), AtEnd::kStay, &place); !outcome.ok() || place.target.id != 0) {
        return outcome;
    }
    if (Outcome outcome = may_add(place.directory, request.mode()); !outcome.ok()) return outcome;
    const bool is_device =
        request.type() == pb::FILE_TYPE_BLOCK_DEVICE || request.type() == pb::FILE_TYPE_CHARACTER_DEVICE;
    return is_device && !is_root(place.directory) ? Outcome(pb::STATUS_EPERM, kRootOnly) : Outcome();
}

Outcome Permissions::may_take_away(const Place& place) const {
    if (place.directory.id == 0 || place.target.id == 0) return {};
    if (Outcome outcome = may(place.directory, kWrite | kSearch); !outcome.ok()) return outcome;
    if (place.target.is_object_data) return {pb::STATUS_EPERM, kHoldsObjects};
    // Under another name it would have the rule of the export around it.
    if (exports_.contains(place.target.id) || above_exports_.contains(place.target.id)) {
        return {pb::STATUS_EPERM, kHoldsExport};
    }
    const Reached directory = ruling(place.directory);
    const bool is_sticky = (inode_of(directory).mode & kStickyBit) != 0;
    return !is_sticky || owns(directory) || owns(place.target) ? Outcome() : Outcome(pb::STATUS_EPERM, kOwnerOnly);
}

Outcome Permissions::may_trash(const Place& place, uint64_t keep_us) const {
    if (!protects_reserved_ || keep_us == 0 || place.directory.id == 0 || place.target.id == 0) return {};
    return inode_of(place.target).is_apart() ? Outcome() : files_.check_trash_has_room(place.directory.id);
}

Outcome Permissions::may_remove(const pb::At& at, uint64_t keep_us) {
    Place place;
    if (Outcome outcome = find(at, AtEnd::kStay, &place); !outcome.ok()) return outcome;
    if (Outcome outcome = may_take_away(place); !outcome.ok()) return outcome;
    return may_trash(place, keep_us);
}

Outcome Permissions::may_rename(const pb::Rename& request) {
    Place from, to;
    if (Outcome outcome = find(request.from(), AtEnd::kStay, &from); !outcome.ok()) return outcome;
    if (Outcome outcome = find(request.to(), AtEnd::kStay, &to); !outcome.ok()) return outcome;
    if (from.target.id == 0 || from.directory.id == 0 || to.directory.id == 0) return {};
    if (Outcome outcome = may_take_away(from); !outcome.ok()) return outcome;
    if (Outcome outcome = to.target.id == 0 ? may_add(to.directory) : may_take_away(to); !outcome.ok()) return outcome;
    if (from.directory.id == to.directory.id) return {};
    // What was moved out of where the caller is nobody would be theirs to use as somebody.
    if (is_squashed(from.directory) != is_squashed(to.directory)) return pb::STATUS_EXDEV;
    const auto may_move = [this](const Reached& moved) {  // The ".." of a directory changes.
        return moved.id != 0 && inode_of(moved).is_directory() ? may(moved, kWrite) : Outcome();
    };
    if (Outcome outcome = may_move(from.target); !outcome.ok()) return outcome;
    return request.exchange() ? may_move(to.target) : Outcome();
}

Outcome Permissions::may_link(const pb::LinkFile& request) {
    Place from, to;
    if (Outcome outcome = find(request.from(), AtEnd::kStay, &from); !outcome.ok()) return outcome;
    if (Outcome outcome = find(request.to(), AtEnd::kStay, &to); !outcome.ok()) return outcome;
    if (from.target.id == 0 || to.target.id != 0) return {};
    if (Outcome outcome = check_exported(from.target, true); !outcome.ok()) return outcome;
    if (is_squashed(from.target) != is_squashed(to.directory)) return pb::STATUS_EXDEV;
    const Inode& inode = inode_of(from.target);
    const bool is_harmless =
        inode.is_file() && (inode.mode & (kSetUserBit | kSetGroupBit)) == 0 && has_rights(from.target, kRead | kWrite);
    return owns(from.target) || is_harmless ? may_add(to.directory) : Outcome(pb::STATUS_EPERM, kOwnerOnly);
}

// --- Content and attributes ------------------------------------------------------------------------------------------

Outcome Permissions::may_write(const Place& place) {
    if (Outcome outcome = may_use_content(place, kWrite); !outcome.ok()) return outcome;
    if (Outcome outcome = files_.check_changeable(place.target.id); !outcome.ok()) return outcome;
    const uint32_t mode = inode_of(place.target).mode;
    const bool is_set_id = (mode & (kSetUserBit | kSetGroupBit)) != 0;
    if (is_set_id && !may_set_mode(place.target, mode).ok()) loses_set_id_ = place.target.id;
    return {};
}

Outcome Permissions::may_write(const pb::At& at) {
    Place place;
    const Outcome found = find(at, AtEnd::kFollow, &place);
    return !found.ok() || place.target.id == 0 ? found : may_write(place);
}

Outcome Permissions::may_set_mode(const Reached& what, uint32_t mode) const {
    if (!owns(what)) return {pb::STATUS_EPERM, kOwnerOnly};
    const Inode& inode = inode_of(what);
    if ((mode & kSetGroupBit) == 0 || inode.is_directory() || is_root(what)) return {};
    return is_in_group(what, inode.gid) ? Outcome() : Outcome(pb::STATUS_EPERM, kOtherGroup);
}

Outcome Permissions::may_set(const Place& place, const pb::SetAttributes& request) {
    const Reached& what = place.target;
    if (!what.is_upload) {
        if (Outcome outcome = check_exported(what, true); !outcome.ok()) return outcome;
    }
    const Inode& inode = inode_of(what);
    if (inode.is_apart()) return pb::STATUS_EPERM;
    if (request.has_size()) {
        if (Outcome outcome = may_write(place); !outcome.ok()) return outcome;
    }
    const bool is_for_owner = request.has_mode() || request.has_uid() || request.has_gid() || request.has_copies() ||
                              request.has_coding() || request.has_access_time_us() || request.has_modify_time_us();
    if (what.is_upload)
        return is_for_owner ? Outcome(pb::STATUS_EPERM, "an upload has no attributes until it is published")
                            : Outcome();
    if (is_root(what)) return {};
    if (!owns(what)) {
        if (is_for_owner) return {pb::STATUS_EPERM, kOwnerOnly};
        const bool only_read = request.was_read() && !request.modify_time_now() && !request.drop_set_id();
        return may(what, only_read ? kRead : kWrite);
    }
    if (request.has_uid() && !is_user(what, request.uid())) return {pb::STATUS_EPERM, kRootOnly};
    if (request.has_gid() && request.gid() != inode.gid) {
        return is_in_group(what, request.gid()) ? Outcome() : Outcome(pb::STATUS_EPERM, kOtherGroup);
    }
    return request.has_mode() ? may_set_mode(what, request.mode()) : Outcome();
}

Outcome Permissions::may_commit(const pb::CommitExtents& request) {
    Place place;
    if (Outcome outcome = find(request.at(), AtEnd::kFollow, &place); !outcome.ok()) return outcome;
    const pb::SetAttributes& then = request.then();
    if (place.target.id == 0) {
        if (!request.create()) return {};
        const Reached& where = place.directory;
        if (Outcome outcome = may_add(where, request.mode() | then.mode()); !outcome.ok()) return outcome;
        const bool is_own =
            (!then.has_uid() || is_user(where, then.uid())) && (!then.has_gid() || is_in_group(where, then.gid()));
        return is_own || is_root(where) ? Outcome() : Outcome(pb::STATUS_EPERM, kRootOnly);
    }
    if (Outcome outcome = may_write(place); !outcome.ok()) return outcome;
    if (request.has_mode() && request.mode() != inode_of(place.target).mode) {
        if (Outcome outcome = may_set_mode(place.target, request.mode()); !outcome.ok()) return outcome;
    }
    return request.has_then() ? may_set(place, then) : Outcome();
}

Outcome Permissions::may_set_attribute(const pb::SetExtendedAttribute& request) {
    Place place;
    if (Outcome outcome = find(request.at(), AtEnd::kFollow, &place); !outcome.ok() || place.target.id == 0) {
        return outcome;
    }
    const Reached& what = place.target;
    if (Outcome outcome = check_exported(what, true); !outcome.ok() || is_root(what)) return outcome;
    const bool is_acl = request.name() == AttributeTable::kAccessAcl || request.name() == AttributeTable::kDefaultAcl;
    if (!is_acl && !request.name().starts_with("user.")) return {pb::STATUS_EPERM, kRootOnly};
    const Inode& inode = inode_of(what);
    if (is_acl) return may_set_mode(what, inode.mode);
    const bool is_sticky = inode.is_directory() && (inode.mode & kStickyBit) != 0;
    return is_sticky && !owns(what) ? Outcome(pb::STATUS_EPERM, kOwnerOnly) : may(what, kWrite);
}

// --- Leases and locks ------------------------------------------------------------------------------------------------

Outcome Permissions::may_use_lease(uint64_t id) const {
    const Namespace::Lease* lease = files_.leases_.find(id);
    return lease == nullptr || lease->session == session_
               ? Outcome()
               : Outcome(pb::STATUS_EPERM, "the lease belongs to another session");
}

// An upload takes the owner of what it replaces: that is writing to a file, and for its owner alone of anything else.
Outcome Permissions::may_put(const pb::At& at, Place* place) {
    const AtEnd at_end = publishes_in_place_ ? AtEnd::kFollow : AtEnd::kStay;
    if (Outcome outcome = find(at, at_end, place); !outcome.ok()) return outcome;
    if (place->target.id == 0) return may_add(place->directory);
    if (publishes_in_place_) return may_write(*place);
    choose_owner(place->target);
    if (inode_of(place->target).is_file()) return may_write(*place);
    if (inode_of(place->target).is_directory()) return pb::STATUS_EISDIR;
    if (Outcome outcome = may_set_mode(place->target, inode_of(place->target).mode); !outcome.ok()) return outcome;
    return may_take_away(*place);
}

Outcome Permissions::may_lease(const pb::LeaseFile& request) {
    if (request.lease_id() != 0) return may_use_lease(request.lease_id());
    if (!request.upload()) return may_look(request.at(), AtEnd::kFollow, kRead);
    Place place;
    const Outcome outcome = may_put(request.at(), &place);
    loses_set_id_ = 0;  // Not before it is published.
    return outcome;
}

Outcome Permissions::may_publish(const pb::PublishFile& request) {
    const Namespace::Lease* lease = files_.leases_.find(request.lease_id());
    if (lease == nullptr || lease->content != 0) return {};
    if (Outcome outcome = may_use_lease(request.lease_id()); !outcome.ok()) return outcome;
    Place place;
    if (Outcome outcome = may_put(request.at(), &place); !outcome.ok()) return outcome;
    if (place.target.id == 0) return may_add(place.directory, request.mode());
    if (loses_set_id_ != 0 && !publishes_in_place_) loses_set_id_ = lease->inode;
    const bool keeps_mode = !request.has_mode() || request.mode() == inode_of(place.target).mode;
    return keeps_mode ? Outcome() : may_set_mode(place.target, request.mode());
}

Outcome Permissions::may_lock(const pb::LockFile& request) {
    const pb::Lock& lock = request.lock();
    if (request.stop_waiting() != 0 || lock.type() == pb::LOCK_TYPE_NONE) return {};
    pb::At at;
    at.set_inode(lock.inode());
    // flock(2) takes any file that is open.
    if (lock.whole_file() && may_look(at, AtEnd::kStay, kRead).ok()) return {};
    return may_look(at, AtEnd::kStay, lock.whole_file() || lock.type() == pb::LOCK_TYPE_WRITE ? kWrite : kRead);
}

// --- Trees -----------------------------------------------------------------------------------------------------------

// INVALID_ARGUMENT is what makes a client go through the tree by itself.
template <typename Check>
Outcome Permissions::check_all_below(const Reached& top, Check check) const {
    if (is_root(top) || !inode_of(top).is_directory()) return {};
    if (files_.usage_.below(top.id).names > kTreeNamesMax) {
        return {pb::STATUS_INVALID_ARGUMENT,
                "an operation on more than 2048 files at once requires root permissions; split it up"};
    }
    Outcome outcome;
    for (std::vector<Reached> left = {top}; !left.empty() && outcome.ok();) {
        const Reached directory = left.back();
        left.pop_back();
        files_.inodes_.for_each_entry(directory.id, "", [&](const std::string&, uint64_t id) {
            const Reached entry = below(directory, id);
            if (inode_of(entry).is_apart()) return true;
            if (inode_of(entry).is_directory()) left.push_back(entry);
            outcome = check(Place{directory, entry});
            return outcome.ok();
        });
    }
    return outcome;
}

Outcome Permissions::may_remove_tree(const pb::At& at, uint64_t keep_us) {
    Place place;
    const Outcome found = find(at, AtEnd::kStay, &place);
    if (!found.ok() || place.target.id == 0 || place.directory.id == 0) return found;
    // Snapshots are for whom they could be made by, be it one or all of them.
    for (const Inode* inode : {&inode_of(place.directory), &inode_of(place.target)}) {
        if (!inode->is_apart() || !inode->is_frozen()) continue;
        pb::At directory;
        directory.set_inode(inode->parent);
        return may_snapshot(directory);
    }
    if (Outcome outcome = may_take_away(place); !outcome.ok()) return outcome;
    if (Outcome outcome = may_trash(place, keep_us); !outcome.ok()) return outcome;
    return check_all_below(place.target, [this](const Place& entry) { return may_take_away(entry); });
}

// A copy has the owners of the original: nobody makes files that are somebody else's.
Outcome Permissions::may_copy_tree(const pb::CopyTree& request) {
    Place from, to;
    if (Outcome outcome = find(request.from(), AtEnd::kStay, &from); !outcome.ok()) return outcome;
    if (Outcome outcome = find(request.to(), AtEnd::kStay, &to); !outcome.ok()) return outcome;
    if (from.target.id == 0 || to.target.id != 0) return {};
    if (Outcome outcome = may_add(to.directory); !outcome.ok()) return outcome;
    if (above_exports_.contains(from.target.id)) return {pb::STATUS_EPERM, kHoldsExport};
    if (protects_reserved_ && holds_object_data(from.target.id)) return {pb::STATUS_EPERM, kHoldsObjects};
    if (is_squashed(from.target) != is_squashed(to.directory)) return pb::STATUS_EXDEV;
    const auto may_copy = [this](const Place& entry) {
        return owns(entry.target)
                   ? may(entry.target, kRead)
                   : Outcome(pb::STATUS_EPERM, "only files that you own can be cloned; copy them instead");
    };
    const Outcome top = may_copy(from);
    return top.ok() ? check_all_below(from.target, may_copy) : top;
}

// What is in it keeps its owners and modes, so it shows nobody more than they saw.
Outcome Permissions::may_snapshot(const pb::At& at) {
    Place place;
    if (Outcome outcome = find(at, AtEnd::kFollow, &place); !outcome.ok() || place.target.id == 0) return outcome;
    if (Outcome outcome = check_exported(place.target, true); !outcome.ok()) return outcome;
    if (above_exports_.contains(place.target.id)) return {pb::STATUS_EPERM, kHoldsExport};
    return owns(place.target) ? Outcome() : Outcome(pb::STATUS_EPERM, kOwnerOnly);
}

}  // namespace sandstore
