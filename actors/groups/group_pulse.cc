#include "actors/groups/group_pulse.h"

#include <algorithm>
#include <utility>

#include "actors/keyspace/keyspace_table.h"

namespace sandstore {

void GroupPulse::set_neighbours(const std::set<std::string>& nodes, uint64_t now_us) {
    std::erase_if(neighbours_, [&](const auto& entry) { return !nodes.contains(entry.first); });
    for (const std::string& node : nodes) neighbours_.try_emplace(node, Neighbour{now_us, 0, false});
}

bool GroupPulse::hear(const std::string& node, uint32_t led, uint64_t now_us) {
    const auto neighbour = neighbours_.find(node);
    if (neighbour == neighbours_.end()) return false;
    const bool was_silent = neighbour->second.is_silent;
    neighbour->second = {now_us, led, false};
    return was_silent;
}

std::vector<std::string> GroupPulse::newly_silent(uint64_t now_us, uint64_t patience_us) {
    std::vector<std::string> silent;
    for (auto& [node, neighbour] : neighbours_) {
        if (neighbour.is_silent || now_us - neighbour.heard_at_us < patience_us) continue;
        neighbour.is_silent = true;
        silent.push_back(node);
    }
    return silent;
}

std::vector<GroupPulse::HandOver> GroupPulse::too_many(const std::string& self, const std::set<uint32_t>& led,
                                                       const std::map<uint32_t, pb::Group>& groups, size_t at_most,
                                                       const PeerTable& peers) const {
    std::map<std::string, uint32_t> counts;
    for (const auto& [node, neighbour] : neighbours_) {
        if (!neighbour.is_silent) counts[node] = neighbour.led;
    }
    std::vector<HandOver> moves;
    size_t own = led.size();
    const bool is_own_drive_fast = peers.is_metadata_drive(self);
    const auto should_take_over = [&](const auto& count) {
        const bool is_fast = peers.is_metadata_drive(count.first);
        if (is_fast == is_own_drive_fast) return count.second + 2 <= own;
        return is_fast && count.second < kWantsNoLeadership;
    };
    const auto rank = [&](const std::string& node) {
        return std::pair(!peers.is_metadata_drive(node), counts.at(node));
    };
    if (std::ranges::none_of(counts, should_take_over)) return moves;
    for (const uint32_t id : led) {
        const auto group = groups.find(id);
        // Moving the keyspace would undo `etcdctl move-leader`.
        if (group == groups.end() || group->second.name() == keyspace::kTable) continue;
        if (moves.size() == at_most) break;
        const std::string* best = nullptr;
        for (const pb::GroupReplica& replica : group->second.replicas()) {
            const bool can_lead =
                replica.phase() == pb::GroupReplica::STAYS && replica.node() != self && !replica.witness();
            const auto count = counts.find(replica.node());
            if (!can_lead || count == counts.end() || !should_take_over(*count)) continue;
            if (best == nullptr || rank(replica.node()) < rank(*best)) best = &replica.node();
        }
        if (best == nullptr) continue;
        moves.push_back({id, *best});
        ++counts.at(*best);
        --own;
    }
    return moves;
}

}  // namespace sandstore
