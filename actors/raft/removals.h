// The root group's record of its members' data directories, present and past. It keeps a retired host from adding
// itself again, and any former host from taking the place of its successor.
//
// A removed node is known by the storage ID of its data directory. That ID can be unknown or outdated, so a node that
// asks under a removed name must also have a new directory. A name alone is never refused: hosts get replaced.
//
// A directory that was replaced without a removal may return to the member's address, because a disk that was merely
// not mounted looks the same. It never moves the member to another address.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "messages/raft.pb.h"

namespace sandstore {

inline constexpr int kRemovalsMax = 256;         // Older ones are forgotten.
inline constexpr int kReplacedPerMemberMax = 4;  // Likewise.

bool is_removed_directory(const pb::RaftConfiguration& members, uint64_t storage);

// Returns why the node of `request`, which is not a member, may not add itself, or an empty string.
std::string why_removal_lasts(const pb::RaftConfiguration& members, const pb::ChangeMembership::Change& request);

// Whether the sender of `request` is an earlier holder of a member's name.
bool is_predecessor(const pb::RaftConfiguration& members, const pb::ChangeMembership::Change& request);

// The sentence for the operator of such a node. The member is at `successor_address`.
std::string predecessor_advice(const pb::ChangeMembership::Change& request, std::string_view successor_address);

// After plan_change(), and after new voters are bound to their storages: fills in `removed`, `replaced` and
// `directories`. Returns why the request is refused, or an empty string.
std::string plan_removals(const pb::RaftConfiguration& now, const pb::ChangeMembership& request,
                          pb::RaftConfiguration* planned);

// Fills in `removed` of the configuration with which a forced recovery continues. A name that a successor holds is
// left out of its predecessors' records: the successor is no member of `recovered` either, and must not seem removed.
void keep_removals(const pb::RaftConfiguration& before, pb::RaftConfiguration* recovered);

}  // namespace sandstore
