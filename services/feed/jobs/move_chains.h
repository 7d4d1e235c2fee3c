// Notices data that moves from key to key again and again, by renames or by copies and deletes.
//
// Data that has moved on before its key is read is found only through a later record, so a wait for earlier changes
// takes another round for each move. On a source that never rests, the wait ends after a few rounds unless some data
// has kept moving during them.
#pragma once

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
        uint64_t at_last_ = 0;      // MoveChains::restless_ at the start of the last round,
        uint64_t at_previous_ = 0;  // and of the one before it.
    };

    void note(std::span<const pb::JournalRecord> records);

 private:
    struct Moved {
        uint64_t size = 0;
        uint64_t renames = 0;    // That have brought the data here.
        size_t copied_etag = 0;  // A hash. 0: no copy has written the key.
    };

    void note_change(std::span<const pb::JournalRecord> records);

    std::unordered_map<size_t, Moved> moved_;       // By the hash of each key that a rename or a copy has written.
    std::unordered_map<size_t, uint64_t> deleted_;  // The deleted copies, by Moved::copied_etag.
    uint64_t restless_ = 0;  // Counts the moves that extend a long chain, or whose chain is unknown.
};

}  // namespace sandstore::feed
