// The draining members that the root group's leader is to remove (pb::RaftConfiguration::pending_removals). The record
// lets a removal finish without the command that began it (services/status/removal_finisher.h). No I/O.
#pragma once

#include <string>
#include <string_view>

#include "messages/raft.pb.h"

namespace sandstore {

// Null: the member's removal is not recorded.
const pb::PendingRemoval* pending_removal_of(const pb::RaftConfiguration& members, std::string_view node);

// For Raft. Gives `planned` the records of `before` and of the request. A record ends with its member's drain, so
// cancelling the drain cancels the removal. Returns why the request is refused, or "".
std::string plan_pending_removals(const pb::RaftConfiguration& before, const pb::ChangeMembership& request,
                                  pb::RaftConfiguration* planned);

}  // namespace sandstore
