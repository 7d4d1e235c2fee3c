// What the namespace accepts at most. Replicas must agree on these to the byte: they are part of the state machine's
// behaviour, not settings. Those of the tables that all kinds of state machines share stand with them (actors/state/).
#pragma once

#include <cstddef>
#include <cstdint>

#include "runtime/features.h"

namespace sandstore {

inline constexpr uint64_t kRootInode = 1;

inline constexpr size_t kNameBytesMax = 255;
inline constexpr size_t kPathBytesMax = 4096;
inline constexpr size_t kFillerBytesMax = size_t{1} << 20;
inline constexpr uint32_t kModeMask = 07777;
inline constexpr uint32_t kFileModeDefault = 0644;
inline constexpr uint32_t kSetUserBit = 04000;
inline constexpr uint32_t kSetGroupBit = 02000;
// Feature level of what makes this a POSIX file system in full (actors/raft/feature_level.h).
inline constexpr uint32_t kPosixLevel = feature::kPosix;
inline constexpr uint32_t kQuotaLevel = feature::kQuota;
inline constexpr uint32_t kRecoveryLevel = feature::kRecovery;  // Groups of tables go on without a majority.
inline constexpr uint32_t kTreesLevel = feature::kTrees;  // Directories as a whole: copied, kept as snapshots, removed.
inline constexpr uint32_t kIdentitiesLevel = feature::kIdentities;
inline constexpr uint32_t kFencingLevel = feature::kFencing;  // Clients that have lost their locks are refused.
inline constexpr uint32_t kReservedNamesLevel =
    feature::kReservedNames;               // The trash, snapshots and object data are protected.
inline constexpr int kCallerListMax = 64;  // Of its groups, and of its exports.

inline constexpr uint64_t kFileBytesMax = uint64_t{1} << 53;
inline constexpr uint64_t kInodesMax = 100'000'000;  // Below level 14. From there on, the leader's admission decides.
constexpr uint64_t inodes_max(uint32_t level) {
    return level < feature::kUnlimitedInodes ? kInodesMax : UINT64_MAX;
}
inline constexpr size_t kFileExtentsMax = size_t{1} << 20;

// Of one CommitExtents: 8 GiB in chunks of 8 MiB, applied within some milliseconds.
inline constexpr int kExtentsPerCommandMax = 1024;
inline constexpr int kReplicasMax = 16;
// That somebody may want of a file, or of all below a directory.
inline constexpr uint32_t kOwnCopiesMax = 5;
// Parts of a stripe.
inline constexpr uint32_t kCodedDataMin = 2;
inline constexpr uint32_t kCodedDataMax = 8;
inline constexpr uint32_t kCodedParityMax = 4;
inline constexpr uint64_t kCodedPartBytesMin = uint64_t{64} << 10;  // Shorter content stays replicated.
// Extents that are coded together.
inline constexpr int kCodedExtentsMax = 64;
// Content that comes in the log instead of in a chunk: of one extent, and of all files together. It takes memory on
// every node, and stands in every snapshot.
inline constexpr size_t kInlineExtentBytesMax = size_t{64} << 10;
inline constexpr uint64_t kInlineBytesMax = uint64_t{256} << 20;
// Of one MoveChunks.
inline constexpr int kMovesPerCommandMax = 1000;
// A serialized pb::Command; below what a log record may hold (kProposalBytesMax).
inline constexpr size_t kCommandBytesMax = size_t{2} << 20;

inline constexpr uint32_t kDirectoryEntriesDefault = 1000;
inline constexpr uint32_t kDirectoryEntriesMax = 10'000;
// A stripe of a file in so many extents is crowded: who writes to it is asked to put small ones together
// (ReplaceExtents), not with every write but now and then, since others may be about it.
inline constexpr uint64_t kStripeBytes = uint64_t{8} << 20;
inline constexpr size_t kCrowdedExtents = 512;
inline constexpr uint64_t kBytesPerExtentInLog = 4096;  // Content that stands in the log counts for as many.
inline constexpr size_t kCrowdedReminder = 64;          // Once in so many extents beyond.
// In logs before feature level 5.
inline constexpr size_t kCrowdedExtentsBefore = 128;
inline constexpr size_t kCrowdedReminderBefore = 16;
inline constexpr size_t kReplacedExtentsMax = 4096;

// Of one answer, whatever was asked for: then QueryResult.more is set. They keep the turn short.
inline constexpr size_t kDirectoryEntriesPerAnswerMax = 2500;
inline constexpr size_t kEntriesScannedForPathMax = 100'000;
inline constexpr size_t kExtentsPerAnswerMax = 4096;
inline constexpr size_t kInlineBytesPerAnswerMax = size_t{2} << 20;
inline constexpr uint32_t kAuditChunksDefault = 1000;
inline constexpr uint32_t kAuditChunksMax = 10'000;
// Chunks that one audit query looks at, of the node asked about or not: keeps the turn short.
inline constexpr uint32_t kAuditScanMax = 20'000;
inline constexpr int kAuditCandidatesMax = 1000;
// Likewise names and extents that one query for what is to be coded looks at, and what it finds.
inline constexpr uint32_t kCodingScanMax = 1000;
inline constexpr uint32_t kRangesToCodeMax = 64;
inline constexpr uint32_t kAllocationsPerRequestMax = 64;

// Holds on chunks that are there at once, and how long one lasts when it is not prolonged.
inline constexpr size_t kHoldsMax = 64;
inline constexpr uint64_t kHoldLifetimeMaxUs = uint64_t{24} * 3600 * 1'000'000;

// Long reads and uploads at once, and how long a lease lasts when it is not prolonged.
inline constexpr size_t kLeasesMax = 1024;
inline constexpr uint64_t kLeaseUs = 60'000'000;

// What POSIX names bring along: links on the way of one path, names of one inode, and the length of a link's target.
inline constexpr int kLinksFollowedMax = 40;
inline constexpr uint32_t kFileLinksMax = 65'000;
inline constexpr size_t kLinkTargetBytesMax = 4095;
inline constexpr uint32_t kRestNanosecondsMax = 999;  // Of a time, beyond its microseconds.
// Extended attributes: their names have at most kNameBytesMax. Of one inode, and of all together by the feature level:
// below 13 they take memory on every node.
inline constexpr size_t kAttributeValueBytesMax = size_t{64} << 10;
inline constexpr size_t kAttributesPerInodeMax = 256;
constexpr uint64_t attribute_bytes_max(uint32_t level) {
    return level < feature::kUnlimitedAttributes ? uint64_t{256} << 20 : UINT64_MAX;
}

// Clients that have files open, and how long one counts that is not heard of; files of one KeepFiles, and of all
// clients.
inline constexpr size_t kOpenFilesClientsMax = 1024;
inline constexpr uint64_t kOpenFilesClientUs = 60'000'000;
inline constexpr int kFilesKeptPerCommandMax = 10'000;
inline constexpr size_t kLocksMax = 100'000;
inline constexpr size_t kWaitingLocksMax = 1024;
// The lease of a delegation. A dead mount blocks its directories this long, which is less than the clients' timeouts.
inline constexpr uint64_t kDelegationUs = 8'000'000;
inline constexpr uint32_t kDelegationLevel = feature::kDelegation;
inline constexpr uint64_t kDelegatedDepthMax = 32;
inline constexpr size_t kDeferredFilesMax = 1024;  // That one mount has created and not committed.
// Removed files that one answer tells a client of.
inline constexpr size_t kRemovedPerAnswerMax = 10'000;

// What is removed may be kept for so long at most.
inline constexpr uint64_t kTrashKeptMaxUs = uint64_t{10} * 366 * 24 * 3600 * 1'000'000;

// Names of a tree that is copied at once. Meanwhile no other change is applied.
inline constexpr uint64_t kCopiedNamesMax = 1'000'000;

// Of one AbandonChunks.
inline constexpr int kAbandonedPerCommandMax = 256;
// Work that one command does on behalf of earlier ones: each of them at most a few milliseconds.
inline constexpr size_t kLeasesEndedPerCommand = 16;
inline constexpr size_t kFilesForgottenPerCommand = 64;
inline constexpr size_t kLocksEndedPerCommand = 256;
inline constexpr size_t kExtentsReclaimedPerCommand = 2048;
inline constexpr size_t kCollectedForgottenPerCommand = 512;
// Of removed trees, by a command that does nothing else: a name costs one, and more in a directory far below.
inline constexpr size_t kNamesRemovedPerHousekeeping = 2048;
inline constexpr size_t kChunksCountedPerHousekeeping = 4096;  // While the census is being built.

}  // namespace sandstore
