// What one step decides about a key of a paired bucket: the ancestry of a client's write, the place of a write from the
// other site, and the current version (key_history.h). It reads the key's rows, and the step changes them.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "actors/objects/key_history.h"
#include "actors/objects/object_rows.h"
#include "messages/objects.pb.h"

namespace sandstore {

class PairedKey {
 public:
    using Found = KeyRows::Found;

    // A version has the sequence of its write, and so the same ID, at both sites. If another write has taken that, it
    // gets one of the next few.
    static constexpr uint64_t kPlaces = 4;

    // Both must outlive it. `time_us` is the leader's wall clock.
    PairedKey(const pb::PairStep& step, const KeyRows& key, uint64_t time_us);

    std::optional<pb::KeyHistory> row() const;  // To be stored once the versions are changed. Nothing: none.

    // --- A client's step
    uint64_t last_sequence() const;  // The highest that the key has had, or has heard of.
    uint64_t next_sequence() const;
    void note_write(pb::ObjectVersion* version);  // Gives the new current version its ancestry.
    void note_new_tags(pb::ObjectVersion* version) const;
    void note_removal(const pb::ObjectVersion& version);  // Call it before the version's row is erased.
    std::optional<Found> choose_successor();              // Of a current version that was deleted for good.

    // --- A step of the other site's rule
    pb::ObjectRefusal check_arrival(bool is_marker) const;
    struct Outcome {
        pb::ObjectVersion arrived;      // With its sequence, time and ancestry.
        std::optional<Found> winner;    // The version that is current from now on. Nothing: `arrived`.
        std::vector<Found> new_losers;  // Other versions whose `has_lost` is now set.
    };
    Outcome take_arrival(pb::ObjectVersion version, pb::ObjectChanged* result);  // After check_arrival().
    std::optional<Found> find_arrival(bool is_marker) const;                     // The version that it names.
    // Merges arriving tags into `version`, and notes a conflict. Returns false if that changes nothing.
    bool take_tags(const pb::ChangeObject::Amend::Tags& tags, pb::ObjectVersion* version,
                   pb::ObjectChanged* result) const;

 private:
    uint64_t free_place() const;  // For the arrival. 0: there is none.
    std::vector<Found> stored_heads(uint64_t except);

    const pb::PairStep& step_;
    const pb::PairStep::Arrival& arrival_;
    const KeyRows& key_;
    const uint64_t time_us_;
    KeyHistory history_;
};

}  // namespace sandstore
