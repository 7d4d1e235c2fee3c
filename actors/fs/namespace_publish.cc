// Publishes an upload as the new content of a file. The effect is that of a CommitExtents with `create` and `truncate`,
// so a file is replaced in the same way whatever its size: it keeps its inode, and with it its hard links, owner, ACL,
// extended attributes and locks, and a symbolic link at the end of the path is followed.
#include "actors/fs/limits.h"
#include "actors/fs/namespace.h"

namespace sandstore {

namespace {

constexpr size_t kExtentsRehashedPerStep = 1024;

}  // namespace

Outcome Namespace::publish_in_place(const pb::PublishFile& request, uint64_t upload, const Occasion& when,
                                    pb::MutationResult* result) {
    pb::CommitExtents as_write;
    *as_write.mutable_at() = request.at();
    as_write.set_create(true);
    Located place;
    if (Outcome outcome = locate_to_write(as_write, &place); !outcome.ok()) return outcome;
    if (place.inode == 0 && inodes_.size() >= inodes_max(when.level)) return pb::STATUS_ENOSPC;
    if (place.parent == 0) return {pb::STATUS_EINVAL, "publishing a file requires a parent directory and a name"};
    if (Outcome outcome = check_changeable(place.inode); !outcome.ok()) return outcome;
    if (Outcome outcome = check_takes_names(place.inode == 0 ? place.parent : 0, when); !outcome.ok()) return outcome;
    const Content uploaded = content_of(inodes_.at(upload));
    uint64_t id = place.inode;
    const Outcome room =
        id == 0 ? check_room(place.parent, {uploaded.size, 1}, {}, when) : check_size(id, uploaded.size, when);
    if (!room.ok()) return room;

    if (id == 0) id = add_child(place.parent, place.name, InodeKind::kFile, kFileModeDefault, when);
    const Inode before = inodes_.at(id);
    Content replaced = content_of(before);
    cut(id, 0, &replaced);
    {
        auto edit = inodes_.edit(id);
        store(uploaded, edit);
        edit->size = uploaded.size;
        edit->touch_content(when.time_us);
        if (request.has_mode()) edit->mode = static_cast<uint16_t>(request.mode());
    }
    if (request.has_mode()) change_acl_mode(id, request.mode());
    count_size(id, before.size);
    if (place.inode != 0) note_write(id, before, 0, when);
    give_up_content(upload);
    remove_inode(upload);
    leases_.erase(request.lease_id());
    fill_attributes(id, result->mutable_attributes());
    adopt_content(uploaded, upload, id, when);
    return {};
}

// The extents stay in use: the caller stores them in another file, and then calls adopt_content().
Namespace::Content Namespace::give_up_content(uint64_t id) {
    const Content content = content_of(inodes_.at(id));
    auto edit = inodes_.edit(id);
    store(Content(), edit);
    return content;
}

void Namespace::adopt_content(const Content& content, uint64_t from, uint64_t to, const Occasion& when) {
    if (content.extents == 0) return;
    protect_tree(to, defaults_of(when));  // The settings may have changed during the upload.
    moving_ = ContentMove{.content = content.id, .from_inode = from, .to_inode = to, .offset = 0};
    rehash_moved_extents();
}

void Namespace::rehash_moved_extents() {
    if (!moving_) return;
    ContentMove& move = *moving_;
    size_t count = 0;
    extents_.for_each_in(move.content, move.offset, UINT64_MAX, [&](const FileExtent& extent) {
        extents_hash_ += hash_of(move.to_inode, extent) - hash_of(move.from_inode, extent);
        move.offset = extent.end();
        return ++count < kExtentsRehashedPerStep;
    });
    extents_moved_ += count;
    if (count < kExtentsRehashedPerStep) moving_.reset();
}

}  // namespace sandstore
