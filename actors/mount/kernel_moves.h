// Guards the moment at which the kernel moves the entry of a directory that another client has renamed.
//
// A directory has one entry in the kernel, which moves when a lookup finds the directory under another name.
//
// 1. A move to another parent needs the lock of the old parent and that of all renames between directories. If either
//    is taken, the kernel repeats the path once and then fails with ESTALE. So while a thread tries the move, other
//    programs are kept from taking these locks again (DirectoryLocks). Its repeated lookup waits until they are free,
//    and also drops the old entry. Unless that is in use, the move then needs no lock.
// 2. Before Linux 6.14, the request that revalidates an entry refers to the entry's name, which is copied only when the
//    mount reads the request. After a move within a parent, a path through the old name can thus ask for the new one,
//    and succeed. So until the move is over, each thread's first lookup of the new name gets ESTALE. The kernel then
//    looks up the name that the path really has.
//
// The waits of both rules are short. The time that a thread spends waiting for the cluster or for a CPU does not count
// towards them, up to five seconds.
//
// The drop and ESTALE detach the mounts below the directory, so they apply only to lookups that meet a move.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>

#include "actors/mount/cpu_wait.h"
#include "actors/mount/mount_part.h"

namespace sandstore {

class KernelMoves : public MountPart {
 public:
    using MountPart::MountPart;

    void note_call(const pb::KernelCall& request, Context& context);  // It may show that its thread's attempt is over.
    // Rule 2. Returns true if the lookup that has just arrived has to get ESTALE.
    bool refuses(const Call& call, const EntryName& name);
    // Call this before a lookup's reply gives the kernel a directory. Returns true if the reply must not be sent, by
    // rule 1. The call is then served again.
    bool holds_entry(const Call& call, const EntryName& name, uint64_t directory, Context& context);

    bool is_idle() const { return moves_.empty(); }

 private:
    // A move within a parent.
    struct Move {
        uint64_t call = 0;           // The lookup that causes it.
        std::set<uint32_t> threads;  // That of the lookup, and those that have been refused.
    };

    using AttemptKey = std::pair<uint32_t, uint64_t>;  // The thread and the directory.
    // A thread's attempt to move a directory to another parent.
    struct Attempt {
        uint64_t call = 0;  // Its latest lookup.
        bool is_repeated = false;
    };
    // The repeated lookup of an attempt, while it is held.
    struct Repetition {
        Call call;
        EntryName name;
        uint64_t directory = 0;
        uint64_t old_parent = 0;
        uint64_t drop = 0;        // The number of the old entry's invalidation.
        uint64_t delayed_us = 0;  // When a rival was last waiting for the cluster or a CPU.
        uint64_t served_us = 0;   // When a rival was last in a call, or there was none.
    };
    // The thread that moves an entry, while it is watched.
    struct Mover {
        Call call;
        uint64_t left_us = 0;  // Of its time limit.
        CpuWait cpu{};
    };

    bool holds_attempt(const Call& call, const EntryName& name, uint64_t directory, const EntryName& former,
                       Context& context);
    bool pause_rivals(uint32_t thread, uint64_t old_parent, const Context& context);  // Returns false if there is none.
    void limit_attempt(const Call& call, uint64_t directory, Context& context);
    void forget_attempt_later(const Call& call, uint64_t directory, Context& context);
    bool has_later_attempt(
        const Call& call) const;  // Of its thread, for any directory. The pause is then for that one.
    void await_rivals(Repetition held, Context& context);
    // Runs `end` when the move is over, or its time is up.
    void await_move(const Mover& mover, const Next& end, Context& context);

    std::map<EntryName, Move> moves_;  // By the new name.
    std::map<AttemptKey, Attempt> attempts_;
};

}  // namespace sandstore
