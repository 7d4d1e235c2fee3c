#include "actors/placement/group_plan.h"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "runtime/text.h"

namespace sandstore {

namespace {

using Phase = pb::GroupReplica;
using Loads = std::map<std::string, size_t>;  // Replicas of each home, those that come among them.

bool is_home(const GroupNodes& nodes, const std::string& node) {
    const auto found = nodes.find(node);
    return found != nodes.end() && found->second.is_home();
}

Loads loads_of(const std::vector<pb::Group>& groups, const GroupNodes& nodes) {
    Loads loads;
    for (const auto& [id, node] : nodes) {
        if (node.is_home()) loads[id] = 0;
    }
    for (const pb::Group& group : groups) {
        for (const pb::GroupReplica& replica : group.replicas()) {
            const auto load = loads.find(replica.node());
            if (load != loads.end() && replica.phase() != Phase::GOES) ++load->second;
        }
    }
    return loads;
}

// How many replicas that stay, but for the one on `but`, are in the zone of the node.
size_t neighbours_in_zone(const pb::Group& group, const GroupNodes& nodes, const std::string& node,
                          const std::string& but) {
    const std::string& zone = nodes.at(node).zone;
    return static_cast<size_t>(std::ranges::count_if(group.replicas(), [&](const pb::GroupReplica& replica) {
        const auto other = nodes.find(replica.node());
        return replica.phase() != Phase::GOES && replica.node() != but && other != nodes.end() && !zone.empty() &&
               other->second.zone == zone;
    }));
}

// For a replica in the place of the one on `but`: in a zone of its own if that can be, then where there are fewest.
std::string best_home(const pb::Group& group, const GroupNodes& nodes, const Loads& loads, const std::string& but) {
    std::string best;
    std::tuple<size_t, size_t> best_rank;
    for (const auto& [node, load] : loads) {
        const auto own = std::ranges::find(group.replicas(), node, &pb::GroupReplica::node);
        const bool has_one = own != group.replicas().end();
        if ((has_one && own->phase() != Phase::GOES) || !nodes.at(node).is_up) continue;
        // One that is on its way out has everything still.
        const std::tuple rank(neighbours_in_zone(group, nodes, node, but), has_one ? 0 : load + 1);
        if (!best.empty() && rank >= best_rank) continue;
        best = node;
        best_rank = rank;
    }
    return best;
}

GroupMove move_of(const pb::Group& group, const std::string& from, const std::string& to, std::string why) {
    GroupMove move;
    move.change.set_id(group.id());
    move.change.set_epoch(group.epoch());
    for (const pb::GroupReplica& replica : group.replicas()) {
        pb::GroupReplica* kept = move.change.add_replicas();
        *kept = replica;
        if (replica.node() == from) kept->set_phase(Phase::GOES);
    }
    if (!to.empty()) {
        auto& replicas = *move.change.mutable_replicas();
        const auto known = std::ranges::find(replicas, to, &pb::GroupReplica::node);
        pb::GroupReplica* added = known == replicas.end() ? replicas.Add() : &*known;
        added->set_node(to);
        added->set_phase(Phase::COMES);
    }
    move.why = std::move(why);
    return move;
}

// What the group lacks on the nodes that it has.
std::optional<GroupMove> mend(const pb::Group& group, const GroupNodes& nodes, const Loads& loads) {
    size_t well = 0;
    std::string lost;
    for (const pb::GroupReplica& replica : group.replicas()) {
        if (replica.phase() == Phase::GOES) continue;
        if (is_home(nodes, replica.node())) {
            ++well;
        } else if (lost.empty()) {
            lost = replica.node();
        }
    }
    const size_t wanted = std::min(kGroupReplicas, loads.size());
    if (well < wanted) {
        const std::string home = best_home(group, nodes, loads, lost);
        if (!home.empty()) {
            return move_of(
                group, lost, home,
                lost.empty() ? str_cat(home, " can take an additional replica") : str_cat(home, " replaces ", lost));
        }
    }
    // Whoever leaves the cluster goes without a successor when there is none; who is only away may come back.
    const auto node = nodes.find(lost);
    const bool leaves = !lost.empty() && (node == nodes.end() || !node->second.is_member || node->second.is_leaving);
    if (well < wanted || !leaves || well == 0) return std::nullopt;
    return move_of(group, lost, "", str_cat(lost, " is leaving"));
}

// From a node with many replicas to the one with fewest, when that makes a difference.
std::optional<GroupMove> even_out(const std::vector<pb::Group>& groups, const GroupNodes& nodes, const Loads& loads) {
    std::optional<GroupMove> found;
    size_t most = 0;
    for (const pb::Group& group : groups) {
        for (const pb::GroupReplica& replica : group.replicas()) {
            const std::string& from = replica.node();
            if (!is_home(nodes, from) || loads.at(from) <= most) continue;
            const std::string home = best_home(group, nodes, loads, from);
            if (home.empty() || loads.at(home) + 2 > loads.at(from)) continue;
            const bool is_as_spread =
                neighbours_in_zone(group, nodes, home, from) <= neighbours_in_zone(group, nodes, from, from);
            if (!is_as_spread) continue;
            most = loads.at(from);
            found = move_of(group, from, home, str_cat("rebalancing from ", from, " to ", home));
        }
    }
    return found;
}

// Once the replicas have come and gone.
void settle(google::protobuf::RepeatedPtrField<pb::GroupReplica>* replicas) {
    const auto goes = [](const pb::GroupReplica& replica) { return replica.phase() == Phase::GOES; };
    replicas->erase(std::remove_if(replicas->begin(), replicas->end(), goes), replicas->end());
    for (pb::GroupReplica& replica : *replicas) replica.set_phase(Phase::STAYS);
}

}  // namespace

bool is_moving(const pb::Group& group) {
    return group.begins() ||
           std::ranges::any_of(group.replicas(), [](const auto& replica) { return replica.phase() != Phase::STAYS; });
}

std::vector<std::set<std::string>> voters_of(const pb::Group& group) {
    std::vector<std::set<std::string>> both(2);
    for (const pb::GroupReplica& replica : group.replicas()) {
        if (replica.phase() != Phase::COMES) both.front().insert(replica.node());
        if (replica.phase() != Phase::GOES) both.back().insert(replica.node());
    }
    return both;
}

bool is_shedding(const pb::Group& group, const GroupNodes& nodes) {
    const auto is_well = [&](const pb::GroupReplica& replica) {
        return replica.phase() != Phase::COMES && is_home(nodes, replica.node()) && nodes.at(replica.node()).is_up;
    };
    return !group.begins() && is_moving(group) && std::ranges::all_of(group.replicas(), is_well);
}

std::optional<GroupMove> plan_group_move(const std::vector<pb::Group>& groups, const GroupNodes& nodes) {
    const Loads loads = loads_of(groups, nodes);
    std::set<uint32_t> splitting;  // Or merging. Both stay where they are.
    for (const pb::Group& group : groups) {
        if (group.begins()) splitting.insert({group.id(), group.parent()});
        if (group.joins() != 0) splitting.insert({group.id(), group.joins()});
    }
    bool all_settled = true;
    for (const pb::Group& group : groups) {
        all_settled = all_settled && !is_moving(group) && group.joins() == 0;
        if (splitting.contains(group.id()) || is_shedding(group, nodes)) continue;
        if (std::optional<GroupMove> move = mend(group, nodes, loads)) return move;
    }
    return all_settled ? even_out(groups, nodes, loads) : std::nullopt;
}

std::vector<GroupMove> plan_group_moves(std::vector<pb::Group> groups, const GroupNodes& nodes, size_t moves_max) {
    for (pb::Group& group : groups) {
        settle(group.mutable_replicas());
        group.set_begins(false);
    }
    std::vector<GroupMove> moves;
    while (moves.size() < moves_max) {
        std::optional<GroupMove> move = plan_group_move(groups, nodes);
        if (!move) break;
        pb::Group& moved = *std::ranges::find(groups, move->change.id(), &pb::Group::id);
        *moved.mutable_replicas() = move->change.replicas();
        settle(moved.mutable_replicas());
        moves.push_back(std::move(*move));
    }
    return moves;
}

}  // namespace sandstore
