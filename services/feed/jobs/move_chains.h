// Notices data that moves from key to key again and again, by renames.
//
// Data that has moved on before its key is read is found only through a later record, so a wait for earlier changes
// takes another round for each move. On a source that never rests, the wait ends after a few rounds unless some data
// has kept moving during them. A rule's records have only a kind, a key and a time, so a copy looks like any write.
#pragma once

#include <optional>
#include <span>
#include <unordered_map>

#include "messages/journal.pb.h"

namespace sandstore::feed {

bool is_removal(const pb::JournalRecord& record);

class MoveChains {
 public:
    // The rounds of one wait. The MoveChains must outlive it.
    class Rounds {
     public:
        explicit Rounds(const MoveChains& chains) : chains_(chains) {}
        bool begin_next();  // Returns false if no data can have escaped all rounds so far.
        bool is_overdue() const { return count_ > kRoundsMin; }

     private:
        static constexpr uint64_t kRoundsMin = 8;

        const MoveChains& chains_;
        uint64_t count_ = 0;
        uint64_t at_last_ = 0;      // MoveChains::restless_ at the start of the last round.
        uint64_t at_previous_ = 0;  // The same for the round before the last.
    };

    void note(std::span<const pb::JournalRecord> records);

 private:
    struct Removal {
        uint64_t time_us = 0;
        uint64_t renames = 0;  // That had brought the file to the removed key.
    };

    std::unordered_map<size_t, uint64_t> renames_;  // By the hash of each key that a rename has written.
    std::optional<Removal> removal_;                // The last record, which may be the first half of a rename.
    uint64_t restless_ = 0;  // Counts the moves that extend a long chain, or whose chain is unknown.
};

}  // namespace sandstore::feed
