// The table of released feature levels: the level from which a Raft log may contain each feature. These rows never
// change, because old logs replay through them. actors/raft/feature_level.h explains how a cluster's level rises.
//
// A new record, operation, or field that changes what an operation does needs a row, and must not be proposed below
// that level. Each release adds one level, which all its features share.
//
// Most of the program includes this file, so add a new row to runtime/features/AREA.h instead, creating that header if
// necessary, and keep runtime/features/latest.h at the highest level. Only .cc files may include those headers, so a
// new row recompiles only its area. No other file gives a level as a number.
#pragma once

#include <cstdint>

namespace sandstore::feature {

using Level = uint32_t;

// --- Release 0.1 has no levels. Its log is at level 0 (actors/state/level_0.h).

// --- Release 0.2
inline constexpr Level kBase = 1;           // Configurations, housekeeping, and mutations up to publish_file.
inline constexpr Level kAbandonChunks = 2;  // Failed writes release their chunks at once.
inline constexpr Level kContent = 3;        // Inline content, per-file replication factors, jobs and stripes.
inline constexpr Level kPosix = 4;          // Links, extended attributes, holes and locks. Commands name the level.
inline constexpr Level kQuota = 5;          // Directory quotas.
inline constexpr Level kTrees = 5;          // Removal, clones and snapshots of whole directories; table groups.
inline constexpr Level kHosts = 6;          // Members without the root log.
inline constexpr Level kRecovery = 6;       // A group that lost its majority continues with one replica.
inline constexpr Level kMerge = 6;          // Ranges merge.
inline constexpr Level kIdentities = 7;     // Users and keys; mutations name their caller.
inline constexpr Level kObjects = 8;        // Buckets.
inline constexpr Level kLifecycleTags = 9;  // Lifecycle deletes an object only while its tags still match.

// --- Release 0.3
inline constexpr Level kDeleteIfMatch = 10;   // A delete with If-Match fails if the object is missing.
inline constexpr Level kAdmission = 10;       // Commands carry the leader's memory limits.
inline constexpr Level kAdoption = 10;        // Ranges from a lost root log are adopted.
inline constexpr Level kEmptyTreesKept = 10;  // RemoveTree keeps empty directories in the trash.
inline constexpr Level kGroupChanges = 10;    // Hosts receive changes to groups instead of whole lists.
inline constexpr Level kGroupsReport = 10;    // The program answers a GroupsCensus.
inline constexpr Level kNormalizedKeys = 10;  // Tickets and new secrets use the normalized cluster key.
inline constexpr Level kFencing = 11;         // Fenced mutations, and renewals of KeepFiles.
inline constexpr Level kPublishInPlace = 11;  // PublishFile keeps the target's inode.
inline constexpr Level kReservedNames = 11;   // The trash and reserved names are protected.
inline constexpr Level kKeyspace = 11;        // ChangeKeyspace, and its reserved table.
inline constexpr Level kBucketQuota = 11;     // Ranges enforce bucket quotas; versions are named in advance.
inline constexpr Level kS3Options = 11;       // SHA-512 and MD5 checksums, and blocking SSE-C.
inline constexpr Level kProfiles = 11;        // The configuration has the nodes' roles.
inline constexpr Level kSearch = 11;          // Search tables, with placements and witnesses.

// --- Release 0.4
inline constexpr Level kStorageGuard = 12;         // Clients cannot change /.objects or the tables of S3 and etcd.
inline constexpr Level kProtection = 12;           // Shared chunks keep the strongest protection of any owner.
inline constexpr Level kExpectedNodes = 12;        // The configuration has the expected number of nodes.
inline constexpr Level kCandidates = 12;           // The configuration has candidates for a vote.
inline constexpr Level kExactPatterns = 12;        // New search indices record their analysis version.
inline constexpr Level kPagedState = 13;           // Replicas keep their state in a database, and send page streams.
inline constexpr Level kDelegation = 13;           // Mounts get delegations of directories.
inline constexpr Level kBlobBlocks = 13;           // Gateways register blobs after the object is committed.
inline constexpr Level kUnlimitedAttributes = 13;  // Extended attributes have no total limit.
inline constexpr Level kDirectoryBuckets = 13;     // ChangeFileObject. Every write raises a file's change time.
inline constexpr Level kIndexedKeyspace = 13;      // Format 2 of the etcd keyspace.
inline constexpr Level kSharedUpload = 13;         // An upload can start with the content of another file.

// --- Release 0.5
inline constexpr Level kFencedCreates = 14;   // A delegation lasts until it is recalled, and fences late creates.
inline constexpr Level kBoundedResults = 14;  // An etcd transaction can name the size from which its keys are deferred.
inline constexpr Level kBucketCacheTime = 14;  // A bucket records how long gateways cache its settings.
inline constexpr Level kSortedCopies = 14;     // A large directory is copied in the order of its inodes.
inline constexpr Level kNarrowHolds = 14;      // A hold can free the chunks that its holder does not need.
inline constexpr Level kPageChecks = 14;       // Nodes answer CheckPages, and export a damaged state as pages.
inline constexpr Level kEtcdImport = 14;       // The etcd keyspace imports keys with their revisions.
inline constexpr Level kCloneRange = 14;       // Ranges of files share chunks.
inline constexpr Level kJournal = 14;          // Groups record changes for subscribers.
inline constexpr Level kMountRegistry = 14;    // Mounts describe themselves, and can be evicted.
inline constexpr Level kMovedFiles = 14;       // A file that was moved away returns if a mount writes to it.
inline constexpr Level kFileIdentity = 14;     // S3 updates a file's metadata in place, and prunes plain directories.
inline constexpr Level kUnlimitedInodes = 14;  // Only disk and memory bound the number of inodes.
inline constexpr Level kCodedWrites = 14;      // A commit can add stripes.
inline constexpr Level kLastBackup = 14;       // The root group records the time of the last good backup.
inline constexpr Level kFoldedAccents = 14;    // New search indices have analysis version 3, and vector codes.
inline constexpr Level kSemanticSearch = 14;   // An attached index can hold passages with their embeddings.
inline constexpr Level kFileConditions = 14;   // A mutation can depend on the state of its file.

}  // namespace sandstore::feature
