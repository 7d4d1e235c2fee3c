// How a caller comes to an inode, who they are there, and what they may read. Changes: permissions_changes.cc.
#include "actors/fs/permissions.h"

#include <algorithm>
#include <vector>

#include "actors/fs/lease_key.h"
#include "actors/fs/path.h"
#include "actors/state/state_format.h"

namespace sandstore {

namespace {

constexpr int kHomesMax = 64;  // Of a file with names in many directories: so many are tried.
constexpr std::string_view kNotExported = "the path is outside your exports";

// Of two exports of one directory the more generous one counts, as a user has the rights of all their groups.
int generosity(const pb::Export* rule) {
    return rule == nullptr ? 0 : 1 + 2 * rule->writable() + !rule->squash();
}

}  // namespace

Permissions::Permissions(const Namespace& files, const pb::Caller& caller, uint64_t session)
    : files_(files), caller_(caller), session_(session) {
    for (const pb::Export& rule : caller.exports()) add_export(rule);
}

// --- Where the caller is ---------------------------------------------------------------------------------------------

// Symbolic links are not followed: whoever could make one would choose what is exported.
void Permissions::add_export(const pb::Export& rule) {
    ParsedPath path;
    if (!parse_path(rule.path(), &path).ok()) return;
    uint64_t id = kRootInode;
    for (const std::string_view part : path.parts) {
        above_exports_.insert(id);
        if (rule.squash()) above_squashed_.insert(id);
        export_names_.push_back({id, part});
        id = files_.inodes_.find_entry(id, part);
        if (id == 0 || !files_.inodes_.at(id).is_directory()) return;
    }
    const pb::Export*& known = exports_[id];
    if (generosity(&rule) > generosity(known)) known = &rule;
}

Permissions::Reached Permissions::below(const Reached& directory, uint64_t id) const {
    const auto own = exports_.find(id);
    Reached reached{id, own == exports_.end() ? directory.rule : own->second};
    const bool is_shown = reached.rule != nullptr || above_exports_.contains(id);
    // Objects are guarded by S3 policies and object lock, which uid 0 must not get around.
    reached.is_object_data = protects_reserved_ && (directory.is_object_data || is_object_data(directory.id, id));
    if (reached.is_object_data) reached.rule = nullptr;
    reached.is_reachable = is_shown && (id == kRootInode || (directory.is_reachable && has_rights(directory, kSearch)));
    // Where a removed tree was, and so who was let into it, is not known any more.
    if (directory.is_object_data || (id != 0 && id == files_.removed_trees_)) reached.is_reachable = false;
    // Snapshots have what is exported below, too, but not its rule.
    if (id != 0 && above_squashed_.contains(directory.id) && inode_of(reached).is_frozen())
        reached.is_reachable = false;
    return reached;
}

bool Permissions::is_object_data(uint64_t directory, uint64_t id) const {
    if (directory == 0 || id == 0) return false;
    if (directory != kRootInode) {  // Only a snapshot of the root has a copy.
        const Inode& inode = files_.inodes_.at(directory);
        if (!inode.is_frozen()) return false;
        const Inode& above = files_.inodes_.at(inode.parent);
        if (!above.is_apart() || above.parent != kRootInode) return false;
    }
    return files_.inodes_.find_entry(directory, kObjectData) == id && files_.inodes_.at(id).uid == 0;
}

// True for the root, its snapshots and the directory that lists them, once the cluster has had a bucket.
bool Permissions::holds_object_data(uint64_t id) const {
    const Inode& inode = files_.inodes_.at(id);
    if (inode.is_apart() && inode.is_frozen() && inode.parent == kRootInode) id = kRootInode;
    return is_object_data(id, files_.inodes_.find_entry(id, kObjectData));
}

// An ordinary entry with such a name disables the directory's trash or snapshots, so only its owner may create one.
bool Permissions::is_reserved(const Reached& directory, std::string_view name) const {
    if (!protects_reserved_) return false;
    if (name == kObjectData) return directory.id == kRootInode;
    return (name == kTrash || name == kSnapshots) && !owns(directory);
}

Permissions::Reached Permissions::reach_directory(uint64_t id) {
    std::vector<uint64_t> way;
    Reached reached;
    for (uint64_t at = id;; at = files_.inodes_.at(at).parent) {
        if (const auto known = directories_.find(at); known != directories_.end()) {
            reached = known->second;
            break;
        }
        way.push_back(at);
        if (at == kRootInode) break;
    }
    for (; !way.empty(); way.pop_back()) reached = directories_[way.back()] = below(reached, way.back());
    return reached;
}

Permissions::Reached Permissions::reach(uint64_t id) {
    const Inode& inode = files_.inodes_.at(id);
    if (inode.is_directory()) return reach_directory(id);
    if (inode.home != 0) return below(reach_directory(inode.home), id);
    Reached best{id};
    if (inode.links > 0) {
        uint64_t home = 0;
        for (int tried = 0; tried < kHomesMax; ++tried) {
            home = files_.usage_.first_home(id, home + 1).directory;
            if (home == 0) break;
            const Reached way = below(reach_directory(home), id);
            if (way.is_reachable && generosity(way.rule) > generosity(best.rule)) best = way;
        }
        return best;
    }
    if (files_.open_files_.is_removed(id)) return reach_removed(id);
    best.is_reachable = best.is_upload = has_lease(id, 0);
    return best;
}

// It may be open, and counts as being where it was. When that is gone too, it is in the nearest directory above that is
// left, for its owner alone.
Permissions::Reached Permissions::reach_removed(uint64_t id) {
    const std::string* noted = files_.attributes_.find(id, AttributeTable::kRemovedFrom);
    StateDecoder way(noted == nullptr ? std::string_view() : std::string_view(*noted));
    for (bool is_own = !way.at_end();; is_own = false) {
        const uint64_t above = way.at_end() ? kRootInode : way.number();
        const Inode* directory = files_.inodes_.find(above);
        if (directory == nullptr || !directory->is_directory()) continue;
        Reached reached = below(reach_directory(above), id);
        reached.is_reachable &= is_own || owns(reached);
        return reached;
    }
}

// Whether a name is there is told only to those who may search its directory.
Outcome Permissions::find(const pb::At& at, AtEnd at_end, Place* place) {
    std::vector<uint64_t> searched;
    Namespace::Located located;
    located.searched = &searched;
    const Outcome found = files_.locate(at, &located, at_end);
    Reached last;
    for (const uint64_t id : searched) {
        last = reach_directory(id);
        if (last.rule == nullptr && !last.is_reachable) return {pb::STATUS_EACCES, kNotExported};
        if (!last.is_reachable || !has_rights(last, kSearch)) return pb::STATUS_EACCES;
    }
    if (!found.ok()) return last.id != 0 && last.rule == nullptr ? Outcome(pb::STATUS_EACCES, kNotExported) : found;
    if (located.parent != 0) place->directory = reach_directory(located.parent);
    place->target = located.parent != 0 ? below(place->directory, located.inode) : reach(located.inode);
    if (located.parent != 0) place->directory.reserves_name = is_reserved(place->directory, located.name);
    if (place->target.is_reachable) return {};
    return {pb::STATUS_EACCES, place->target.rule == nullptr ? kNotExported : ""};
}

bool Permissions::has_lease(uint64_t inode, uint64_t content) const {
    for (auto at = files_.leases_.begin(); at.valid(); at.next()) {
        const Namespace::Lease& lease = at.value();
        if (lease.session == session_ && lease.inode == inode && lease.content == content) return true;
    }
    return false;
}

// --- Who the caller is there -----------------------------------------------------------------------------------------

// A trash is as open as its directory is now.
Permissions::Reached Permissions::ruling(Reached what) const {
    if (inode_of(what).is_apart() && !inode_of(what).is_frozen()) what.id = inode_of(what).parent;
    return what;
}

ActingUser Permissions::user_at(const Reached& where) const {
    return {caller_, where.rule != nullptr && where.rule->squash()};
}

bool Permissions::has_rights(const Reached& what, uint32_t rights) const {
    if (is_root(what)) return true;
    const uint64_t id = ruling(what).id;
    const Inode& inode = files_.inodes_.at(id);
    const std::string* acl = files_.attributes_.find(id, AttributeTable::kAccessAcl);
    return user_at(what).has_rights(rights, inode.uid, inode.gid, inode.mode, acl);
}

Outcome Permissions::check_exported(const Reached& what, bool to_change) const {
    if (what.rule == nullptr) return {pb::STATUS_EACCES, kNotExported};
    if (to_change && !what.rule->writable()) return {pb::STATUS_EROFS, "the path is exported to you read-only"};
    return {};
}

Outcome Permissions::may(const Reached& what, uint32_t rights) const {
    if (Outcome outcome = check_exported(what, (rights & kWrite) != 0); !outcome.ok()) return outcome;
    return has_rights(what, rights) ? Outcome() : Outcome(pb::STATUS_EACCES);
}

// A file that is open stays usable whatever becomes of its mode, and nodes do not know what is open. As NFS does it:
// its owner, who could change the mode, may use it by its number.
Outcome Permissions::may_use_content(const Place& place, uint32_t rights) const {
    if (place.target.is_upload) return {};
    const bool may_be_open = place.directory.id == 0 && inode_of(place.target).is_file() && owns(place.target);
    return may_be_open ? check_exported(place.target, (rights & kWrite) != 0) : may(place.target, rights);
}

// --- Questions -------------------------------------------------------------------------------------------------------

// Without rights: it is enough to come there.
Outcome Permissions::may_look(const pb::At& at, AtEnd at_end, uint32_t rights) {
    Place place;
    if (Outcome outcome = find(at, at_end, &place); !outcome.ok()) return outcome;
    return rights == 0 || place.target.id == 0 ? Outcome() : may_use_content(place, rights);
}

// A path reveals one name of each directory above.
Outcome Permissions::may_see_path(const pb::At& at) {
    Place place;
    if (Outcome outcome = find(at, AtEnd::kFollow, &place); !outcome.ok() || place.target.id == 0) return outcome;
    if (!inode_of(place.target).is_directory()) return {};
    for (uint64_t id = place.target.id; id != kRootInode;) {
        id = files_.inodes_.at(id).parent;
        const Reached above = reach_directory(id);
        if (above.rule != nullptr && !has_rights(above, kRead)) return pb::STATUS_EACCES;
    }
    return {};
}

Outcome Permissions::may_get_attribute(const pb::GetExtendedAttribute& query) {
    Place place;
    if (Outcome outcome = find(query.at(), AtEnd::kFollow, &place); !outcome.ok() || place.target.id == 0) {
        return outcome;
    }
    const std::string& name = query.name();
    if (name.starts_with("trusted.") && !is_root(place.target)) return pb::STATUS_ENODATA;
    return name.starts_with("system.") || name.starts_with("security.") ? Outcome() : may(place.target, kRead);
}

Outcome Permissions::check(const pb::Query& query) {
    switch (query.operation_case()) {
        case pb::Query::kStat:
            if (query.stat().with_any_path()) return pb::STATUS_EPERM;  // The caller may be unable to list the name.
            return query.stat().with_path() ? may_see_path(query.stat().at())
                                            : may_look(query.stat().at(), AtEnd::kFollow, 0);
        case pb::Query::kListDirectory:  // It tells attributes, too.
            return may_look(query.list_directory().at(), AtEnd::kFollow, kRead | kSearch);
        case pb::Query::kReadExtents: {
            const pb::ReadExtents& read = query.read_extents();
            if (read.content() != 0 && has_lease(read.at().inode(), read.content())) return {};
            // What a file held before was for those who could read it then.
            if (files_.kept_.find(read.content()) != nullptr) return pb::STATUS_ESTALE;
            return may_look(read.at(), AtEnd::kFollow, kRead);
        }
        case pb::Query::kStatFileSystem:
            return may_look(query.stat_file_system().at(), AtEnd::kFollow, 0);
        case pb::Query::kCopiesAt:
            if (query.copies_at().has_coded_like()) return pb::STATUS_EPERM;  // Only nodes and gateways ask that.
            return may_look(query.copies_at().at(), AtEnd::kStay, 0);
        case pb::Query::kReadLink:
            return may_look(query.read_link().at(), AtEnd::kStay, 0);
        case pb::Query::kGetExtendedAttribute:
            return may_get_attribute(query.get_extended_attribute());
        case pb::Query::kListExtendedAttributes:
            return may_look(query.list_extended_attributes().at(), AtEnd::kFollow, 0);
        case pb::Query::kTestLock: {
            pb::At at;
            at.set_inode(query.test_lock().lock().inode());
            return may_look(at, AtEnd::kStay, 0);
        }
        case pb::Query::kWatchChanges:  // conceal()
            return {};
        default:
            return pb::STATUS_EPERM;  // Not about files: a gate that allows it names no exports.
    }
}

void Permissions::add_conditions(pb::LeaseConditions* conditions) const {
    const auto is_squashing = [](const pb::Export& rule) { return rule.squash(); };
    const bool may_be_squashed = std::ranges::any_of(caller_.exports(), is_squashing);
    for (const auto& [id, directory] : directories_) {
        fill_change(place_key(id), conditions->add_keys());
        if (may_be_squashed || directory.rule == nullptr || !is_root(directory))
            fill_change(permissions_key(id), conditions->add_keys());
    }
    for (const EntryView& name : export_names_)
        fill_change({name.directory, std::string(name.name)}, conditions->add_keys());
}

void Permissions::keep_exported(pb::Changes* changes) {
    const auto is_outside = [this](const pb::Changes::Change& change) {
        const Inode* inode = files_.inodes_.find(change.inode());
        if (inode == nullptr || inode->is_marked()) return true;
        if (!inode->is_directory() && inode->links > kHomesMax) return false;  // reach() would try only some names.
        const Reached reached = reach(change.inode());
        return !reached.is_reachable || reached.rule == nullptr;
    };
    auto& list = *changes->mutable_changes();
    list.erase(std::remove_if(list.begin(), list.end(), is_outside), list.end());
    changes->clear_removed();
}

void Permissions::conceal(pb::Changes* changes) {
    for (pb::Changes::Change& change : *changes->mutable_changes()) {
        if (change.name().empty()) {
            // The nodes check a key's permission to read only when it reads, so the mount must not keep the content.
            const Inode* inode = change.kept_bytes() == 0 ? nullptr : files_.inodes_.find(change.inode());
            if (inode == nullptr || !inode->is_file()) continue;
            const Reached file = reach(change.inode());
            if (!file.is_reachable || !may(file, kRead).ok()) change.clear_kept_bytes();
            continue;
        }
        const Reached directory = files_.inodes_.find(change.inode()) == nullptr ? Reached() : reach(change.inode());
        if (directory.is_reachable && may(directory, kRead).ok()) continue;
        change.clear_name();
        change.set_concealed(true);
    }
}

}  // namespace sandstore
