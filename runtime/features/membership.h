// The feature levels of membership and repair. runtime/features.h explains the levels and this folder.
#pragma once

#include "runtime/features.h"

namespace sandstore::feature {

inline constexpr Level kLeaderNotes = 15;  // The root group records outages and the positions of long walks.
inline constexpr Level kStandby = 15;      // The second member can wait for a third before it votes and stores data.
inline constexpr Level kRemovals = 15;     // The root group remembers the data directories of removed members.
inline constexpr Level kKeyRotation = 15;  // The cluster key's file may hold several keys.

inline constexpr Level kStandbyCopies = 16;      // A standby stores a copy of every kind of data.
inline constexpr Level kMemberDirectories = 16;  // The root group records each change of a member's data directory.
inline constexpr Level kVoterReplacement = 16;   // The leader moves votes, and a former voter can become a host.
inline constexpr Level kCensus = 16;             // The root group's checkpoints hold a census of the chunks.
inline constexpr Level kRotationRecord = 16;     // The root group records the stage of a key rotation.
inline constexpr Level kHostLabels = 16;         // A node's profile names its host.
inline constexpr Level kMetadataDrives = 16;     // A node's profile can reserve its drive for metadata.
inline constexpr Level kBriefFacts = 16;         // The leader's heartbeat to data nodes omits an unchanged member list.
inline constexpr Level kDroppedTables = 16;      // A dropped table's name is reserved until its replicas have stopped.
inline constexpr Level kPendingRemovals = 16;    // The root group records which draining members are to be removed.
inline constexpr Level kCommandRecords = 16;     // The root group records commands that have begun and not finished.

}  // namespace sandstore::feature
