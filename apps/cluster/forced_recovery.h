// What `cluster recover` decides, and what it changes in the data directory of a stopped node.
//
// Nothing is deleted: markers, the log and snapshots are renamed. The identity is written last and atomically, so after
// a crash or an error at any point the same call finishes the work (tests/sim/recovery).
#pragma once

#include <cstdint>
#include <string>

#include "apps/node/offline_directory.h"
#include "messages/cluster.pb.h"

namespace sandstore {

// --- Decisions, without I/O

// Returns why a cluster cannot continue from this node's log, or "".
std::string why_not_recoverable(const pb::Identity& identity, const OfflineLog& log);

// How a node is related to a cluster incarnation.
enum class Kinship {
    kFounder,   // The incarnation continues from this node's log, which must therefore stay.
    kMember,    // The node has joined it already, and its log is that incarnation's.
    kStranger,  // The node's log is of another incarnation.
};
Kinship kinship_with(const pb::Identity& identity, const std::string& founding);

// --- Changes. Both return "" or what failed, and `random` must differ between calls.

// Makes the node the only voter at its next start. `log` is the directory's, and why_not_recoverable() has accepted it.
// The new incarnation is directory.identity().recover_founding() afterwards.
[[nodiscard]] std::string prepare_to_lead(OfflineDirectory& directory, const OfflineLog& log, uint64_t random);

// Makes a stranger a new node of the incarnation `founding`, with its chunks and table replicas. `set_aside` receives
// the names that this call has given to its log and snapshots, separated by commas.
[[nodiscard]] std::string prepare_to_follow(OfflineDirectory& directory, const std::string& founding, uint64_t random,
                                            std::string* set_aside);

}  // namespace sandstore
