#include "actors/fs/inode.h"

#include "actors/fs/read_recorder.h"
#include "actors/state/state_hasher.h"
#include "runtime/check.h"

namespace sandstore {

// Counts follow from the entries and the extents, which have hashes of their own.
uint64_t InodeTable::hash_of(uint64_t id, const Inode& inode) {
    StateHasher hasher(StateHasher::Kind::kInode);
    hasher.add(id).add(uint64_t{inode.links} << 32 | uint64_t{inode.mode} << 1 | (inode.is_directory() ? 1 : 0));
    hasher.add(uint64_t{inode.uid} << 32 | inode.gid).add(inode.size);
    hasher.add(inode.access_time_us).add(inode.modify_time_us).add(inode.change_time_us).add(inode.birth_time_us);
    hasher.add(inode.is_directory() ? inode.parent : inode.content);
    // Nothing of what feature level 4 brought: as it was before.
    const uint64_t kind = inode.is_directory() ? 0 : static_cast<uint64_t>(inode.kind);
    const uint64_t rests = uint64_t{inode.access_time_rest_ns} << 16 | inode.modify_time_rest_ns;
    if (kind != 0 || rests != 0) hasher.add(kind << 32 | rests);
    return hasher.value();
}

uint64_t InodeTable::hash_of_entry(uint64_t directory, std::string_view name, uint64_t inode) {
    return StateHasher(StateHasher::Kind::kEntry).add(directory).add(name).add(inode).value();
}

uint64_t InodeTable::hash_of_wish(uint64_t id, uint32_t copies) {
    return StateHasher(StateHasher::Kind::kOwnCopies).add(id).add(copies).value();
}

pb::FileType file_type_of(InodeKind kind) {
    switch (kind) {
        case InodeKind::kFile:
            return pb::FILE_TYPE_REGULAR;
        case InodeKind::kDirectory:
            return pb::FILE_TYPE_DIRECTORY;
        case InodeKind::kSymbolicLink:
            return pb::FILE_TYPE_SYMBOLIC_LINK;
        case InodeKind::kFifo:
            return pb::FILE_TYPE_FIFO;
        case InodeKind::kSocket:
            return pb::FILE_TYPE_SOCKET;
        case InodeKind::kCharacterDevice:
            return pb::FILE_TYPE_CHARACTER_DEVICE;
        case InodeKind::kBlockDevice:
            return pb::FILE_TYPE_BLOCK_DEVICE;
    }
    return pb::FILE_TYPE_NONE;
}

InodeTable::Edit::Edit(InodeTable* table, uint64_t id) : table_(table), id_(id), inode_(table->inodes_.edit(id)) {
    SANDSTORE_CHECK(inode_ != nullptr && !table_->editing_, "inode ", id);
    before_ = *inode_;
    table_->editing_ = true;
    table_->hash_ -= hash_of(id_, *inode_);
    table_->posix_nodes_ -= inode_->is_of_level_4();
}

InodeTable::Edit::~Edit() {
    table_->hash_ += hash_of(id_, *inode_);
    table_->posix_nodes_ += inode_->is_of_level_4();
    table_->editing_ = false;
    if (table_->noting_) note_changes();
}

void InodeTable::Edit::note_changes() const {
    constexpr uint32_t kReadAndSearchBits = 0555;
    const auto note = [this](StateChange::Kind kind) { table_->notes_.push_back({id_, {}, kind}); };
    const bool has_new_users = has_new_acl_ || inode_->uid != before_.uid || inode_->gid != before_.gid;
    note(StateChange::Kind::kPlain);
    if (has_new_users || inode_->mode != before_.mode) note(StateChange::Kind::kPermissions);
    if (!inode_->is_directory()) {
        const uint64_t common_bytes =
            inode_->size == before_.size ? kAllBytesKept : std::min(inode_->size, before_.size);
        if (const uint64_t kept_bytes = std::min(kept_bytes_, common_bytes); kept_bytes != kAllBytesKept)
            table_->notes_.push_back({id_, {}, StateChange::Kind::kContent, kept_bytes});
        return;
    }
    if (has_new_users || (before_.mode & ~inode_->mode & kReadAndSearchBits) != 0) note(StateChange::Kind::kRestricted);
    if (inode_->parent != before_.parent) note(StateChange::Kind::kMoved);
}

const Inode& InodeTable::at(uint64_t id) const {
    const Inode* inode = find(id);
    SANDSTORE_CHECK(inode != nullptr, "no inode ", id);
    return *inode;
}

uint64_t InodeTable::add(const Inode& inode) {
    const uint64_t id = next_id_++;
    restore(id, inode);
    return id;
}

void InodeTable::restore(uint64_t id, const Inode& inode) {
    const bool added = inodes_.insert(id, inode);
    SANDSTORE_CHECK(added && !editing_, "inode ", id, " is there already");
    hash_ += hash_of(id, inode);
    posix_nodes_ += inode.is_of_level_4();
    marked_nodes_ += inode.is_marked();
}

Inode InodeTable::remove(uint64_t id) {
    const Inode inode = at(id);
    SANDSTORE_CHECK(!editing_, "inode ", id);
    set_wish(id, 0);
    hash_ -= hash_of(id, inode);
    posix_nodes_ -= inode.is_of_level_4();
    marked_nodes_ -= inode.is_marked();
    inodes_.erase(id);
    if (noting_ && inode.is_directory()) notes_.push_back({id, {}});  // It may be a working directory.
    return inode;
}

uint32_t InodeTable::wish_of(uint64_t id) const {
    const uint32_t* wish = wishes_.find(id);
    return wish == nullptr ? 0 : *wish;
}

void InodeTable::set_wish(uint64_t id, uint32_t wish) {
    const uint32_t before = wish_of(id);
    if (before == wish) return;
    SANDSTORE_CHECK(find(id) != nullptr, "no inode ", id);
    if (before != 0) {
        hash_ -= hash_of_wish(id, before);
        wishes_.erase(id);
    }
    if (wish == 0) return;
    wishes_.insert(id, wish);
    hash_ += hash_of_wish(id, wish);
}

uint64_t InodeTable::find_entry(uint64_t directory, std::string_view name) const {
    const uint64_t* found = entries_.find(EntryView{directory, name});
    if (recorder_ != nullptr) recorder_->note_name(directory, name, found == nullptr ? 0 : *found);
    return found == nullptr ? 0 : *found;
}

void InodeTable::prefetch_children(uint64_t directory, std::string_view after, size_t count) const {
    for_each_entry(directory, after, [&](const std::string&, uint64_t child) {
        inodes_.prefetch(child);
        wishes_.prefetch(child);
        return --count > 0;
    });
}

void InodeTable::add_entry(Edit& directory, std::string_view name, uint64_t inode) {
    const bool added = restore_entry(directory.id_, name, inode);
    SANDSTORE_CHECK(added && directory->is_directory(), "inode ", directory.id_, " has an entry of this name already");
    ++directory->entries;
    if (noting_) notes_.push_back({directory.id_, std::string(name)});
}

bool InodeTable::restore_entry(uint64_t directory, std::string_view name, uint64_t inode) {
    if (!entries_.insert({directory, std::string(name)}, inode)) return false;
    hash_ += hash_of_entry(directory, name, inode);
    return true;
}

void InodeTable::remove_entry(Edit& directory, std::string_view name) {
    const EntryView key{directory.id_, name};
    const uint64_t inode = find_entry(directory.id_, name);
    SANDSTORE_CHECK(inode != 0, "inode ", directory.id_, " has no entry of this name");
    hash_ -= hash_of_entry(directory.id_, name, inode);
    entries_.erase(key);
    --directory->entries;
    if (noting_) notes_.push_back({directory.id_, std::string(name)});
}

uint64_t InodeTable::walk_hash() const {
    uint64_t sum = 0;
    for (auto at = inodes_.begin(); at.valid(); at.next()) sum += hash_of(at.key(), at.value());
    for (auto at = entries_.begin(); at.valid(); at.next()) {
        sum += hash_of_entry(at.key().directory, at.key().name, at.value());
    }
    for (auto at = wishes_.begin(); at.valid(); at.next()) sum += hash_of_wish(at.key(), at.value());
    return sum;
}

}  // namespace sandstore
