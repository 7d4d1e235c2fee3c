// The records of a FileState in a snapshot (docs/reference/formats.md; how they are written:
// actors/state/state_format.h).
#pragma once

#include <cstdint>

namespace sandstore {

// Version 4 has holds, chunks that are kept though nothing uses them, chunks that were collected and leases; version
// 5 what feature level 3 brought, version 6 what level 4 did, version 7 snapshots and removed trees, version 8
// groups, version 9 groups that are merged, version 10 identities, version 11 grants. A state is written as the first
// version that has all that it holds, byte for byte.
inline constexpr uint64_t kStateFormatVersion = 1;
inline constexpr uint64_t kStateFormatVersionOfLevel0 = 2;  // Version 1 with holds and the chunks that they keep.
inline constexpr uint64_t kStateFormatVersionWithHolds = 4;
inline constexpr uint64_t kStateFormatVersionOfLevel3 = 5;
inline constexpr uint64_t kStateFormatVersionOfLevel4 = 6;
inline constexpr uint64_t kStateFormatVersionOfLevel5 = 7;
inline constexpr uint64_t kStateFormatVersionOfLevel6 = 8;
inline constexpr uint64_t kStateFormatVersionWithMerges = 9;
inline constexpr uint64_t kStateFormatVersionWithIdentities = 10;
inline constexpr uint64_t kStateFormatVersionWithGrants = 11;
inline constexpr uint64_t kStateFormatVersionWithJournal = 12;
inline constexpr uint64_t kStateFormatVersionWithNotes = 13;  // The header ends with the leader's notes.

// In the order in which they come. Lists are sorted by their ids.
enum class StateRecord : uint8_t {
    kHeader = 1,
    kReplicaList = 2,
    kChunk = 3,
    kInode = 4,   // Of a file: its extents follow.
    kExtent = 5,  // Of the inode or the detached content before it.
    kEntry = 6,
    kDetached = 7,  // Its extents follow.
    kSession = 8,   // Its results follow.
    kResult = 9,
    kTrailer = 10,      // Last, though there are higher numbers.
    kHold = 11,         // These come between results and trailer.
    kUnusedChunk = 12,  // Kept though nothing uses it.
    kLease = 13,
    kKept = 14,  // Its extents follow.
    kCollectedChunk = 20,
    // From here on of version 5.
    kInlineBytes = 21,  // Content of files that stands in the state itself; before the inodes.
    kJob = 22,
    kInodeCopies = 23,  // Inodes with a number of copies of their own,
    kChunkCopies = 24,  // and chunks.
    kStripe = 25,       // Before the inodes, whose extents use it as a whole.
    // From here on of version 6, whose header and inodes have more fields, too.
    kAttribute = 26,
    kOpenFilesClient = 27,
    kRemovedFile = 28,
    kFileUse = 29,  // By a client, of a removed file.
    kLock = 30,
    kWaitingLock = 31,
    kGroup = 32,         // Of version 8, whose header has two more fields; of version 9 with two more of its own.
    kIdentity = 33,      // Of version 10, whose header has one more field.
    kGrant = 34,         // Of version 11.
    kJournalEntry = 35,  // Of version 12.
};

// What else there is to say of a group.
inline constexpr uint64_t kGroupBegins = 1;
inline constexpr uint64_t kGroupRecovered = 2;  // The entry follows.
// Each replica ends with its witness flag, and the record with the placement. From feature level 11 on.
inline constexpr uint64_t kGroupShard = 4;

// Where a kind stands among the others.
constexpr int order_of(StateRecord kind) {
    switch (kind) {
        case StateRecord::kStripe:
            return 33;  // Behind the chunks, before the inodes,
        case StateRecord::kInlineBytes:
            return 35;  // and so do these.
        case StateRecord::kHold:
            return 100;
        case StateRecord::kUnusedChunk:
            return 110;
        case StateRecord::kLease:
            return 120;
        case StateRecord::kKept:
            return 130;
        case StateRecord::kCollectedChunk:
            return 140;
        case StateRecord::kJob:
            return 150;
        case StateRecord::kInodeCopies:
            return 160;
        case StateRecord::kChunkCopies:
            return 170;
        case StateRecord::kAttribute:
        case StateRecord::kOpenFilesClient:
        case StateRecord::kRemovedFile:
        case StateRecord::kFileUse:
        case StateRecord::kLock:
        case StateRecord::kWaitingLock:
        case StateRecord::kGroup:
        case StateRecord::kIdentity:
        case StateRecord::kGrant:
        case StateRecord::kJournalEntry:
            return 180 + static_cast<int>(kind) - static_cast<int>(StateRecord::kAttribute);
        case StateRecord::kTrailer:
            return 200;
        default:
            return static_cast<int>(kind) * 10;
    }
}

}  // namespace sandstore
