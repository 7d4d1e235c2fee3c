#include "actors/cluster/peer_hints.h"

#include <algorithm>

#include "runtime/members.h"

namespace sandstore {

std::optional<pb::ClusterView> view_with_corrected_hints(const pb::StartNode& node,
                                                         const pb::RaftConfiguration& configuration) {
    const auto is_hint = [](const pb::Member& peer) { return peer.role() == kHintRole || peer.role() == kSiblingRole; };
    if (std::ranges::none_of(node.static_members(), is_hint)) return std::nullopt;
    const std::set<std::string> members = members_of(configuration);
    if (!members.contains(node.node_id())) return std::nullopt;
    pb::ClusterView view;
    for (pb::Member peer : node.static_members()) {
        if (is_hint(peer) && !members.contains(peer.id())) continue;
        if (peer.role() == kHintRole) {
            const auto recorded = std::ranges::find(configuration.addresses(), peer.id(), &pb::RaftMember::id);
            if (recorded != configuration.addresses().end()) peer.set_address(recorded->address());
        }
        *view.add_members() = std::move(peer);
    }
    if (view.members().empty()) {  // Its receivers would take that for a failed discovery, and keep the old list.
        pb::Member& self = *view.add_members();
        self.set_id(node.node_id());
        self.set_address(node.address());
    }
    std::ranges::sort(*view.mutable_members(), {}, &pb::Member::id);
    return view;
}

}  // namespace sandstore
