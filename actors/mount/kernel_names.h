// Decides which names the kernel may use without a lookup (docs/design/read-leases.md#the-kernels-names).
//
// The kernel counts a timeout from the moment at which the calling thread stores the reply, and a pause can put that
// moment after the end of the lease. So no timeout is trusted until the thread is known to have moved on. The reply is
// then *confirmed*, and its timeout has a known end.
//
// A path uses a cached name only after checking the permissions of its directory, for which the kernel needs that
// directory's attributes. These two timeouts guard each other:
//
// 1. A name gets a timeout only while that of its directory is confirmed to end within the name's lease.
// 2. A directory gets a timeout only while those of its names are confirmed to end within their leases.
// 3. A name is *revoked* when it or its inode changes, or when its timeout may outlast its lease. The directory's
//    attributes are dropped, and requests for them wait until the kernel can no longer use the name.
//
// So one late reply never lets a path through, and a recall is acknowledged without waiting for the kernel.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "actors/mount/mount_part.h"

namespace sandstore {

class KernelNames : public MountPart {
 public:
    // The longest timeout of a name. Paths wait this long for a revoked one that the kernel cannot be made to expire.
    static constexpr uint64_t kNameUs = 100'000;
    // Timeouts end this long before their lease, which leaves time for the confirmation and the kernel's rounding.
    static constexpr uint64_t kLeaseMarginUs = 60'000;

    using MountPart::MountPart;

    // Whether /proc is known not to show this caller.
    bool is_hidden(uint32_t thread) const { return thread == 0 || probing_ == Probing::kFails; }

    // --- Calls and replies
    void note_call(const pb::KernelCall& request, Context& context);  // Confirms the thread's previous reply.
    // Sets the timeouts of the names in the reply, and clears that of a directory by rule 2. Every reply passes here,
    // after KernelAttributes::limit().
    void grant(const Call& call, pb::KernelReply* reply, Context& context);
    // Notes that the reply to this call will carry this entry, or without a name entries of this directory.
    // Only the next grant() uses it.
    void offer(const Call& call, const EntryName& name) { offered_ = {call.number, name}; }
    // These two return true if the reply must not be sent. The call is then served again when that has changed.
    bool holds_attributes(const Call& call, uint64_t directory, Context& context);
    bool holds_entry(const Call& call, const EntryName& name, const pb::Attributes& attributes, Context& context);
    // Repeats a held lookup, or without a name a request for attributes.
    void serve_again(Call call, const EntryName& asked, Context& context);

    // --- Changes that the kernel does not know of. KernelAttributes::send() must follow before the next query.
    void revoke(uint64_t inode);
    void revoke(const EntryName& name);  // An empty name stands for all in its directory.
    void revoke_all();
    // The directories whose attributes must be dropped for the revocations since the last call.
    std::set<uint64_t> take_closed() { return std::exchange(closed_, {}); }

    // --- Changes that the kernel makes to its own entries when it gets the reply to `call`.
    void note_removed(const EntryName& name);
    void note_renamed(const Call& call, const pb::Rename& rename, Context& context);

    bool has_name(uint64_t inode) const { return names_.contains(inode); }  // A path may reach it without a lookup.
    // Whether the kernel has no usable name. A handover waits for that, so there is nothing to save.
    bool is_idle() const { return names_.empty() && held_.empty(); }

 private:
    // A name that the kernel may be able to use. An inode has at most one.
    struct Name {
        EntryName name;
        uint64_t until_us = 0;     // The latest end of its confirmed timeouts.
        uint32_t unconfirmed = 0;  // How many of replies_ list its inode.
        uint64_t expiry = 0;       // The number of the request that makes the kernel expire it. 0: none is in flight.
        bool can_expire = true;    // False after a rename that cannot be confirmed, which such a request could miss.
    };
    // A reply with timeouts that its thread may not have stored yet. A thread waits for one reply at a time.
    struct Reply {
        uint64_t number = 0;             // Of its call.
        uint64_t sent_us = 0;            // When the mount answered.
        std::vector<uint64_t> inodes;    // Whose names it gives or moves.
        uint64_t name_us = 0;            // Their timeout. 0: they are moved, and keep the one that they have.
        uint64_t lease_until_us = 0;     // The earliest end of their leases.
        uint64_t directory = 0;          // Whose attributes it gives with a timeout. 0: none.
        uint64_t attributes_us = 0;      // That timeout.
        std::optional<uint64_t> cpu_ms;  // The thread's CPU time at the first probe.
        uint64_t blocked_since_us = 0;  // All probes since then have found the thread blocked. 0: the last one did not.
    };
    struct HeldCall {
        Call call;
        EntryName asked;         // The name that it looks up, or without a name the inode whose attributes it wants.
        uint64_t directory = 0;  // It waits until no name in this directory is revoked.
        uint64_t since_us = 0;   // When it began to wait.
    };
    enum class Probing : uint8_t { kUntried, kAsked, kWorks, kFails };

    // Until when the directory's attributes are confirmed to last, if names may be granted in it; else 0.
    uint64_t guard_of(uint64_t directory, const Call& call, const Context& context) const;
    uint32_t grant_name(const EntryName& name, const pb::Attributes& attributes, uint64_t guard_until_us, Reply* reply,
                        const Context& context);
    void grant_directory(const Call& call, pb::KernelReply* reply, Reply* record);
    void await_confirmation(const Call& call, Reply reply, Context& context);
    void confirm(uint32_t thread, const Context& context);
    void probe(Context& context);
    bool has_moved_on(const pb::ThreadState& state, Reply* reply, const Context& context) const;

    bool has_unconfirmed_names(uint64_t directory) const;
    bool has_revoked_names(uint64_t directory) const;
    std::vector<uint64_t> late_names_without_lease(uint64_t directory, const Context& context);  // Their inodes.
    void hold(HeldCall held, Context& context);
    void expire_revoked(uint64_t directory, Context& context);
    void serve_held(Context& context);

    void forget_ended(const Context& context);
    void erase(uint64_t inode);
    void tend_soon(Context& context);

    std::map<uint64_t, Name> names_;                   // By inode.
    std::map<EntryName, uint64_t> inodes_;             // The inodes of names_, by name.
    std::set<std::pair<uint64_t, uint64_t>> revoked_;  // The directory and inode of each revoked name in names_.
    std::deque<std::pair<uint64_t, uint64_t>> ends_;   // When to check whether an inode's name has ended, in order.
    std::map<uint32_t, Reply> replies_;                // The unconfirmed ones, by thread.
    std::map<uint64_t, HeldCall> held_;                // By the call's number.
    std::set<uint64_t> closed_;                        // See take_closed().
    std::pair<uint64_t, EntryName> offered_;           // See offer().
    uint64_t next_expiry_ = 1;
    uint64_t paused_until_us_ = 0;         // No name is granted before this time, because calls have had to wait.
    Probing probing_ = Probing::kUntried;  // Whether /proc shows the callers. Names are granted only if it does.
    bool is_probing_ = false;              // A probe is in flight.
    bool is_tending_ = false;              // The timer of tend_soon() runs.
};

}  // namespace sandstore
