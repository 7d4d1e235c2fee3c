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

bool share_host(const Location& a, const Location& b) {
    return !a.host.empty() && a.host == b.host;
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
    const size_t on_host = by_host ? count_sharing(share_host, location, others) : 0;
    const size_t host = by_host && on_host >= per_domain_max ? 1 : 0;
    const size_t uneven = on_host + 1 - std::min(on_host + 1, per_host_even);
    return {
        node,  zones_suffice ? zone : 0, racks_suffice ? rack : 0, hosts_suffice ? host : 0, on_node, zone, rack, host,
        uneven};
}

std::string SpreadRule::overloaded_domain(std::span<const Location> pieces, size_t* count) const {
    for (const Location& piece : pieces) {
        *count = count_sharing(share_node, piece, pieces);
        if (*count > 1) return str_cat("on ", piece.node);
        *count = count_sharing(share_host, piece, pieces);
        if (by_host && *count > per_domain_max) return str_cat("on host ", piece.host);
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
        Crowding overload = crowding(node, taken);
        overload.back() = 0;  // An uneven share is none.
        if (overload == Crowding{}) taken.push_back(node);
    }
    return taken.size();
}

FailureDomains::FailureDomains(std::span<const Location> members) {
    Locations zones;
    Locations racks;
    std::map<std::string_view, size_t> host_sizes;
    size_t own_hosts = 0;
    for (const Location& member : members) {
        ++(member.host.empty() ? own_hosts : host_sizes[member.host]);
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
    has_hosts_ = !host_sizes.empty() && host_sizes.size() + own_hosts > 1;
    for (size_t limit = 1; limit < host_capacity_.size(); ++limit) {
        host_capacity_[limit] = own_hosts;
        for (const auto& [host, size] : host_sizes) host_capacity_[limit] += std::min(size, limit);
    }
}

SpreadRule FailureDomains::rule_for_voters(size_t voters) const {
    SpreadRule spread = rule(voters, voters == 0 ? 0 : (voters - 1) / 2);
    spread.per_host_even = 1;  // Metadata is small, so a small host can take as much of it as a large one.
    return spread;
}

SpreadRule FailureDomains::rule_for_replicas(size_t replicas) const {
    return rule(replicas, replicas == 0 ? 0 : replicas - 1);
}

SpreadRule FailureDomains::rule_for_stripe(size_t data, size_t parity) const {
    return rule(data + parity, parity);
}

SpreadRule FailureDomains::rule(size_t pieces, size_t tolerated) const {
    const size_t limit = std::max<size_t>(tolerated, 1);
    const size_t last = host_capacity_.size() - 1;
    size_t even = 1;
    while (even < last && host_capacity_[even] < pieces) ++even;
    return {.per_domain_max = limit,
            .by_zone = zones_.named > 1,
            .by_rack = racks_.named > 1,
            .by_host = has_hosts_,
            .zones_suffice = (zones_.named + zones_.unlabeled) * limit >= pieces,
            .racks_suffice = (racks_.named + racks_.unlabeled) * limit >= pieces,
            .hosts_suffice = host_capacity_[std::min(limit, last)] >= pieces,
            .per_host_even = even};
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
        recorded_[profile.id()] = {profile.zone(), profile.rack(), profile.host()};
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
        labels.host = recorded->second.host;
    }
    return labels;
}

}  // namespace sandstore
