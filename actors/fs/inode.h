// Inodes, and the table that holds them by id, with the entries of all directories in one map. Ids are given out in
// order and never used again. Copying a table costs nothing (cow_map.h).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "actors/fs/file_coding.h"
#include "actors/state/change_log.h"
#include "actors/state/cow_map.h"
#include "messages/fs.pb.h"

namespace sandstore {

enum class InodeKind : uint8_t {
    kFile,
    kDirectory,
    kSymbolicLink,  // Its target is in the AttributeTable, its size that of the target.
    kFifo,
    kSocket,
    kCharacterDevice,
    kBlockDevice,
};

pb::FileType file_type_of(InodeKind kind);

// In a mode, above the permission bits. Of all that is part of a snapshot: nobody changes it. And of a directory that
// stands apart, with the snapshots or the trash of the one above, or with removed trees: it is not listed, and what
// is in it counts for no directory above.
inline constexpr uint32_t kFrozenBit = 010000;
inline constexpr uint32_t kApartBit = 020000;

// Compact: there may be many millions.
struct Inode {
    uint32_t links = 1;
    uint32_t uid = 0;
    uint32_t gid = 0;
    uint32_t extents = 0;  // Of a file: how many it has.
    uint16_t mode = 0;     // Permission bits, and the two below.
    InodeKind kind = InodeKind::kFile;
    bool is_named = false;             // Directories have `links` entries for it, or one for a directory.
    uint16_t access_time_rest_ns = 0;  // Beyond the microseconds: 0 to 999.
    uint16_t modify_time_rest_ns = 0;
    union {
        uint64_t size = 0;  // Of a file or a symbolic link, in bytes.
        uint64_t device;    // Of a device node.
    };
    uint64_t access_time_us = 0;
    uint64_t modify_time_us = 0;
    uint64_t change_time_us = 0;
    uint64_t birth_time_us = 0;
    union {
        uint64_t parent = 0;  // Of a directory. The root is its own.
        uint64_t content;     // Of a file: where its extents are in the ExtentTable; 0 when it has none.
    };
    union {
        uint64_t entries = 0;   // Of a directory.
        uint64_t stored_bytes;  // Of a file: covered by extents.
    };
    // Of all but directories: the one that has a name for it; 0: there is none, or there are several (tree_usage.h).
    // Follows from the entries.
    uint64_t home = 0;

    void persist(auto& archive) {
        archive(links, uid, gid, extents, mode, kind, is_named, access_time_rest_ns, modify_time_rest_ns, size,
                birth_time_us, parent, entries, home);
        for (uint64_t* time_us : {&access_time_us, &modify_time_us, &change_time_us}) {
            *time_us = birth_time_us + archive.number(*time_us - birth_time_us);
        }
    }

    bool is_directory() const { return kind == InodeKind::kDirectory; }
    bool is_file() const { return kind == InodeKind::kFile; }
    bool is_frozen() const { return (mode & kFrozenBit) != 0; }
    bool is_marked() const { return (mode & (kFrozenBit | kApartBit)) != 0; }
    bool is_apart() const { return (mode & kApartBit) != 0; }
    // As ".." does. What stands apart is not seen above.
    bool links_to_parent() const { return is_directory() && !is_apart(); }
    bool is_device() const { return kind == InodeKind::kCharacterDevice || kind == InodeKind::kBlockDevice; }

    // Links and other nodes, several names, and parts of a microsecond came with feature level 4.
    bool is_of_level_4() const {
        return !(is_file() || is_directory()) || (is_file() && links > 1) || access_time_rest_ns != 0 ||
               modify_time_rest_ns != 0;
    }

    // A change at this time of a leader's wall clock, which may be behind that of the leader before: the time of a
    // change never runs backwards, and so does not that of the content, unless somebody sets it.
    void touch(uint64_t time_us) { change_time_us = std::max(change_time_us, time_us); }
    void touch_content(uint64_t time_us) {
        touch(time_us);
        modify_time_us = change_time_us;
        modify_time_rest_ns = 0;
    }
};
static_assert(sizeof(Inode) <= 88);

// A name in a directory, or that of an attribute at any inode. The view is for looking one up.
struct EntryKey {
    uint64_t directory = 0;
    std::string name;
    size_t payload_bytes() const { return name.size(); }
};
struct EntryView {
    uint64_t directory = 0;
    std::string_view name;
};
struct EntryOrder {
    template <typename Left, typename Right>
    bool operator()(const Left& left, const Right& right) const {
        if (left.directory != right.directory) return left.directory < right.directory;
        return std::string_view(left.name) < std::string_view(right.name);  // By bytes.
    }
};

class ReadRecorder;

class InodeTable {
 public:
    using Inodes = CowMap<uint64_t, Inode>;
    using Entries = CowMap<EntryKey, uint64_t, EntryOrder>;  // -> inode
    using Wishes = CowMap<uint64_t, uint32_t>;               // inode -> packed_wish()

    // A change to an inode: takes its hash out and puts the new one in when it ends. One at a time, and no inode may
    // come or go meanwhile; checked.
    class Edit {
     public:
        Edit(InodeTable* table, uint64_t id);
        ~Edit();
        Edit(const Edit&) = delete;
        Edit& operator=(const Edit&) = delete;
        Inode* operator->() { return inode_; }
        void note_acl_change() { has_new_acl_ = true; }  // Of the access ACL, which is not stored in the inode.
        // The file's bytes may differ from this offset on. A new size needs no such note.
        void note_content_change(uint64_t offset) { kept_bytes_ = std::min(kept_bytes_, offset); }

     private:
        friend class InodeTable;
        void note_changes() const;

        InodeTable* table_;
        uint64_t id_;
        Inode* inode_;
        Inode before_;
        uint64_t kept_bytes_ = kAllBytesKept;
        bool has_new_acl_ = false;
    };

    const Inode* find(uint64_t id) const {
        if (recorder_ != nullptr) note_read(id);
        return inodes_.find(id);
    }
    const Inode& at(uint64_t id) const;  // It must be there; checked.

    uint64_t add(const Inode& inode);  // Its id: the first one is 1.
    Inode remove(uint64_t id);         // As it was.
    Edit edit(uint64_t id) { return Edit(this, id); }
    // Returns the first of `count` ids that add() will not give out. restore() adds their inodes.
    uint64_t reserve_ids(uint64_t count) { return std::exchange(next_id_, next_id_ + count); }

    // As somebody set it; 0: nobody did. Goes with the inode, which must be there.
    uint32_t copies_of(uint64_t id) const { return copies_in(wish_of(id)); }
    void set_copies(uint64_t id, uint32_t copies) { set_wish(id, packed_wish(copies, coding_of(id))); }
    FileCoding coding_of(uint64_t id) const { return coding_in(wish_of(id)); }
    void set_coding(uint64_t id, const FileCoding& coding) { set_wish(id, packed_wish(copies_of(id), coding)); }
    void set_wish(uint64_t id, uint32_t wish);
    void copy_wish(uint64_t from, uint64_t to) { set_wish(to, wish_of(from)); }

    uint64_t find_entry(uint64_t directory, std::string_view name) const;  // 0: no such entry.
    void add_entry(Edit& directory, std::string_view name, uint64_t inode);
    void remove_entry(Edit& directory, std::string_view name);
    // Calls visit(name, inode) for the names greater than `after`, in byte order, until it returns false.
    template <typename Visit>
    void for_each_entry(uint64_t directory, std::string_view after, Visit visit) const {
        note_listing(directory);
        auto at = entries_.upper_bound(EntryView{directory, after});
        for (; at.valid() && at.key().directory == directory; at.next()) {
            if (!visit(at.key().name, at.value())) return;
        }
    }

    void note_listing(uint64_t directory) const;  // For a ReadRecorder: the caller lists it through entries().

    // Requests the inodes of so many of these entries together, where each would otherwise be a cache miss of its own.
    void prefetch_children(uint64_t directory, std::string_view after, size_t count) const;

    size_t size() const { return inodes_.size(); }
    uint64_t next_id() const { return next_id_; }
    // Whether there is any that feature levels below 4, or 5, do not know.
    bool has_posix_nodes() const { return posix_nodes_ > 0; }
    bool has_marked_nodes() const { return marked_nodes_ > 0; }
    const Inodes& inodes() const { return inodes_; }     // In id order.
    const Entries& entries() const { return entries_; }  // By directory, then name.
    const Wishes& wishes() const { return wishes_; }
    uint64_t hash() const { return hash_; }  // Of inodes and entries.
    uint64_t walk_hash() const;              // The same, computed from scratch.

    // --- From a snapshot
    void restore_next_id(uint64_t next_id) { next_id_ = next_id; }
    void restore(uint64_t id, const Inode& inode);  // New; checked.
    // False when the directory has this name already.
    bool restore_entry(uint64_t directory, std::string_view name, uint64_t inode);
    Inode* restored(uint64_t id) { return inodes_.edit(id); }  // For counts and marks that the hash leaves out.

    // What has changed since begin_noting(), for those who remember it: an inode, or with a name an entry. No part of
    // the state.
    void begin_noting(bool wanted) {
        notes_.clear();
        noting_ = wanted;
    }
    std::vector<StateChange>& notes() { return notes_; }
    // For a while: what nobody can know of. Gives what it was before.
    bool note(bool wanted) { return std::exchange(noting_, wanted); }

    void persist(auto& archive) { archive(inodes_, entries_, wishes_, next_id_, hash_, posix_nodes_, marked_nodes_); }
    bool discard(size_t* nodes) { return inodes_.discard(nodes) && entries_.discard(nodes) && wishes_.discard(nodes); }

 private:
    friend class FileStateWriter;  // Recomputes the hash.
    friend class ReadRecorder;

    static uint64_t hash_of(uint64_t id, const Inode& inode);
    static uint64_t hash_of_entry(uint64_t directory, std::string_view name, uint64_t inode);
    static uint64_t hash_of_wish(uint64_t id, uint32_t copies);
    uint32_t wish_of(uint64_t id) const;
    void note_read(uint64_t inode) const;

    Inodes inodes_;
    Entries entries_;
    Wishes wishes_;
    uint64_t next_id_ = 1;
    uint64_t hash_ = 0;
    uint64_t posix_nodes_ = 0;
    uint64_t marked_nodes_ = 0;
    bool editing_ = false;
    bool noting_ = false;
    std::vector<StateChange> notes_;
    mutable ReadRecorder* recorder_ = nullptr;  // Set during one operation. No part of the state.
};

}  // namespace sandstore
