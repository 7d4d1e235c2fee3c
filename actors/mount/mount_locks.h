// File locks, and the fencing of files whose locks were lost.
#pragma once

#include <deque>
#include <map>
#include <set>

#include "actors/mount/held_locks.h"
#include "actors/mount/mount_part.h"

namespace sandstore {

class MountLocks : public MountPart {
 public:
    using OwnerKey = std::pair<uint64_t, bool>;  // Lock.owner and Lock.whole_file.

    using MountPart::MountPart;

    void lock(const Call& call, const pb::KernelLock& request, Context& context);
    void unlock_all(uint64_t inode, OwnerKey owner, uint64_t handle, Next next, Context& context);
    void end_waits(const pb::Changes& changes, Context& context);
    bool cancel_wait(uint64_t call, Context& context);
    // The locked file of the database that this name belongs to, or 0. The files of a database are fenced together.
    uint64_t locked_database_of(const EntryName& name) const;
    bool needs_fence(uint64_t inode) const;
    // Whether a lock on the file was lost, and the handle has not taken a new one.
    bool is_fenced_off(uint64_t inode, uint64_t handle) const;
    bool has_lost_lock(uint64_t inode, uint64_t handle) const;  // Whether one was taken through this handle.

    void unlock_description(uint64_t inode, const pb::CloseFile& request, Context& context);
    void lose_all_locks(Context& context);
    bool has_locks(uint64_t inode) const { return locks_.contains(inode); }

    bool is_idle() const;  // Apart from the calls that wait for another owner.
    size_t wait_count() const { return waits_.size(); }
    void save(SavedState* state) const;
    void restore(const SavedState& state);

 private:
    struct LockOwner {
        HeldLocks held;
        uint64_t handle = 0;   // Through which it last took a lock.
        bool is_lost = false;  // The cluster has released what it holds.
    };
    struct LockStep {
        enum class Kind : uint8_t { kAcquire, kRelease, kCancel, kRestore };
        Kind kind = Kind::kAcquire;
        Call call;
        pb::Lock lock;
        bool wait = false;
        uint64_t waiting = 0;     // kCancel: the cluster's number of the wait.
        bool has_waited = false;  // kAcquire: the cluster may have granted the lock already.
        bool has_renewed = false;
        bool is_probe = false;       // kAcquire: the shared lock is first taken exclusively, for Admission::kIfAlone.
        uint64_t closed_handle = 0;  // kRelease: see unlock_all().
        Next done;                   // kRelease.
    };
    // The steps of one file run one after the other, so that the owners' ranges are what the cluster has.
    struct FileLocks {
        EntryName name;  // When it was first locked.
        std::map<OwnerKey, LockOwner> owners;
        std::deque<LockStep> steps;
        bool is_busy = false;
    };

    enum class Admission : uint8_t { kGranted, kIfAlone, kRefused };

    void store_before(const LockStep& step, const Next& next, Context& context);
    Admission admit_to_memory(const LockStep& step, Context& context);
    void note_conflict(const LockStep& step);
    bool is_held_here(const pb::Lock& presence) const;

    void add_lock_step(LockStep step, Context& context);
    void run_lock_steps(uint64_t inode, Context& context);
    void send_lock_step(LockStep step, Context& context);
    void request_lock(LockStep step, Context& context);
    void on_lock_reply(LockStep step, uint64_t registration, const Message& reply, Context& context);
    void await_grant(LockStep step, uint64_t waiting, Context& context);
    bool has_heard_of_open_files(const Context& context);
    void on_lock_granted(const LockStep& step, uint64_t registration, uint64_t index, Context& context);
    void end_lock_step(const LockStep& step, Context& context);
    void undo_lock(const pb::Lock& lock);

    std::map<uint64_t, FileLocks> locks_;
    std::set<std::pair<EntryName, uint64_t>> locked_names_;  // An index of locks_.
    std::map<uint64_t, LockStep> waits_;                     // By the cluster's number.
    std::multimap<std::string, uint64_t> restored_waits_;    // The same numbers by pb::Lock, until the call arrives.
    uint64_t last_refused_ = 0;  // The inode that was last logged, because SQLite retries a hundred times.
};

}  // namespace sandstore
