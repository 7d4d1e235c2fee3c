// Files that have lost their last name while somebody may have them open (KeepFiles in messages/fs.proto). Opening a
// file costs nothing here: it is when one is removed that all clients which hold files open are asked, so to speak,
// and each says which of the removed ones it still uses. A file goes when all have seen that it is removed and nobody
// uses it.
//
// A client is a session. One that is not heard of in time is forgotten with all it used. Copying a table costs nothing
// (cow_map.h).
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "actors/state/cow_map.h"

namespace sandstore {

class OpenFiles {
 public:
    struct Client {
        uint64_t seen_index = 0;  // It knows of all that was removed up to this entry.
        uint64_t ends_us = 0;     // By the cluster's clock.
    };
    struct Removal {
        uint64_t index = 0;  // The entry that did it.
        uint64_t inode = 0;
        auto operator<=>(const Removal&) const = default;
    };
    struct Use {
        uint64_t session = 0;
        uint64_t inode = 0;
        auto operator<=>(const Use&) const = default;
    };
    struct Removed {
        uint64_t index = 0;  // 0: all clients have seen it.
        uint64_t uses = 0;
    };
    struct Nothing {};

    bool has_clients() const { return !clients_.empty(); }
    bool is_client(uint64_t session) const { return clients_.find(session) != nullptr; }
    bool is_removed(uint64_t inode) const { return removed_.find(inode) != nullptr; }
    size_t client_count() const { return clients_.size(); }

    // A client is there until then. The first time it has seen nothing yet.
    void renew(uint64_t session, uint64_t ends_us);
    void note_seen(uint64_t session, uint64_t index);
    void leave(uint64_t session);
    // Lets clients go whose time is over: some of them; their sessions.
    std::vector<uint64_t> expire(uint64_t clock_us, size_t clients_max);

    void add_removed(uint64_t inode, uint64_t index);   // New; checked.
    void use(uint64_t session, uint64_t inode);         // One that is_removed(); checked.
    void stop_using(uint64_t session, uint64_t inode);  // Nothing happens when it is not used.
    void cancel_removal(uint64_t inode);                // The file has a name again.
    // Files that nobody can have open any more: they are forgotten here. At most so many.
    std::vector<uint64_t> take_unused(size_t files_max);

    uint64_t due_us() const;  // When there is something to do, by the cluster's clock. 0: nothing; 1: now.

    bool empty() const { return clients_.empty() && removed_.empty() && uses_.empty(); }
    size_t removed_count() const { return removed_.size(); }
    const CowMap<uint64_t, Client>& clients() const { return clients_; }
    const CowMap<Removal, Nothing>& unseen() const { return unseen_; }  // In the order of removal.
    const CowMap<uint64_t, Removed>& removed() const { return removed_; }
    const CowMap<Use, Nothing>& uses() const { return uses_; }
    uint64_t hash() const { return hash_; }  // 0 when there is nothing.
    uint64_t walk_hash() const;              // The same, computed from scratch.

    // --- From a snapshot. False: it does not fit.
    bool restore_client(uint64_t session, const Client& client);
    bool restore_removed(uint64_t inode, uint64_t index);
    bool restore_use(uint64_t session, uint64_t inode);

    void persist(auto& archive) {
        archive(clients_, unseen_, removed_, uses_, unused_, left_, no_client_ends_before_us_, hash_);
    }
    bool discard(size_t* nodes) {
        return clients_.discard(nodes) && unseen_.discard(nodes) && removed_.discard(nodes) && uses_.discard(nodes) &&
               unused_.discard(nodes) && left_.discard(nodes);
    }

 private:
    friend class FileStateWriter;  // Recomputes the hash.

    static uint64_t hash_of(uint64_t session, const Client& client);
    static uint64_t hash_of(uint64_t inode, uint64_t index);
    static uint64_t hash_of(const Use& use);
    template <typename Change>
    void change(uint64_t session, Change apply);
    void note_all_have_seen(size_t files_max);
    void drop_uses_of_those_who_left(size_t uses_max);
    void note_unused(uint64_t inode, const Removed& file);

    CowMap<uint64_t, Client> clients_;
    CowMap<Removal, Nothing> unseen_;  // By somebody.
    CowMap<uint64_t, Removed> removed_;
    CowMap<Use, Nothing> uses_;
    CowMap<uint64_t, Nothing> unused_;       // To be taken. This and the next follow from the others.
    CowMap<uint64_t, Nothing> left_;         // Sessions that are clients no more, and whose uses are still there.
    uint64_t no_client_ends_before_us_ = 0;  // Saves looking at them all.
    uint64_t hash_ = 0;
};

}  // namespace sandstore
