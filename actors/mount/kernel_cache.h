// What the kernel caches of a mount (inodes with their attributes and pages, and directory entries), and the queue of
// invalidations on their way to it. The kernel's own eviction bounds the tables: it reports each inode that it drops.
//
// KernelNames decides how long the kernel may use an entry. An entry is dropped only to make it release the inode.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "actors/fs/inode_filter.h"
#include "actors/mount/recent_changes.h"
#include "actors/mount/saved_state.h"
#include "messages/mount.pb.h"

namespace sandstore {

class KernelCache {
 public:
    static constexpr int kInvalidationsPerBatch = 1000;

    // What KernelAttributes knows of the kernel's copy of an inode's attributes.
    struct Trust {
        static constexpr uint64_t kUntilGiven = UINT64_MAX;

        uint64_t cached_until_us = 0;     // The kernel may use the copy until then.
        uint64_t unsettled_until_us = 0;  // See KernelAttributes. kUntilGiven: the new attributes were not sent yet.
        // Of a directory: the latest end of its confirmed timeouts (kernel_names.h). UINT64_MAX: one has no known end.
        uint64_t confirmed_until_us = 0;
        bool awaits_timeout = false;  // Of a directory: its names have kept it from getting one, so they get none now.
        bool is_leased = true;        // Of a directory: the copy lasts no longer than the read lease.
        std::unique_ptr<pb::Attributes> directory;  // As the kernel was last given them. Null for other types.
    };

    KernelCache();

    void set_traits(const pb::KernelTraits& traits);  // Only before the kernel is given anything.
    const pb::KernelTraits& traits() const { return traits_; }

    // --- What the kernel is given. `is_current`: no change has overtaken the attributes.
    void add_entry(const EntryName& name, const pb::Attributes& attributes, bool is_current);  // Counts one lookup.
    void add_attributes(const pb::Attributes& attributes, bool is_current);
    // Counts one lookup of a known inode, whose attributes the kernel ignores.
    void add_lookup(const EntryName& name, uint64_t inode);
    void set_open(uint64_t inode, bool is_open);
    void note_read(uint64_t inode);  // The kernel may cache pages of it from now on.
    void release(uint64_t inode, uint64_t lookups);
    // The kernel makes these three changes to its entries itself.
    void remove_entry(const EntryName& name);
    void move_entry(const EntryName& from, const EntryName& to);
    void exchange_entries(const EntryName& one, const EntryName& other);

    bool knows(uint64_t inode) const { return nodes_.contains(inode); }
    bool knows_only_root() const { return nodes_.size() == 1; }
    Trust* trust_of(uint64_t inode);             // Null if the inode is not known. Valid until the next change.
    bool has_other_links(uint64_t inode) const;  // It is a file that had several when the kernel was last told.
    InodeFilter known_inodes() const;
    uint64_t inode_at(const EntryName& name) const;  // 0: the entry is not cached.
    std::string path_of(uint64_t inode) const;       // From the root, by cached entries. Empty if there is none.
    // The name under which the kernel last found the inode, even if that entry was invalidated since. May be empty.
    const EntryName& last_name_of(uint64_t inode) const;
    // If the kernel was given the directory below another parent, its name before that. The move may have failed.
    std::optional<EntryName> former_name_of(uint64_t directory) const;
    void forget_former_name(uint64_t directory) { former_names_.erase(directory); }
    bool has_permissions_of(const pb::Attributes& attributes) const;  // It was last given this mode and owner.
    // The type, mode and owner that the kernel was last given. Nothing if the inode is not known.
    std::optional<pb::Attributes> last_attributes(uint64_t inode) const;
    bool may_have_pages(uint64_t inode) const;
    bool has_no_extended_attributes(uint64_t inode) const;
    bool may_be_directory(uint64_t inode) const;
    void note_extended_attributes(uint64_t inode, bool may_have_some);
    // Returns attributes without links for a known directory that no longer exists, and nothing for other inodes.
    std::optional<pb::Attributes> removed_directory(uint64_t inode) const;

    // --- Invalidation. What the kernel does not cache is skipped.
    // Drops the attributes, and the pages from `kept_bytes` on (pb::Changes::Change). A directory has no pages, so
    // KernelAttributes alone deals with it.
    void invalidate_inode(uint64_t inode, uint64_t kept_bytes = 0);
    // The same, but the kernel is told only after end_postponement(). Returns false if there is nothing new to tell.
    bool postpone_invalidation(uint64_t inode, uint64_t kept_bytes);
    void end_postponement(uint64_t inode);
    void end_all_postponements();
    bool has_postponed() const { return !postponed_.empty(); }
    bool is_postponed(uint64_t inode) const { return postponed_.contains(inode); }
    // Returns the inode if the entry was that of a directory, else 0. Such an entry stays in the kernel: the caller
    // finds out where the directory is now, and has the kernel look it up there, or calls drop_entry().
    uint64_t invalidate_entry(const EntryName& name);
    bool invalidate_entries_of(uint64_t inode);  // Returns false if it has none.
    void invalidate_everything();
    void drop_entry(const EntryName& name);

    // Returns the next batch for the kernel; nothing if the queue is empty or a batch is not acknowledged yet.
    std::optional<pb::ForgetCached> take_batch();
    void acknowledge_batch();
    // Invalidations are numbered in order. All up to completed() have taken effect.
    uint64_t queued() const { return queued_; }
    uint64_t completed() const { return completed_; }
    uint64_t last_invalidation(uint64_t inode) const;  // Its number. It may have completed. 0: there was none.
    bool is_being_invalidated(uint64_t inode) const;
    // The offset up to which no incomplete invalidation concerns the inode's pages. UINT64_MAX: none does.
    uint64_t current_bytes(uint64_t inode) const;
    // Whether the inode has changed elsewhere since the kernel was last given its attributes.
    bool has_stale_attributes(uint64_t inode) const;

    void save(SavedState* state) const;
    void restore(const SavedState& state);

 private:
    using Entries = std::map<EntryName, uint64_t>;
    struct Node {
        std::vector<Entries::iterator> entries;  // Those of entries_ that lead to it.
        EntryName last_name;                     // See last_name_of().
        uint64_t lookups = 0;       // The kernel's references. The node is kept while it has any, or is open.
        uint64_t invalidation = 0;  // The number of its latest one.
        uint64_t kept_bytes = 0;    // The lowest of its incomplete invalidations, if it has any.
        pb::FileType type = pb::FILE_TYPE_NONE;  // This and the next four as the kernel was last given them.
        uint32_t mode = 0;
        uint32_t uid = 0;
        uint32_t gid = 0;
        uint32_t links = 0;
        Trust trust;
        bool is_open = false;
        bool is_stale = false;   // See has_stale_attributes().
        bool has_pages = false;  // It has been open for reading.
        bool is_plain = false;   // It has no extended attributes.
    };
    struct Invalidation {
        enum class Kind : uint8_t { kDrop, kEverything };
        Kind kind = Kind::kDrop;
        EntryName name;  // Without a name: the inode. Of kEverything: the next inode to visit.
    };

    void add_root(uint64_t inode);
    void link(const EntryName& name, uint64_t inode);
    void erase_if_unused(uint64_t inode);
    void note_change(uint64_t inode, Node& node, uint64_t kept_bytes);
    void enqueue(Invalidation::Kind kind, EntryName name);
    bool add_all_from(Invalidation* pass, pb::ForgetCached* batch);

    pb::KernelTraits traits_;
    std::map<uint64_t, Node> nodes_;
    Entries entries_;
    std::map<uint64_t, EntryName> former_names_;  // Of some of nodes_; see former_name_of().
    std::deque<Invalidation> queue_;
    std::set<uint64_t> postponed_;
    // The numbers of the last invalidation in each stage. completed_ <= sent_ <= queued_ = sent_ + queue_.size().
    uint64_t queued_ = 0;
    uint64_t sent_ = 0;
    uint64_t completed_ = 0;
    uint64_t everything_ = 0;  // The latest invalidation of everything.
    bool is_batch_out_ = false;
};

}  // namespace sandstore
