// The root group's record of removed members, which keeps a retired host from adding itself again.
//
// A removed node is known by the storage ID of its data directory. That ID can be unknown or outdated, so a node that
// asks under a removed name must also have a new directory. A name alone is never refused: hosts get replaced.
#pragma once

#include <cstdint>
#include <string>

#include "messages/raft.pb.h"

namespace sandstore {

inline constexpr int kRemovalsMax = 256;  // Older ones are forgotten.

bool is_removed_directory(const pb::RaftConfiguration& members, uint64_t storage);

// Returns why the node of `request`, which is not a member, may not add itself, or an empty string.
std::string why_removal_lasts(const pb::RaftConfiguration& members, const pb::ChangeMembership::Change& request);

// After plan_change(): fills in `removed` and `directories`. Returns why the request is refused, or an empty string.
std::string plan_removals(const pb::RaftConfiguration& now, const pb::ChangeMembership& request,
                          pb::RaftConfiguration* planned);

}  // namespace sandstore
