#include "runtime/pending_removals.h"

#include <algorithm>
#include <map>

#include "runtime/features/membership.h"
#include "runtime/members.h"
#include "runtime/text.h"

namespace sandstore {

const pb::PendingRemoval* pending_removal_of(const pb::RaftConfiguration& members, std::string_view node) {
    const auto found = std::ranges::find(members.pending_removals(), node, &pb::PendingRemoval::node_id);
    return found == members.pending_removals().end() ? nullptr : &*found;
}

std::string plan_pending_removals(const pb::RaftConfiguration& before, const pb::ChangeMembership& request,
                                  pb::RaftConfiguration* planned) {
    if (!request.remove_when_drained().empty() && before.feature_level() < feature::kPendingRemovals) {
        return str_cat("recording a removal requires feature level ", feature::kPendingRemovals,
                       " (`sandstore cluster raise-features`)");
    }
    const auto is_draining = [planned](const std::string& node) {
        return std::ranges::count(planned->leaving(), node) > 0;
    };
    std::map<std::string, pb::PendingRemoval> removals;
    for (const pb::PendingRemoval& removal : before.pending_removals()) {
        if (is_draining(removal.node_id())) removals[removal.node_id()] = removal;
    }
    for (const std::string& node : request.cancel_removals()) removals.erase(node);
    for (const pb::PendingRemoval& removal : request.remove_when_drained()) {
        const std::string& successor = removal.successor();
        if (!is_draining(removal.node_id())) return str_cat(removal.node_id(), " is not draining");
        if (!successor.empty() && (successor == removal.node_id() || !members_of(*planned).contains(successor)))
            return str_cat("the successor of ", removal.node_id(), " must be another member");
        removals[removal.node_id()] = removal;
    }
    for (const auto& [node, removal] : removals) *planned->add_pending_removals() = removal;
    return "";
}

}  // namespace sandstore
