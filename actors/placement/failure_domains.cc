#include "actors/placement/failure_domains.h"

#include <algorithm>

#include "actors/fs/limits.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr size_t kDomainsCountedMax = kCodedDataMax + kCodedParityMax;

bool share_node(const Location& a, const Location& b) {
    return a.node == b.node;
}

bool share_zone(const Location& a, const Location& b) {
    return !a.zone.empty() && a.zone == b.zone;
}

bool share_rack(const Location& a, const Location& b) {
    return !a.rack.empty() && a.rack == b.rack && a.zone == b.zone;
}

size_t count_sharing(bool (*share)(const Location&, const Location&), const Location& location,
                     std::span<const Location> pieces) {
    size_t count = 0;
    for (const Location& piece : pieces) count += share(location, piece) ? 1 : 0;
    return count;
}

}  // namespace

Crowding SpreadRule::crowding(const Location& location, std::span<const Location> others) const {
    const size_t on_node = count_sharing(share_node, location, others);
    // Each piece beyond the limit costs the same. Evening out two overloaded domains would gain nothing, and could
    // overload one whose loss the data survives now.
    const size_t zone = by_zone && count_sharing(share_zone, location, others) >= per_domain_max ? 1 : 0;
    const size_t rack = by_rack && count_sharing(share_rack, location, others) >= per_domain_max ? 1 : 0;
    const size_t node = on_node >= per_domain_max ? 1 : 0;
    return {node, zones_suffice ? zone : 0, racks_suffice ? rack : 0, on_node, zone, rack};
}

std::string SpreadRule::overloaded_domain(std::span<const Location> pieces, size_t* count) const {
    for (const Location& piece : pieces) {
        *count = count_sharing(share_node, piece, pieces);
        if (*count > 1) return str_cat("on ", piece.node);
        *count = count_sharing(share_rack, piece, pieces);
        if (by_rack && *count > per_domain_max) {
            return str_cat("in rack ", piece.rack, piece.zone.empty() ? "" : " of zone ", piece.zone);
        }
    }
    for (const Location& piece : pieces) {
        *count = count_sharing(share_zone, piece, pieces);
        if (by_zone && *count > per_domain_max) return str_cat("in zone ", piece.zone);
    }
    return "";
}

size_t SpreadRule::capacity(std::span<const Location> nodes, size_t wanted) const {
    Locations taken;
    for (const Location& node : nodes) {
        if (taken.size() == wanted) break;
        if (crowding(node, taken) == Crowding{}) taken.push_back(node);
    }
    return taken.size();
}

FailureDomains::FailureDomains(std::span<const Location> members) {
    Locations zones;
    Locations racks;
    for (const Location& member : members) {
        if (member.zone.empty()) {
            ++zones_.unlabeled;
        } else if (zones.size() < kDomainsCountedMax && count_sharing(share_zone, member, zones) == 0) {
            zones.push_back(member);
        }
        if (member.rack.empty()) {
            ++racks_.unlabeled;
        } else if (racks.size() < kDomainsCountedMax && count_sharing(share_rack, member, racks) == 0) {
            racks.push_back(member);
        }
    }
    zones_.named = zones.size();
    racks_.named = racks.size();
}

SpreadRule FailureDomains::rule_for_voters(size_t voters) const {
    return rule(voters, voters == 0 ? 0 : (voters - 1) / 2);
}

SpreadRule FailureDomains::rule_for_replicas(size_t replicas) const {
    return rule(replicas, replicas == 0 ? 0 : replicas - 1);
}

SpreadRule FailureDomains::rule_for_stripe(size_t data, size_t parity) const {
    return rule(data + parity, parity);
}

SpreadRule FailureDomains::rule(size_t pieces, size_t tolerated) const {
    const size_t limit = std::max<size_t>(tolerated, 1);
    return {.per_domain_max = limit,
            .by_zone = zones_.named > 1,
            .by_rack = racks_.named > 1,
            .zones_suffice = (zones_.named + zones_.unlabeled) * limit >= pieces,
            .racks_suffice = (racks_.named + racks_.unlabeled) * limit >= pieces};
}

void NodeLabels::set_view(const pb::ClusterView& view) {
    if (view.members().empty()) return;
    listed_.clear();
    for (const pb::Member& member : view.members()) {
        if (!member.zone().empty() || !member.rack().empty()) listed_[member.id()] = {member.zone(), member.rack()};
    }
}

void NodeLabels::set_configuration(const pb::RaftConfiguration& configuration) {
    recorded_.clear();
    for (const pb::NodeProfile& profile : configuration.profiles())
        recorded_[profile.id()] = {profile.zone(), profile.rack()};
}

void NodeLabels::set_reported(const pb::ChunkStats& stats) {
    if (stats.zone().empty() && stats.rack().empty()) {
        reported_.erase(stats.node_id());
    } else if (reported_.size() < kReportsMax || reported_.contains(stats.node_id())) {
        reported_[stats.node_id()] = {stats.zone(), stats.rack()};
    }
}

NodeLabels::Labels NodeLabels::of(std::string_view node) const {
    Labels labels;
    if (const auto listed = listed_.find(node); listed != listed_.end()) {
        labels = listed->second;
    } else if (const auto reported = reported_.find(node); reported != reported_.end()) {
        labels = reported->second;
    }
    if (const auto recorded = recorded_.find(node); recorded != recorded_.end()) {
        if (!recorded->second.zone.empty()) labels.zone = recorded->second.zone;
        if (!recorded->second.rack.empty()) labels.rack = recorded->second.rack;
    }
    return labels;
}

}  // namespace sandstore
