#include "services/status/departure.h"

#include <algorithm>
#include <set>

#include "runtime/members.h"
#include "runtime/node_pools.h"
#include "runtime/node_profile.h"
#include "runtime/redundancy.h"
#include "runtime/text.h"
#include "services/status/replicated_data.h"
#include "services/status/status_json.h"

namespace sandstore {
namespace {

// The zones or racks of the members that are not draining, each with one of its nodes.
std::map<std::string, std::string> occupied_domains(const pb::ClusterStatus& status,
                                                    const pb::RaftConfiguration& members, bool by_zone) {
    std::set<std::string> staying = members_of(members);
    for (const std::string& node : members.leaving()) staying.erase(node);
    std::map<std::string, std::string> domains;
    for (const pb::NodeStatus& line : status.nodes()) {
        const std::string& label = by_zone ? line.zone() : line.rack();
        if (label.empty() || !staying.contains(line.id())) continue;
        const std::string in_zone = line.zone().empty() ? "" : " in zone " + line.zone();
        domains[by_zone ? "zone " + label : str_cat("rack ", label, in_zone)] = line.id();
    }
    return domains;
}

std::string lost_domain_warning(const pb::ClusterStatus& status, const pb::RaftConfiguration& before,
                                const pb::RaftConfiguration& after) {
    for (const bool by_zone : {true, false}) {
        const auto left = occupied_domains(status, after, by_zone);
        if (left.empty() || left.size() > 2) continue;
        for (const auto& [domain, node] : occupied_domains(status, before, by_zone)) {
            if (left.contains(domain)) continue;
            return str_cat(node, " is the last node of ", domain, "; with only ", left.size() == 2 ? "two" : "one",
                           " left, data will not survive the loss of ", left.size() == 2 ? "either" : "it");
        }
    }
    return "";
}

}  // namespace

pb::RaftConfiguration after_departure(const pb::RaftConfiguration& members, const std::vector<std::string>& nodes,
                                      Departure departure) {
    const auto departs = [&nodes](const std::string& id) { return std::ranges::count(nodes, id) > 0; };
    const auto drop_from = [&departs](google::protobuf::RepeatedPtrField<std::string>* list) {
        list->erase(std::remove_if(list->begin(), list->end(), departs), list->end());
    };
    pb::RaftConfiguration after = members;
    after.clear_old_voters();
    if (!departs(members.standby())) after.clear_standby();
    if (departure == Departure::kDrain) after.mutable_leaving()->Add(nodes.begin(), nodes.end());
    if (departure == Departure::kDemote) after.mutable_learners()->Add(nodes.begin(), nodes.end());
    if (departure != Departure::kDrain) {
        drop_from(after.mutable_voters());
        drop_from(after.mutable_rejoining());
        drop_from(after.mutable_candidates());
    }
    if (departure == Departure::kRemove) {
        for (auto* list : {after.mutable_learners(), after.mutable_hosts(), after.mutable_leaving()}) drop_from(list);
    }
    keep_expected_nodes(members, &after);
    return after;
}

std::vector<std::string> departure_warnings(const pb::ClusterStatus& status, const std::vector<std::string>& nodes,
                                            pb::RaftConfiguration after) {
    std::vector<std::string> warnings;
    const pb::NodeStatus* leader = best_informed(status);
    if (leader == nullptr || leader->id() != status.leader_id()) return warnings;
    const pb::RaftConfiguration& before = leader->raft().configuration();
    std::string names;
    for (const std::string& node : nodes) str_append(&names, names.empty() ? "" : ", ", node);

    for (const std::string& node : next_voters(status, after, {after.candidates().begin(), after.candidates().end()})) {
        after.add_voters(node);
    }
    std::vector<Shortfall> found = shortfalls(after, node_demands({status, *leader}));
    const PoolSizes now = member_nodes(before);
    std::erase_if(found, [&now](const Shortfall& each) { return each.left >= pool_size(now, each.demand.pool()); });
    if (!found.empty()) {
        warnings.push_back(
            str_cat("without ", names, ", redundancy falls below what is configured (", shortfalls_text(found), ")"));
    }
    if (std::string lost = lost_domain_warning(status, before, after); !lost.empty()) {
        warnings.push_back(std::move(lost));
    } else if (const std::string crowded =
                   weakened_by_votes({before.voters().begin(), before.voters().end()},
                                     {after.voters().begin(), after.voters().end()}, domains_of(status));
               !crowded.empty()) {
        warnings.push_back(str_cat("without ", names, ", ", crowded, ", so losing it would stop the cluster"));
    }
    return warnings;
}

std::vector<std::string> next_voters(const pb::ClusterStatus& status, const pb::RaftConfiguration& members,
                                     std::vector<std::string> nodes) {
    std::erase_if(nodes, [&](const std::string& node) {
        const auto line = std::ranges::find(status.nodes(), node, &pb::NodeStatus::id);
        return line == status.nodes().end() || !line->up() || profile_of(members, node).no_master() ||
               std::ranges::count(members.leaving(), node) > 0;
    });
    const NodeDomains domains = domains_of(status);
    std::vector<std::string> voters(members.voters().begin(), members.voters().end());
    while (true) {
        const std::vector<std::string> chosen = choose_new_voters(voters, nodes, status.voters(), domains);
        if (chosen.empty()) return {voters.begin() + members.voters_size(), voters.end()};
        for (const std::string& node : chosen) {
            voters.push_back(node);
            std::erase(nodes, node);
        }
    }
}

NodeDomains domains_of(const pb::ClusterStatus& status) {
    NodeDomains domains;
    for (const pb::NodeStatus& line : status.nodes()) {
        domains[line.id()].set_zone(line.zone());
        domains[line.id()].set_rack(line.rack());
        domains[line.id()].set_host(line.host());
    }
    return domains;
}

}  // namespace sandstore
