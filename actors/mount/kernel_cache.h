// What the kernel caches of a mount (inodes with their attributes and pages, and directory entries), and the queue of
// invalidations on their way to it. The kernel's own eviction bounds the tables: it reports each inode that it drops.
//
// Invalidations take effect asynchronously, so a path walk can use an entry that is stale. Such entries are marked
// until shortly after their invalidation. An open or a failed lookup that may have passed one is answered with ESTALE,
// upon which the kernel walks the whole path again without its cache. It does that only once per system call.
// A walk is judged by when it began, not by when its request is answered.
// This needs the caller's thread and system call. Where they are unknown, the kernel is not allowed to cache the names
// for which they would be needed (pb::NameCaching).
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "actors/mount/recent_changes.h"
#include "actors/mount/saved_state.h"
#include "messages/mount.pb.h"

namespace sandstore {

class KernelCache {
 public:
    static constexpr int kInvalidationsPerBatch = 1000;
    // A path walk that began before an invalidation reaches the mount within this time after it.
    static constexpr uint64_t kPathWalkUs = 1'000'000;

    // The entry of a directory, to be compared with the cluster.
    struct Doubt {
        EntryName name;
        uint64_t inode = 0;
    };

    KernelCache();

    // The root may change only before the kernel is given anything. If `names` rises, all entries are expired.
    void set_traits(const pb::KernelTraits& traits);
    const pb::KernelTraits& traits() const { return traits_; }
    // Walks from this time on use no entry that traits().names forbids.
    void set_restricted_since(uint64_t time_us) { restricted_since_us_ = time_us; }
    bool has_directory_entries() const;

    // --- What the kernel is given. `is_current`: no change has overtaken the attributes.
    void add_entry(const EntryName& name, const pb::Attributes& attributes, bool is_current);  // Counts one lookup.
    void add_attributes(const pb::Attributes& attributes, bool is_current);
    // Counts one lookup of a known inode, whose attributes the kernel ignores.
    void add_lookup(const EntryName& name, uint64_t inode);
    void note_emptied(uint64_t inode);  // By an open with O_TRUNC, whose reply has no attributes.
    void set_open(uint64_t inode, bool is_open);
    void release(uint64_t inode, uint64_t lookups);
    // The kernel makes these three changes to its entries itself.
    void remove_entry(const EntryName& name);
    void move_entry(const EntryName& from, const EntryName& to);
    void exchange_entries(const EntryName& one, const EntryName& other);

    bool knows(uint64_t inode) const { return nodes_.contains(inode); }
    bool knows_only_root() const { return nodes_.size() == 1; }
    uint64_t inode_at(const EntryName& name) const;  // 0: the entry is not cached.
    std::string path_of(uint64_t inode) const;       // From the root, by cached entries. Empty if there is none.
    // The name under which the kernel last found the inode, even if that entry was invalidated since. May be empty.
    const EntryName& last_name_of(uint64_t inode) const;
    bool has_permissions_of(const pb::Attributes& attributes) const;  // It was last given this mode and owner.
    bool has_no_extended_attributes(uint64_t inode) const;
    bool may_be_directory(uint64_t inode) const;
    void note_extended_attributes(uint64_t inode, bool may_have_some);
    // Returns attributes without links for a known directory that no longer exists, and nothing for other inodes.
    std::optional<pb::Attributes> removed_directory(uint64_t inode) const;

    // --- Invalidation. What the kernel does not cache is skipped.
    void invalidate_inode(uint64_t inode);
    // Returns the inode if the entry was that of a directory, else 0. Such an entry only expires: the caller finds out
    // where the directory is now, and calls look_up() or drop_entry().
    uint64_t invalidate_entry(const EntryName& name);
    void distrust_entry(const EntryName& name);  // Expires an entry whose inode in the kernel is not known.
    void invalidate_entries_in(uint64_t directory);
    bool invalidate_entries_of(uint64_t inode);  // Returns false if it has none.
    void invalidate_everything();
    void look_up(std::string path);
    void drop_entry(const EntryName& name);

    // Returns the next batch for the kernel; nothing if the queue is empty or a batch is not acknowledged yet.
    std::optional<pb::ForgetCached> take_batch();
    // A kernel that cannot expire entries drops them, which for a directory breaks getcwd(3) and detaches the mounts
    // below it. Batches leave such entries out. The caller takes them here, up to `count_max` at a time, and
    // invalidates those that have changed before it acknowledges the batch.
    std::vector<Doubt> take_doubts(size_t count_max);
    // `oldest_call_us`: when the oldest unanswered lookup or open arrived; `now_us` if there is none.
    void acknowledge_batch(uint64_t now_us, uint64_t oldest_call_us);
    // Invalidations are numbered in order. All up to completed() have taken effect.
    uint64_t queued() const { return queued_; }
    uint64_t completed() const { return completed_; }
    bool is_being_invalidated(uint64_t inode) const;
    // Whether the inode has changed elsewhere since the kernel was last given its attributes.
    bool has_stale_attributes(uint64_t inode) const;

    // --- Path walks. Each of the first two returns true if the thread must get ESTALE. `since_us` is when the request
    // arrived, and `attributes` are those in the cluster.
    bool must_repeat_open(uint32_t thread, const pb::Attributes& attributes, uint64_t since_us);
    // `had_entry`: the request revalidates an entry, so the kernel ignores its error and looks the name up again.
    bool must_repeat_failed_lookup(uint32_t thread, const EntryName& name, bool had_entry, uint64_t since_us);
    void note_lookup(uint32_t thread, const EntryName& name, const pb::Attributes& found);
    // A request that may be a step of a path walk is answered. Marks outlast a walk that is slow for this reason.
    void note_answer(uint64_t since_us, uint64_t now_us);
    void end_walk(uint32_t thread);  // The thread's system call has moved on.
    // Notes that a create found the name taken. Returns true if the system call is being repeated already.
    bool note_create_conflict(uint32_t thread, const EntryName& name);

    // While the kernel's requests are held back, a walk can be of any age when it arrives, so no mark runs out.
    void hold_marks(uint64_t now_us);
    void release_marks(uint64_t now_us);

    void save(SavedState* state) const;
    void restore(const SavedState& state);  // The marks are held afterwards.

 private:
    static constexpr uint64_t kAnyPath = 0;  // In marks_: a symbolic link has changed, or anything may have.
    static constexpr size_t kWalksMax = 4096;
    static constexpr size_t kAncestorsMax = 4096;
    static constexpr size_t kDescendantsMax = 256;

    using Entries = std::map<EntryName, uint64_t>;
    struct Node {
        std::vector<Entries::iterator> entries;
        EntryName last_name;
        uint64_t lookups = 0;
        uint64_t invalidation = 0;  // The latest one.
        uint64_t size = 0;          // This and the next four as the kernel was last given them.
        pb::FileType type = pb::FILE_TYPE_NONE;
        uint32_t mode = 0;
        uint32_t uid = 0;
        uint32_t gid = 0;
        bool is_open = false;
        bool is_stale = false;
        bool is_plain = false;  // It has no extended attributes.
    };
    struct Invalidation {
        enum class Kind : uint8_t { kDrop, kExpire, kLookUp, kEverything, kAllEntries };
        Kind kind = Kind::kDrop;
        EntryName name;  // Without a name: the inode. Of kLookUp: the path. Of the last two: the next inode to visit.
    };
    // A path to an inode may be stale.
    struct Mark {
        uint64_t invalidation = 0;
        uint64_t until_us = UINT64_MAX;  // Set when the invalidation has completed.
    };
    struct Cause {
        uint64_t inode = 0;
        uint64_t invalidation = 0;  // 0: there is none.
    };
    // A thread that got ESTALE.
    struct Walk {
        Cause cause;
        bool is_repeating = false;
        bool has_failed = false;  // A lookup of the repeated walk has failed, which may have ended it.
        std::string name;         // Where the repeated walk is expected to fail,
        uint64_t inode = 0;       // or what it is expected to open.
        uint64_t queued = 0;      // The invalidations up to this one were known when it got ESTALE.
        bool is_of_open = false;  // It got ESTALE for an inode, so any name on the way may turn out to be missing.
        uint64_t completed = 0;   // Those up to this one had taken effect before its current walk began.
        std::vector<uint64_t> path = {};  // What its latest run of lookups has found, each inside the one before.
        EntryName last = {};              // Its latest successful lookup.
        uint64_t failed_in = 0;           // The directory in which the repeated walk has failed.
        bool is_confirmed = false;        // Its lookups show that the kernel does repeat the walk.
        bool is_at_file = false;          // The repeated walk has found a file, where every walk ends.
    };

    void link(const EntryName& name, uint64_t inode);
    void erase_if_unused(uint64_t inode);
    void enqueue(Invalidation::Kind kind, EntryName name);
    void invalidate(Entries::iterator entry, Invalidation::Kind kind);
    bool must_keep(const EntryName& name) const;
    void add_expired(const EntryName& name, pb::ForgetCached* batch);
    bool add_all_from(Invalidation* pass, pb::ForgetCached* batch);
    pb::NameCaching names_at(uint64_t time_us) const;
    bool may_lead_elsewhere(uint64_t inode) const;
    Cause cause_for(uint64_t inode, uint32_t thread, uint64_t since_us) const;
    Walk& walk_of(uint32_t thread);
    Walk& begin_repeat(uint32_t thread, Cause cause, const std::string& name);
    Walk* repeated_walk_at(uint32_t thread, const EntryName& name);
    void start_mark_timers(uint64_t now_us);
    void save_walks(SavedState* state) const;
    void restore_walks(const SavedState& state);

    pb::KernelTraits traits_;
    uint64_t restricted_since_us_ = UINT64_MAX;
    std::vector<Doubt> doubts_;
    std::map<uint64_t, Node> nodes_;
    Entries entries_;
    std::deque<Invalidation> queue_;
    uint64_t queued_ = 0;
    uint64_t sent_ = 0;
    uint64_t completed_ = 0;
    uint64_t everything_ = 0;  // The latest invalidation of everything.
    bool is_batch_out_ = false;
    bool holds_marks_ = false;
    std::map<uint64_t, Mark> marks_;
    std::map<uint32_t, Walk> walks_;
};

}  // namespace sandstore
