// Keeps programs out of the locks that the kernel needs to move a directory's entry (rule 1 of kernel_moves.h).
//
// A program that keeps changing names holds these locks almost all the time, because the kernel has cached all that it
// needs in between. So during a pause, the reply to each such change closes its directories: the kernel may not cache
// their attributes. The thread's next path needs them to check permissions, before it takes any lock, and that request
// is held. Other threads are not held, because they may be asking under a lock.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "actors/mount/cpu_wait.h"
#include "actors/mount/mount_part.h"

namespace sandstore {

class DirectoryLocks : public MountPart {
 public:
    using MountPart::MountPart;

    void note_call(const pb::KernelCall& request);
    void prepare_reply(const Call& call, pb::KernelReply* reply, Context& context);  // Every reply passes here.
    // Returns true if a reply with this directory's attributes must not be sent. The call is then served again.
    // `asked` is the name that it looks up, or the directory without a name.
    bool holds(const Call& call, const EntryName& asked, uint64_t directory);

    // These four are about the locks for a move out of `parent`.
    bool has_rival_in_call(uint32_t mover, uint64_t parent, const Context& context) const;  // That is not held.
    bool has_rival(uint32_t mover, uint64_t parent, const Context& context) const;  // Another thread may have one.
    // A rival is waiting for the cluster or for a CPU, and so not for the mover.
    bool has_delayed_rival(uint32_t mover, uint64_t parent, const Context& context) const;
    // Asks /proc which rivals have stopped. It takes two probes until has_rival() leaves one out.
    void probe_rivals(uint32_t mover, uint64_t parent, Context& context);

    // A thread has at most one pause, and is not held during it. Ending a pause that has not begun does nothing.
    void begin_pause(uint32_t mover, uint64_t parent);
    void end_pause(uint32_t mover, Context& context);

    bool is_idle() const { return pauses_.empty(); }

 private:
    // The directories whose names a call changes. They differ only for a rename.
    struct Change {
        bool blocks_move(uint64_t parent) const { return from != to || from == parent; }

        uint64_t from = 0;
        uint64_t to = 0;
    };
    struct Changer {
        Change change;             // Its last one,
        uint64_t changed_us = 0;   // and when that was answered.
        uint32_t idle_probes = 0;  // That have found it asleep or gone, since its last call.
        CpuWait cpu{};
    };

    bool has_change_in_flight(uint64_t parent) const;
    bool has_call(uint32_t thread) const;
    bool is_delayed(uint32_t thread, const Changer& changer, const Context& context) const;
    std::vector<uint32_t> rivals_of(uint32_t mover, uint64_t parent, const Context& context) const;

    std::map<uint64_t, Change> changes_;            // Without an answer, by call.
    std::map<uint32_t, Changer> changers_;          // By thread.
    std::map<uint32_t, uint64_t> pauses_;           // The old parents, by the moving thread.
    std::set<uint64_t> closed_;                     // Directories.
    std::set<uint32_t> outside_;                    // The threads whose changes have closed them.
    std::vector<std::pair<Call, EntryName>> held_;  // Their requests.
};

}  // namespace sandstore
