// Keeps programs out of the kernel's directory locks for a moment (rule 1 of kernel_moves.h).
//
// A program that keeps changing names holds these locks almost all the time, because the kernel has cached all that it
// needs in between. So during a pause, the reply to each change drops the attributes of its directories. The thread's
// next path needs them to check permissions, before it takes any lock, and that request is held.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "actors/mount/mount_part.h"

namespace sandstore {

class DirectoryLocks : public MountPart {
 public:
    using MountPart::MountPart;

    void note_call(const pb::KernelCall& request);
    void note_answer(const Call& call, Context& context);  // Before the reply is sent.
    // Returns true if a reply with a directory's attributes must not be sent. The call is then served again.
    // `asked` is the name that it looks up, or the directory without a name.
    bool holds(const Call& call, const EntryName& asked);

    // Pauses can overlap. Each needs an end_pause().
    void begin_pause() { ++pauses_; }
    void end_pause(Context& context);
    // Runs `next` when the other threads that change names are held or have stopped, or after a limited time.
    void after_changes(const Call& call, const Next& next, Context& context, uint64_t waited_us = 0);

    bool is_idle() const { return pauses_ == 0; }

 private:
    struct Changer {
        uint64_t changed_us = 0;   // When its last change was answered,
        uint64_t answered_us = 0;  // and its last call of any kind.
    };

    bool may_hold_lock(uint32_t thread, const Changer& changer, const Context& context) const;

    std::map<uint64_t, std::vector<EntryName>> changes_;  // The names that unanswered calls change, by call.
    std::map<uint32_t, Changer> changers_;                // By thread.
    uint32_t pauses_ = 0;
    std::set<uint32_t> threads_;                    // That have ended a change during the pause.
    std::vector<std::pair<Call, EntryName>> held_;  // Their requests.
};

}  // namespace sandstore
