// What the entries of a log may be. The level stands in the configuration (RaftConfiguration.feature_level), in the
// log itself, and is raised by an operator when all members know the next one (`sandstore cluster raise-features`):
// from then on entries may come that a program which knows less would not understand, or would carry out differently.
// Such a program stops at the configuration that says so, before any of those entries.
//
//   level   what it permits
//       0   The log of a release without feature levels: its configuration names neither a level nor an incarnation.
//           Operations up to release_hold, applied exactly as that release does (actors/state/level_0.h). The leader
//           moves the log to level 1 as soon as every member runs a later release.
//       1   no-ops, configurations and commands with the operations of Mutation up to publish_file, and housekeeping.
//           Logs whose configuration names an incarnation but no level are of this one.
//       2   AbandonChunks.
//       3   Content of files in the log itself (Extent.data), their own number of copies, jobs, stripes.
//       4   What POSIX knows beyond files in directories: links, other nodes, extended attributes, holes, locks, files
//           that are open though removed. Commands name the level; files get the group of a directory that says so.
//       5   Quotas of directories: what goes beyond one is refused. Directories removed, copied and kept as a whole;
//           attributes together with bytes; groups.
//       6   Members without the log. Groups that go on with one replica when they lost their majority, or are merged.
//       7   Identities, and mutations that name their caller, whose rights decide.
//       8   Buckets: tables whose rows are objects.
//       9   Lifecycle deletes an object only while it has the tags that made it due.
//      10   A delete with If-Match is refused when there is no such object. Commands carry the leader's memory
//           limits. Ranges from a lost root log are adopted. RemoveTree keeps empty directories in the trash. Hosts get
//           changes to groups instead of whole lists. Tickets and new secrets use the normalized cluster key.
//      11   Mutations that are fenced, and renewals of KeepFiles. PublishFile keeps the target's inode. ChangeKeyspace,
//           and the reserved table that it changes. Objects: quota checks, named versions, SHA-512 and MD5 checksums.
//           The trash and reserved names are protected. Node profiles. Search tables, ChangeShardRows and PlaceShards.
//           Search tables, with placements and witnesses. Node profiles (roles) in the configuration.
//      12   Guarded mutations cannot change /.objects or the tables of S3 and etcd (actors/root/storage_guard.h).
//           Commands carry the default replication factor, and shared chunks keep the strongest protection that any
//           owner asks for (actors/fs/protection.h). Fragments of stripes can have several replicas.
//           The configuration records the expected number of nodes, and candidates for a vote.
//           New search indices record their analysis version.
//      13   Replicas may keep their state in a database, and send it to each other as a page stream.
//           Mounts get delegations of directories, and gateways register blobs after the object is committed.
//           Extended attributes have no total limit.
//           Directory buckets: ChangeFileObject, and its extended attributes. Every write raises a file's change time.
//           The etcd keyspace has format 2: indexed history, a quota, large requests, and batched keepalives.
//           An upload can start with the content of another file (LeaseFile.copy_of).
//
// A new cluster starts at the highest level that all its founders support (StartRaft.founded_level).
// Table groups follow the root group's level (actors/groups/group_host_levels.cc).
//
// A new kind of record, a new operation, or a field that changes what an operation does: a line here, the constant one
// higher, and no such entry proposed before the log's configuration is of that level.
#pragma once

#include <cstdint>

namespace sandstore {

inline constexpr uint32_t kHostsLevel = 6;
inline constexpr uint32_t kPagedStateLevel = 13;

// The highest that this program knows. A constant of its own file, so that a test can link a program of another one.
extern const uint32_t kFeatureLevel;

// What a number in a message means: programs and logs from before there were levels say nothing.
constexpr uint32_t feature_level_of(uint32_t said) {
    return said == 0 ? 1 : said;
}

// Returns true if a pb::RaftConfiguration of the root group is at level 0.
bool is_level_0(const auto& configuration) {
    return configuration.feature_level() == 0 && configuration.founding().empty() && !configuration.voters().empty();
}

}  // namespace sandstore
