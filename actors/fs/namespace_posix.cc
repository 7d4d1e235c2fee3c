// What POSIX knows beyond files in directories: links, other nodes, extended attributes and access control lists,
// holes.
#include <algorithm>
#include <optional>

#include "actors/fs/limits.h"
#include "actors/fs/namespace.h"
#include "actors/fs/posix_acl.h"
#include "runtime/check.h"
#include "runtime/names.h"

namespace sandstore {

namespace {

InodeKind kind_of(pb::FileType type) {
    switch (type) {
        case pb::FILE_TYPE_SYMBOLIC_LINK:
            return InodeKind::kSymbolicLink;
        case pb::FILE_TYPE_FIFO:
            return InodeKind::kFifo;
        case pb::FILE_TYPE_SOCKET:
            return InodeKind::kSocket;
        case pb::FILE_TYPE_CHARACTER_DEVICE:
            return InodeKind::kCharacterDevice;
        default:
            return InodeKind::kBlockDevice;
    }
}

constexpr std::string_view kAttributesFull = "no space left for extended attributes";

}  // namespace

// --- Nodes and links -------------------------------------------------------------------------------------------------

Outcome Namespace::make_node(const pb::MakeNode& request, const Occasion& when, pb::MutationResult* result) {
    Located place;
    if (Outcome outcome = locate(request.at(), &place); !outcome.ok()) return outcome;
    if (place.inode != 0) return pb::STATUS_EEXIST;
    if (place.wants_directory) return pb::STATUS_ENOENT;
    if (Outcome outcome = check_takes_names(place.parent, when); !outcome.ok()) return outcome;
    if (inodes_.size() >= inodes_max(when.level)) return pb::STATUS_ENOSPC;
    if (attributes_.bytes() + request.target().size() > attribute_bytes_max(when.level)) {
        return {pb::STATUS_ENOSPC, kAttributesFull};
    }
    const TreeAmount amount{request.target().size(), 1};
    if (Outcome outcome = check_room(place.parent, amount, {}, when); !outcome.ok()) return outcome;
    const uint64_t id = add_child(place.parent, place.name, kind_of(request.type()), request.mode(), when);
    if (request.type() == pb::FILE_TYPE_SYMBOLIC_LINK) {
        attributes_.set(id, AttributeTable::kLinkTarget, request.target());
        inodes_.edit(id)->size = request.target().size();
        count_size(id, 0);
    } else {
        inodes_.edit(id)->device = request.device();
    }
    tell_directory(place.parent, when, result);
    fill_attributes(id, result->mutable_attributes());
    return {};
}

Outcome Namespace::link_file(const pb::LinkFile& request, const Occasion& when, pb::MutationResult* result) {
    Located from;
    if (Outcome outcome = locate(request.from(), &from); !outcome.ok()) return outcome;
    Located to;
    if (Outcome outcome = locate(request.to(), &to); !outcome.ok()) return outcome;
    if (from.inode == 0) return pb::STATUS_ENOENT;
    if (to.inode != 0) return pb::STATUS_EEXIST;
    if (to.wants_directory) return pb::STATUS_ENOENT;
    const Inode& inode = inodes_.at(from.inode);
    if (inode.is_directory()) return pb::STATUS_EPERM;
    if (from.wants_directory) return pb::STATUS_ENOTDIR;
    if (Outcome outcome = check_changeable(from.inode); !outcome.ok()) return outcome;
    if (Outcome outcome = check_takes_names(to.parent, when); !outcome.ok()) return outcome;
    if (inode.links == 0) return pb::STATUS_ENOENT;  // Removed, or an upload that is not complete.
    if (when.level >= kReservedNamesLevel && is_apart(home_of(from.inode)) &&
        (from.parent == 0 ? inode.links == 1 : is_apart(from.parent))) {
        // Its bytes would stay accounted to the trash.
        return {pb::STATUS_EXDEV, "a file in the trash cannot be linked; restore or copy it"};
    }
    if (inode.links >= kFileLinksMax) return pb::STATUS_EMLINK;
    if (Outcome room = check_room_to_link(from.inode, to.parent, when); !room.ok()) return room;
    const std::optional<Protection> before = protection_before_move(from.inode, when);
    add_name(to.parent, to.name, from.inode, when);
    {
        auto edit = inodes_.edit(from.inode);
        ++edit->links;
        edit->touch(when.time_us);
    }
    protect_moved(from.inode, before, when, result);
    tell_directory(to.parent, when, result);
    fill_attributes(from.inode, result->mutable_attributes());
    return {};
}

Outcome Namespace::read_link(const pb::ReadLink& query, pb::QueryResult* result) const {
    Located place;
    if (Outcome outcome = locate(query.at(), &place); !outcome.ok()) return outcome;
    if (place.inode == 0) return pb::STATUS_ENOENT;
    if (inodes_.at(place.inode).kind != InodeKind::kSymbolicLink) return {pb::STATUS_EINVAL, "not a symbolic link"};
    result->set_value(*attributes_.find(place.inode, AttributeTable::kLinkTarget));
    return {};
}

// --- Extended attributes ---------------------------------------------------------------------------------------------

// The directory's default list decides instead of the umask, and goes on to directories below.
void Namespace::inherit_acl(uint64_t parent, uint64_t child, bool directory, uint32_t mode) {
    const std::string bytes = *attributes_.find(parent, AttributeTable::kDefaultAcl);
    std::optional<PosixAcl> acl = PosixAcl::parse(bytes);
    if (directory) attributes_.set(child, AttributeTable::kDefaultAcl, bytes);
    inodes_.edit(child)->mode = static_cast<uint16_t>(acl->restrict_to(mode));
    if (acl->is_extended()) attributes_.set(child, AttributeTable::kAccessAcl, acl->bytes());
}

// An access list is partly the mode: what both say must be the same.
Outcome Namespace::set_acl(uint64_t id, std::string_view name, const std::string& value, const Occasion& when) {
    const std::optional<PosixAcl> acl = PosixAcl::parse(value);
    if (!acl) return {pb::STATUS_EINVAL, "invalid POSIX access control list"};
    const bool had_acl = attributes_.find(id, name) != nullptr;
    if (name == AttributeTable::kDefaultAcl) {
        if (!inodes_.at(id).is_directory()) return pb::STATUS_EACCES;
        attributes_.set(id, name, value);
    } else if (acl->is_extended()) {
        attributes_.set(id, name, value);
    } else {
        attributes_.remove(id, name);
    }
    auto edit = inodes_.edit(id);
    if (name == AttributeTable::kAccessAcl) {
        edit->mode = static_cast<uint16_t>((edit->mode & ~0777u) | acl->mode());
        if (had_acl || acl->is_extended()) edit.note_acl_change();
    }
    edit->touch(when.time_us);
    return {};
}

void Namespace::change_acl_mode(uint64_t id, uint32_t mode) {
    const std::string* bytes = attributes_.find(id, AttributeTable::kAccessAcl);
    if (bytes == nullptr) return;
    std::optional<PosixAcl> acl = PosixAcl::parse(*bytes);
    acl->set_mode(mode);
    attributes_.set(id, AttributeTable::kAccessAcl, acl->bytes());
}

Outcome Namespace::set_extended_attribute(const pb::SetExtendedAttribute& request, const Occasion& when) {
    uint64_t id = 0;
    if (Outcome outcome = locate_existing(request.at(), &id); !outcome.ok()) return outcome;
    if (Outcome outcome = check_changeable(id); !outcome.ok()) return outcome;
    const std::string* before = attributes_.find(id, request.name());
    if (request.create() && before != nullptr) return pb::STATUS_EEXIST;
    if (before == nullptr && (request.replace() || !request.has_value())) return pb::STATUS_ENODATA;
    const bool is_link = inodes_.at(id).kind == InodeKind::kSymbolicLink;
    const bool is_plain = inodes_.at(id).is_file() || inodes_.at(id).is_directory();
    if (request.name().starts_with("user.") && !is_plain) {
        return {pb::STATUS_EPERM, "user extended attributes are allowed only on regular files and directories"};
    }
    const bool is_restored = when.level >= kDirectoryBucketsLevel && AttributeTable::is_of_object(request.name());
    const bool is_own = request.name().starts_with(kOwnAttributes) && !is_restored;
    // An older log takes any name and value, and whoever restores or repeats it must come to the same.
    if (is_own && request.has_value() && when.level >= kQuotaLevel) {
        if (Outcome outcome = check_bound(inodes_.at(id), request.name(), request.value()); !outcome.ok()) {
            return outcome;
        }
    }
    if (request.has_value()) {
        size_t count = 0;
        attributes_.for_each(id,
                             [&](const std::string&, const std::string&) { return ++count <= kAttributesPerInodeMax; });
        const bool full =
            (before == nullptr && count >= kAttributesPerInodeMax) ||
            attributes_.bytes() + request.name().size() + request.value().size() > attribute_bytes_max(when.level);
        if (full) return {pb::STATUS_ENOSPC, kAttributesFull};
        if (request.name() == AttributeTable::kAccessAcl || request.name() == AttributeTable::kDefaultAcl) {
            if (is_link) return pb::STATUS_EOPNOTSUPP;
            return set_acl(id, request.name(), request.value(), when);
        }
        attributes_.set(id, request.name(), request.value());
    } else {
        attributes_.remove(id, request.name());
    }
    if (is_own && inodes_.at(id).is_directory()) learn_bounds(id);
    auto edit = inodes_.edit(id);
    edit->touch(when.time_us);
    if (request.name() == AttributeTable::kAccessAcl) edit.note_acl_change();
    return {};
}

Outcome Namespace::get_extended_attribute(const pb::GetExtendedAttribute& query, pb::QueryResult* result) const {
    uint64_t id = 0;
    if (Outcome outcome = locate_existing(query.at(), &id); !outcome.ok()) return outcome;
    const std::string* value = attributes_.find(id, query.name());
    if (value == nullptr) return pb::STATUS_ENODATA;
    result->set_value(*value);
    return {};
}

Outcome Namespace::list_extended_attributes(const pb::ListExtendedAttributes& query, pb::QueryResult* result) const {
    uint64_t id = 0;
    if (Outcome outcome = locate_existing(query.at(), &id); !outcome.ok()) return outcome;
    attributes_.for_each(id, [&](const std::string& name, const std::string&) {
        if (name != AttributeTable::kLinkTarget && name != AttributeTable::kRemovedFrom &&
            name != AttributeTable::kMovedName && name != AttributeTable::kLastBackup &&
            !AttributeTable::is_of_object(name))
            result->add_names(name);
        return true;
    });
    return {};
}

// --- Ranges ----------------------------------------------------------------------------------------------------------

Outcome Namespace::change_range(const pb::ChangeRange& request, const Occasion& when, pb::MutationResult* result) {
    uint64_t id = 0;
    if (Outcome outcome = locate_file(request.at(), &id); !outcome.ok()) return outcome;
    if (Outcome outcome = check_changeable(id); !outcome.ok()) return outcome;
    Content content = content_of(inodes_.at(id));
    const uint64_t end = request.offset() + request.length();
    const Inode before = inodes_.at(id);
    const bool may_grow = !request.keep_size() && request.change() != pb::RANGE_PUNCH;
    if (Outcome room = check_size(id, may_grow ? end : 0, when); !room.ok()) return room;
    if (request.change() != pb::RANGE_RESERVE && content.extents > 0) {
        if (content.extents + 1 > kFileExtentsMax)
            return {pb::STATUS_EFBIG,
                    "file has too many extents (limit 1048576); rewrite it sequentially to defragment it"};
        ExtentTable::Changes changes;
        extents_.clear(content.id, request.offset(), end, &changes);
        account(id, std::move(changes), &content);
    }
    {
        auto edit = inodes_.edit(id);
        store(content, edit, request.change() == pb::RANGE_RESERVE ? kAllBytesKept : request.offset());
        if (may_grow) edit->size = std::max(edit->size, end);
        edit->touch_content(when.time_us);
    }
    count_size(id, before.size);
    note_write(id, before, request.change() == pb::RANGE_RESERVE ? before.size : request.offset(), when);
    fill_attributes(id, result->mutable_attributes());
    return {};
}

void Namespace::check_posix() const {
    for (auto at = attributes_.values().begin(); at.valid(); at.next()) {
        const Inode& inode = inodes_.at(at.key().directory);
        const bool is_target = at.key().name == AttributeTable::kLinkTarget;
        SANDSTORE_CHECK(!is_target || inode.kind == InodeKind::kSymbolicLink, "inode ", at.key().directory);
    }
    for (auto at = inodes_.inodes().begin(); at.valid(); at.next()) {
        if (at.value().kind != InodeKind::kSymbolicLink) continue;
        const std::string* target = attributes_.find(at.key(), AttributeTable::kLinkTarget);
        SANDSTORE_CHECK(target != nullptr && target->size() == at.value().size, "link ", at.key());
    }
    for (auto at = open_files_.removed().begin(); at.valid(); at.next()) {
        const Inode& inode = inodes_.at(at.key());
        SANDSTORE_CHECK(!inode.is_directory() && inode.links == 0, "removed inode ", at.key());
    }
    for (auto at = locks_.locks().begin(); at.valid(); at.next()) {
        for (auto other = at; other.valid() && other.key().inode == at.key().inode; other.next()) {
            SANDSTORE_CHECK(!at.value().excludes(other.value()), "two locks of inode ", at.key().inode);
        }
        SANDSTORE_CHECK(inodes_.find(at.key().inode) != nullptr, "a lock of inode ", at.key().inode);
    }
}

}  // namespace sandstore
