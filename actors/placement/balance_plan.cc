#include "actors/placement/balance_plan.h"

#include <algorithm>
#include <cstdlib>

namespace sandstore {

uint64_t chunk_space_bytes(const pb::ChunkStats& stats) {
    const uint64_t free = stats.disk_free_bytes() - std::min(stats.disk_free_bytes(), stats.disk_reserve_bytes());
    return stats.chunk_bytes() + stats.garbage_bytes() + free;
}

BalancePlan::BalancePlan(const std::map<std::string, Node>& nodes) {
    double bytes = 0;
    double space = 0;
    for (const auto& [name, node] : nodes) {
        bytes += static_cast<double>(node.chunk_bytes);
        space += static_cast<double>(node.space_bytes);
    }
    for (const auto& [name, node] : nodes) {
        Line& line = nodes_[name];
        line.zone = node.zone;
        line.takes_more = node.takes_more;
        if (space > 0) line.share_bytes = static_cast<int64_t>(bytes / space * static_cast<double>(node.space_bytes));
        line.surplus_bytes = static_cast<int64_t>(node.chunk_bytes) - line.share_bytes;
        if (std::abs(line.surplus_bytes) > line.share_bytes * kTolerancePercent / 100) balanced_ = false;
    }
}

bool BalancePlan::is_balanced() const {
    return balanced_;
}

uint64_t BalancePlan::left_bytes() const {
    int64_t left = 0;
    for (const auto& [name, line] : nodes_) left += std::max<int64_t>(line.surplus_bytes, 0);
    return balanced_ ? 0 : static_cast<uint64_t>(left);
}

size_t BalancePlan::zone_uses(const std::vector<std::string>& places, const std::string& without,
                              const std::string& zone) const {
    if (zone.empty()) return 0;
    return static_cast<size_t>(std::ranges::count_if(places, [&](const std::string& place) {
        const auto node = nodes_.find(place);
        return place != without && node != nodes_.end() && node->second.zone == zone;
    }));
}

std::optional<BalancePlan::Move> BalancePlan::move(const std::vector<std::string>& places, uint64_t bytes,
                                                   const std::vector<std::string>& avoided, const Allows& allows) {
    if (balanced_ || bytes == 0) return std::nullopt;
    const auto fuller = [](const auto* a, const auto* b) { return a->second.surplus_bytes > b->second.surplus_bytes; };
    std::vector<std::pair<const std::string, Line>*> givers;
    std::vector<std::pair<const std::string, Line>*> takers;
    for (auto& node : nodes_) {
        const bool has = std::ranges::count(places, node.first) > 0;
        if (has && node.second.surplus_bytes > 0) givers.push_back(&node);
        const bool may_take = !has && node.second.takes_more && std::ranges::count(avoided, node.first) == 0;
        if (may_take && node.second.surplus_bytes < 0) takers.push_back(&node);
    }
    std::ranges::stable_sort(givers, fuller);
    std::ranges::stable_sort(takers, [&](const auto* a, const auto* b) { return fuller(b, a); });
    const auto length = static_cast<int64_t>(bytes);
    for (auto* from : givers) {
        const size_t uses = zone_uses(places, from->first, from->second.zone);
        for (auto* to : takers) {
            // Whoever was fuller stays so: no chunk goes back and forth.
            if (from->second.surplus_bytes - to->second.surplus_bytes < 2 * length) break;
            if (zone_uses(places, from->first, to->second.zone) > uses) continue;
            if (allows && !allows(from->first, to->first)) continue;
            from->second.surplus_bytes -= length;
            to->second.surplus_bytes += length;
            return Move{from->first, to->first};
        }
    }
    return std::nullopt;
}

}  // namespace sandstore
