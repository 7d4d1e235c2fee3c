// The conflict resolution of a paired bucket, for one key (docs/design/two-way-replication.md).
//
// A head is a write that no other known write follows. The current version is the best head: an object before a delete
// marker, then the later modification time, then is_later_write(). The heads depend only on which writes a site has
// received, so two sites that have received the same writes, in any order, have the same current version.
//
// This is a value. The state machine stores it in a row only if the current version does not imply it.
#pragma once

#include <cstdint>
#include <optional>

#include "actors/objects/ancestry.h"
#include "messages/objects.pb.h"

namespace sandstore {

class KeyHistory {
 public:
    using Head = pb::KeyHistory::Head;

    // `stored` is empty if the key has no such row, and `current` null if it has no version.
    KeyHistory(pb::KeyHistory stored, const pb::ObjectVersion* current, uint64_t first_site);

    const pb::KeyHistory& state() const { return state_; }
    // What to store, given the current version after a change. Nothing: that version implies all of it.
    std::optional<pb::KeyHistory> row_for(const pb::ObjectVersion* current) const;

    bool is_head(uint64_t version) const;  // By its sequence at this site.
    const Head* best_head() const;         // Null if the key has no version. A change invalidates it.
    bool has_seen(const pb::SiteWrite& write) const { return covers(state_.seen(), write); }
    // Whether an arriving write that the key lacks is left out, because it was deleted here for good.
    bool has_removed(const pb::SiteWrite& write, bool is_superseded) const;
    VersionVector all_writes() const;  // That a new write at this site follows.

    // `version` has its ancestry, and its sequence at this site.
    void add(const pb::ObjectVersion& version, bool is_superseded);
    void remove(const pb::ObjectVersion& version, bool is_last);  // For good. `is_last`: the key has no other.
    void reinstate(const pb::ObjectVersion& version);             // It is current again, because all heads are gone.
    void forget_head(uint64_t version);                           // Its row is lost, so it may arrive again.

 private:
    void add_head(const pb::ObjectVersion& version, const pb::SiteWrite& write);
    void note_seen(const VersionVector& seen);

    pb::KeyHistory state_;
    const uint64_t first_site_;
};

}  // namespace sandstore
