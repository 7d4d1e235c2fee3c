// Static peers that only serve to find the cluster, as those that `sandstore join` writes. Nobody maintains that list,
// so the Raft log overrides it: otherwise a removed node would stay listed, and its ID could never get another address.
#pragma once

#include <optional>
#include <string_view>

#include "messages/cluster.pb.h"

namespace sandstore {

inline constexpr std::string_view kHintRole = "hint";  // The Member.role of such a peer.
// That of a node under the same supervisor. It is listed only while it is a member, but the log cannot move it.
inline constexpr std::string_view kSiblingRole = "sibling";

// Returns the node's static members, sorted by ID, with the hints corrected by `configuration`. Returns nothing if
// there are no hints, or if the configuration does not include the node and may therefore be older than they are.
std::optional<pb::ClusterView> view_with_corrected_hints(const pb::StartNode& node,
                                                         const pb::RaftConfiguration& configuration);

}  // namespace sandstore
