#include "actors/placement/group_plan.h"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "actors/placement/failure_domains.h"
#include "actors/placement/shard_plan.h"
#include "actors/placement/vote_plan.h"
#include "actors/table/search_tables.h"
#include "runtime/features/membership.h"
#include "runtime/members.h"
#include "runtime/message.h"
#include "runtime/node_pools.h"
#include "runtime/node_profile.h"
#include "runtime/planted.h"
#include "runtime/status_reason.h"
#include "runtime/text.h"
#include "runtime/tolerance.h"

namespace sandstore {

namespace {

using Phase = pb::GroupReplica;
using Loads = std::map<std::string, size_t>;  // Replicas of each home, those that come among them.
using GroupList = std::span<const pb::Group* const>;

bool is_home(const GroupNodes& nodes, const std::string& node) {
    const auto found = nodes.find(node);
    return found != nodes.end() && found->second.is_home();
}

Loads loads_of(GroupList groups, const GroupNodes& nodes) {
    Loads loads;
    for (const auto& [id, node] : nodes) {
        if (node.is_home()) loads[id] = 0;
    }
    for (const pb::Group* group : groups) {
        for (const pb::GroupReplica& replica : group->replicas()) {
            const auto load = loads.find(replica.node());
            if (load != loads.end() && replica.phase() != Phase::GOES) ++load->second;
        }
    }
    return loads;
}

// Moves that only improve the spread leave the Balancer's other slots to replacements.
constexpr size_t kSpreadMovesMax = 2;
// Of the nodes with the same labels, this many with the fewest replicas include one that a group is not on.
constexpr size_t kTargetsPerDomainMax = 8;

Location location_of_node(const GroupNodes& nodes, const std::string& node) {
    const auto found = nodes.find(node);
    if (found == nodes.end()) return {node, "", ""};
    return {node, found->second.zone, found->second.rack, found->second.host};
}

Locations staying_members(const GroupNodes& nodes) {
    Locations members;
    members.reserve(nodes.size());
    for (const auto& [id, node] : nodes) {
        if (node.is_member && !node.is_leaving) members.push_back({id, node.zone, node.rack, node.host});
    }
    return members;
}

Locations without_piece(Locations pieces, size_t index) {
    pieces.erase(pieces.begin() + static_cast<ptrdiff_t>(index));
    return pieces;
}

// What one plan needs to know of the nodes, computed once for all groups.
struct Layout {
    struct Target {
        Location location;
        size_t load = 0;
    };

    // Crowding, then whether the location is on the host that is not to have the majority, and then whether it is not
    // among the metadata drives.
    using Cost = std::tuple<Crowding, bool, bool>;
    Cost cost(const Location& location, const Locations& others) const {
        return {rule.crowding(location, others), !policy.majority_host.empty() && location.host != policy.majority_host,
                is_second_choice(location)};
    }
    bool is_second_choice(const Location& location) const {
        return !metadata_drives.empty() && !metadata_drives.contains(location.node);
    }

    const RangePolicy& policy;
    Loads loads;
    SpreadRule rule;
    std::vector<Target> targets;                      // Homes that are up, fewest replicas first; a few of each domain.
    size_t hosts = 0;                                 // Of the targets.
    std::set<std::string_view> metadata_drives = {};  // Those that are homes.
};

size_t count_hosts(const Locations& locations) {
    std::set<std::pair<std::string_view, std::string_view>> hosts;
    for (const Location& at : locations) hosts.emplace(at.host, at.host.empty() ? at.node : "");
    return hosts.size();
}

Layout layout_of(GroupList groups, const GroupNodes& nodes, const RangePolicy& policy) {
    const Locations members = staying_members(nodes);
    const size_t voters = std::max(policy.replicas_on(members.size()), kGroupReplicasMin);
    Layout layout{policy, loads_of(groups, nodes), FailureDomains(members).rule_for_voters(voters), {}};
    std::vector<Layout::Target> homes;
    for (const auto& [id, node] : nodes) {
        if (node.is_home() && node.is_metadata_drive) layout.metadata_drives.insert(id);
        if (node.is_home() && node.is_up && !node.is_full)
            homes.push_back({{id, node.zone, node.rack, node.host}, layout.loads.at(id)});
    }
    std::ranges::stable_sort(homes, {}, &Layout::Target::load);
    std::map<std::tuple<std::string_view, std::string_view, std::string_view, bool>, size_t> seen;
    for (const Layout::Target& home : homes) {
        const Location& at = home.location;
        if (++seen[{at.zone, at.rack, at.host, layout.is_second_choice(at)}] <= kTargetsPerDomainMax)
            layout.targets.push_back(home);
    }
    Locations targets;
    for (const Layout::Target& target : layout.targets) targets.push_back(target.location);
    layout.hosts = count_hosts(targets);
    return layout;
}

Locations replica_locations(const pb::Group& group, const GroupNodes& nodes) {
    Locations replicas;
    replicas.reserve(static_cast<size_t>(group.replicas_size()));
    for (const pb::GroupReplica& replica : group.replicas())
        replicas.push_back(location_of_node(nodes, replica.node()));
    return replicas;
}

bool holds_piece(const Locations& pieces, const Location& location) {
    return std::ranges::count(pieces, location.node, &Location::node) > 0;
}

// For one more replica: in a zone, rack and host of its own if that can be, then where there are fewest. With `absent`,
// it is one of those nodes instead of one that is up.
std::string best_home(const pb::Group& group, const GroupNodes& nodes, const Layout& layout,
                      const std::set<std::string>* absent = nullptr) {
    Locations staying;
    for (const pb::GroupReplica& replica : group.replicas()) {
        const bool stays = replica.phase() != Phase::GOES && is_home(nodes, replica.node());
        if (stays) staying.push_back(location_of_node(nodes, replica.node()));
    }
    std::string best;
    std::tuple<Layout::Cost, size_t> best_rank;
    for (const auto& [node, load] : layout.loads) {
        const auto own = std::ranges::find(group.replicas(), node, &pb::GroupReplica::node);
        const bool has_one = own != group.replicas().end();
        const bool is_eligible = absent == nullptr ? nodes.at(node).is_up : absent->contains(node);
        if ((has_one && own->phase() != Phase::GOES) || !is_eligible) continue;
        if (!has_one && nodes.at(node).is_full) continue;
        // One that is on its way out has everything still.
        const std::tuple rank(layout.cost(location_of_node(nodes, node), staying), has_one ? 0 : load + 1);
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

// From three replicas on, all that are missing come in one change of the group's voters (RangePolicy::replicas_on).
std::optional<GroupMove> grow_range(const pb::Group& group, size_t well, const GroupNodes& nodes,
                                    const Layout& layout) {
    pb::Group grown = group;
    std::vector<std::string> homes;
    while (well + homes.size() < layout.policy.replicas) {
        const std::string home = best_home(grown, nodes, layout);
        if (home.empty()) break;
        *grown.mutable_replicas() = move_of(grown, "", home, "").change.replicas();
        homes.push_back(home);
    }
    const size_t wanted = planted("range-grows-by-one") ? std::min(well + 1, well + homes.size())
                                                        : layout.policy.replicas_on(well + homes.size());
    if (wanted <= well) return std::nullopt;
    GroupMove move;
    grown = group;
    for (size_t i = 0; i < wanted - well; ++i) {
        move = move_of(grown, "", homes[i], str_cat("it needs ", wanted, " replicas"));
        *grown.mutable_replicas() = move.change.replicas();
    }
    return move;
}

// After the cluster has lowered its promise or its size. Replicas that are down go first, then the most crowded.
std::optional<GroupMove> trim_range(const pb::Group& group, const GroupNodes& nodes, const Layout& layout) {
    if (std::cmp_less_equal(group.replicas_size(), layout.policy.replicas)) return std::nullopt;
    Locations kept = replica_locations(group, nodes);
    const auto is_unwell = [&nodes](const Location& at) {
        const std::string node(at.node);
        return !is_home(nodes, node) || !nodes.at(node).is_up;
    };
    GroupMove move = move_of(group, "", "", str_cat("it needs only ", layout.policy.replicas, " replicas"));
    while (kept.size() > layout.policy.replicas) {
        const auto worst = std::ranges::max_element(kept, {}, [&](const Location& at) {
            const auto load = layout.loads.find(std::string(at.node));
            const Locations others = without_piece(kept, static_cast<size_t>(&at - kept.data()));
            return std::tuple(is_unwell(at), layout.cost(at, others), load == layout.loads.end() ? 0 : load->second);
        });
        std::ranges::find(*move.change.mutable_replicas(), worst->node, &pb::GroupReplica::node)
            ->set_phase(Phase::GOES);
        kept.erase(worst);
    }
    if (std::ranges::any_of(kept, is_unwell)) return std::nullopt;
    return move;
}

// What the group lacks on the nodes that it has.
std::optional<GroupMove> mend(const pb::Group& group, const GroupNodes& nodes, const Layout& layout) {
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
    const size_t wanted = std::min(layout.policy.replicas, layout.loads.size());
    if (well < wanted && well >= kGroupReplicasMin && lost.empty()) return grow_range(group, well, nodes, layout);
    if (well < wanted) {
        const std::string home = best_home(group, nodes, layout);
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

// A quick test that spares most groups the search for a better location.
bool may_spread_better(const Locations& replicas, bool is_overloaded, const Layout& layout) {
    const auto second_choices = static_cast<size_t>(
        std::ranges::count_if(replicas, [&layout](const Location& at) { return layout.is_second_choice(at); }));
    if (second_choices > 0 && replicas.size() - second_choices < layout.metadata_drives.size()) return true;
    const std::string& majority_host = layout.policy.majority_host;
    if (majority_host.empty() || layout.rule.by_zone || layout.rule.by_rack) {
        return is_overloaded ||
               (layout.rule.by_host && count_hosts(replicas) < std::min(replicas.size(), layout.hosts));
    }
    return std::cmp_not_equal(std::ranges::count(replicas, majority_host, &Location::host), (replicas.size() + 1) / 2);
}

// Moves the most crowded replica to the least crowded location, if that is an improvement. All replicas must be up: a
// group that is short of one is not burdened with a move as well.
std::optional<GroupMove> spread_out(const pb::Group& group, const GroupNodes& nodes, const Layout& layout) {
    const Locations replicas = replica_locations(group, nodes);
    size_t count = 0;
    const std::string where = layout.rule.overloaded_domain(replicas, &count);
    const auto is_well = [&](const pb::GroupReplica& replica) {
        return is_home(nodes, replica.node()) && nodes.at(replica.node()).is_up;
    };
    if (!may_spread_better(replicas, !where.empty(), layout) || !std::ranges::all_of(group.replicas(), is_well))
        return std::nullopt;
    const Location* from = nullptr;
    const Location* to = nullptr;
    std::tuple<Layout::Cost, size_t> from_rank;
    for (size_t i = 0; i < replicas.size(); ++i) {
        const Locations others = without_piece(replicas, i);
        Layout::Cost least = layout.cost(replicas[i], others);
        const std::tuple rank(least, layout.loads.at(std::string(replicas[i].node)));
        if (least == Layout::Cost{} || (from != nullptr && rank <= from_rank)) continue;
        for (const Layout::Target& target : layout.targets) {
            const Layout::Cost cost = layout.cost(target.location, others);
            if (cost >= least || holds_piece(replicas, target.location)) continue;
            least = cost;
            from = &replicas[i];
            from_rank = rank;
            to = &target.location;
        }
    }
    if (from == nullptr) return std::nullopt;
    if (where.empty() && layout.is_second_choice(*from) && !layout.is_second_choice(*to))
        return move_of(group, std::string(from->node), std::string(to->node),
                       str_cat(to->node, " is a metadata drive"));
    return move_of(group, std::string(from->node), std::string(to->node),
                   where.empty() ? std::string("two of its replicas share a host")
                                 : str_cat(count, " of its ", replicas.size(), " replicas are ", where));
}

// From a node with many replicas to the one with fewest, when that makes a difference and the group stays as spread.
std::optional<GroupMove> even_out(GroupList groups, const GroupNodes& nodes, const Layout& layout) {
    if (layout.targets.empty()) return std::nullopt;
    std::optional<GroupMove> found;
    size_t most = layout.targets.front().load + 1;
    for (const pb::Group* listed : groups) {
        const pb::Group& group = *listed;
        for (int i = 0; i < group.replicas_size(); ++i) {
            const std::string& from = group.replicas(i).node();
            const auto load = layout.loads.find(from);
            if (load == layout.loads.end() || load->second <= most) continue;
            const Locations others = without_piece(replica_locations(group, nodes), static_cast<size_t>(i));
            const Layout::Cost now = layout.cost(location_of_node(nodes, from), others);
            for (const Layout::Target& target : layout.targets) {
                if (target.load + 2 > load->second) break;
                if (holds_piece(others, target.location) || layout.cost(target.location, others) > now) continue;
                most = load->second;
                const std::string home(target.location.node);
                found = move_of(group, from, home, str_cat("rebalancing from ", from, " to ", home));
                break;
            }
        }
    }
    return found;
}

// A voter and a member that is none, whose exchange would spread the voters better.
std::optional<std::pair<Location, Location>> better_exchange(const Locations& voters, const Locations& members,
                                                             const SpreadRule& rule) {
    std::optional<std::pair<Location, Location>> found;
    for (size_t i = 0; i < voters.size() && !found; ++i) {
        const Locations others = without_piece(voters, i);
        Crowding least = rule.crowding(voters[i], others);
        for (const Location& member : members) {
            if (least == Crowding{}) break;
            const Crowding crowding = rule.crowding(member, others);
            if (crowding >= least || holds_piece(voters, member)) continue;
            least = crowding;
            found.emplace(voters[i], member);
        }
    }
    return found;
}

// Among the voters both before and after a move. A node that is no member any more may still be running.
bool is_majority_down(const pb::Group& group, const GroupNodes& nodes) {
    const auto lacks_majority = [&](pb::GroupReplica::Phase without) {
        int balance = 0;
        for (const pb::GroupReplica& replica : group.replicas()) {
            if (replica.phase() == without) continue;
            const auto node = nodes.find(replica.node());
            balance += node != nodes.end() && node->second.is_member && !node->second.is_up ? -1 : 1;
        }
        return balance <= 0;
    };
    return lacks_majority(Phase::COMES) && (!is_moving(group) || lacks_majority(Phase::GOES));
}

// Once the replicas have come and gone.
void settle(google::protobuf::RepeatedPtrField<pb::GroupReplica>* replicas) {
    const auto goes = [](const pb::GroupReplica& replica) { return replica.phase() == Phase::GOES; };
    replicas->erase(std::remove_if(replicas->begin(), replicas->end(), goes), replicas->end());
    for (pb::GroupReplica& replica : *replicas) replica.set_phase(Phase::STAYS);
}

enum class Aim { kRepair, kImprove };

std::optional<GroupMove> plan_table_move(GroupList groups, const GroupNodes& nodes, const std::set<uint32_t>& blocked,
                                         Aim aim, const RangePolicy& policy) {
    if (groups.empty()) return std::nullopt;
    const Layout layout = layout_of(groups, nodes, policy);
    std::set<uint32_t> splitting;  // Or merging. Both stay where they are.
    std::set<uint32_t> immovable;
    for (const pb::Group* group : groups) {
        if (group->begins()) splitting.insert({group->id(), group->parent()});
        if (blocked.contains(group->id()) || is_majority_down(*group, nodes)) immovable.insert(group->id());
        if (group->joins() != 0) splitting.insert({group->id(), group->joins()});
    }
    size_t unsettled = 0;
    for (const pb::Group* group : groups) {
        if (immovable.contains(group->id())) continue;
        unsettled += is_moving(*group) || group->joins() != 0 ? 1 : 0;
        if (aim != Aim::kRepair || splitting.contains(group->id()) || is_shedding(*group, nodes)) continue;
        if (std::optional<GroupMove> move = mend(*group, nodes, layout)) return move;
    }
    if (aim == Aim::kRepair) return std::nullopt;
    if (unsettled < kSpreadMovesMax) {
        for (const pb::Group* group : groups) {
            if (splitting.contains(group->id()) || is_moving(*group) || group->gone_at_us() != 0) continue;
            if (immovable.contains(group->id())) continue;
            if (std::optional<GroupMove> move = trim_range(*group, nodes, layout)) return move;
            if (!layout.rule.has_domains() && layout.metadata_drives.empty()) continue;
            if (std::optional<GroupMove> move = spread_out(*group, nodes, layout)) return move;
        }
    }
    return unsettled == 0 && immovable.empty() ? even_out(groups, nodes, layout) : std::nullopt;
}

std::optional<GroupMove> plan_shard_move(GroupList shards, const GroupNodes& nodes, const std::set<uint32_t>& blocked,
                                         Aim aim) {
    if (shards.empty()) return std::nullopt;
    std::vector<const pb::Group*> movable;
    size_t moving = 0;
    for (const pb::Group* shard : shards) {
        if (blocked.contains(shard->id()) || is_majority_down(*shard, nodes)) continue;
        movable.push_back(shard);
        moving += is_moving(*shard) ? 1 : 0;
    }
    if (aim == Aim::kImprove && moving >= kSpreadMovesMax) return std::nullopt;
    const ShardPlanner planner(shards, nodes);
    for (const pb::Group* shard : movable) {
        std::optional<GroupMove> move = aim == Aim::kRepair ? planner.repair(*shard) : planner.improve(*shard);
        if (move) return move;
    }
    return std::nullopt;
}

}  // namespace

void GroupNode::set_profile(const pb::NodeProfile& profile) {
    is_master = !profile.no_master();
    is_data = !profile.no_data();
    has_search = !profile.no_search();
    tier = profile.tier();
    max_shards = profile.max_shards();
    host = profile.host();
    is_metadata_drive = profile.metadata_drive();
}

size_t RangePolicy::replicas_on(size_t nodes) const {
    const size_t most = std::min(replicas, nodes);
    return most > kGroupReplicasMin && most % 2 == 0 ? most - 1 : most;
}

RangePolicy range_policy(const pb::RaftConfiguration& members) {
    RangePolicy policy{.replicas =
                           planted("ranges-keep-three-replicas") ? kGroupReplicasMin : metadata_replicas(members)};
    policy.pool = range_pool(members);
    if (!has_host_labels(members)) return policy;
    const std::set<std::string> ids = members_of(members);
    Locations staying;
    for (const std::string& id : ids) {
        if (std::ranges::count(members.leaving(), id) == 0)
            staying.push_back({id, "", "", profile_of(members, id).host()});
    }
    if (count_hosts(staying) != 2) return policy;
    std::map<std::string, int> votes;
    for (const std::string& voter : members.voters()) {
        const std::string& host = profile_of(members, voter).host();
        if (2 * ++votes[host] > members.voters_size()) policy.majority_host = host;
    }
    return policy;
}

GroupNodes nodes_for_tables(GroupNodes nodes) {
    for (auto& [id, node] : nodes) node.is_leaving = node.is_leaving || !node.is_data;
    return nodes;
}

GroupNodes nodes_for_catalog(GroupNodes nodes) {
    for (auto& [id, node] : nodes) node.is_leaving = node.is_leaving || !node.is_master;
    return nodes;
}

pb::Status place_table(const std::string& name, GroupList others, const GroupNodes& nodes, pb::Group* group,
                       const RangePolicy& policy, const std::set<std::string>& absent) {
    const GroupNodes data_nodes = is_search_table(name) ? nodes_for_catalog(nodes) : nodes_for_tables(nodes);
    const Layout layout = layout_of(others, data_nodes, policy);
    group->set_name(name);
    const auto overloads = [&](const std::string& home) {
        Locations after = replica_locations(*group, data_nodes);
        after.push_back(location_of_node(data_nodes, home));
        return layout.rule.capacity(after, after.size()) < after.size();
    };
    const size_t wanted = policy.replicas_on(layout.loads.size());
    for (size_t i = 0, up = 0, down = 0; i < wanted; ++i) {
        std::string home = best_home(*group, data_nodes, layout);
        const std::string stand_in = down + 1 < up ? best_home(*group, data_nodes, layout, &absent) : "";
        const bool takes_absent = !stand_in.empty() && (home.empty() || (overloads(home) && !overloads(stand_in)));
        if (takes_absent) home = stand_in;
        if (home.empty()) break;
        ++(takes_absent ? down : up);
        group->add_replicas()->set_node(home);
    }
    if (!group->replicas().empty()) return {};
    if (!staying_members(data_nodes).empty()) {
        return make_status(pb::STATUS_UNAVAILABLE, "cannot create the table: all data nodes are down or full");
    }
    return make_status(pb::STATUS_ENOSPC, pb::Status::NO_DATA_NODE,
                       str_cat("cannot create the table: the cluster ", legacy_words::kNoDataNode,
                               "; start a node with --roles=data"));
}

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

std::string group_exposure(const pb::Group& group, const GroupNodes& nodes) {
    if (group.gone_at_us() != 0) return "";  // It holds no keys any more.
    Locations voters;
    for (const pb::GroupReplica& replica : group.replicas()) {
        if (replica.phase() != Phase::COMES) voters.push_back(location_of_node(nodes, replica.node()));
    }
    size_t count = 0;
    // Most groups are settled here, without a look at the other nodes.
    if (kNoSharedDomain.overloaded_domain(voters, &count).empty()) return "";
    const Locations members = staying_members(nodes);
    const SpreadRule rule = FailureDomains(members).rule_for_voters(std::max(voters.size(), kGroupReplicasMin));
    if (!better_exchange(voters, members, rule)) return "";
    const std::string where = rule.overloaded_domain(voters, &count);
    return where.empty() ? "" : str_cat(count, " of its ", voters.size(), " replicas are ", where);
}

std::string voters_exposure(const std::vector<std::string>& voters, const GroupNodes& nodes,
                            const pb::RaftConfiguration& configuration) {
    Locations locations;
    locations.reserve(voters.size());
    for (const std::string& voter : voters) locations.push_back(location_of_node(nodes, voter));
    const Locations members = staying_members(nodes);
    const FailureDomains domains(members);
    const SpreadRule rule = domains.rule_for_voters(voters.size());
    size_t count = 0;
    const std::string where = rule.overloaded_domain(locations, &count);
    if (where.empty()) return "";
    const std::string fact = str_cat(count, " of its ", voters.size(), " voters are ", where);
    const GroupNodes masters = nodes_for_catalog(nodes);
    const Locations candidates = staying_members(masters);
    const bool is_automatic =
        promised_failures(configuration) != 0 && configuration.feature_level() >= feature::kVoterReplacement;
    Locations spares = candidates;
    std::erase_if(spares, [&](const Location& at) { return is_operators_learner(configuration, at.node); });
    if (is_automatic && better_exchange(locations, spares, rule))
        return fact + "; a vote moves automatically once the voters and a node elsewhere are up and have free space";
    if (const auto exchange = better_exchange(locations, candidates, rule)) {
        return str_cat(fact, "; promote ", exchange->second.node, " and demote ", exchange->first.node);
    }
    // Four voters in three zones lose their majority with the zone that has two. Three voters would not.
    constexpr size_t kFewestVoters = 3;
    if (domains.rule_for_voters(kFewestVoters).capacity(candidates, kFewestVoters) < kFewestVoters) return "";
    // The leader would undo a demotion.
    if (is_automatic) return fact + "; add a node elsewhere, and a vote moves there automatically";
    return str_cat(fact, "; keep three voters that share no zone or rack, or add voters elsewhere");
}

std::optional<GroupMove> plan_group_move(const std::vector<pb::Group>& groups, const GroupNodes& nodes,
                                         const std::set<uint32_t>& blocked, const RangePolicy& policy) {
    std::vector<const pb::Group*> catalog;
    std::vector<const pb::Group*> tables;
    std::vector<const pb::Group*> shards;
    for (const pb::Group& group : groups) {
        (group.has_shard() ? shards : is_search_table(group.name()) ? catalog : tables).push_back(&group);
    }
    const GroupNodes masters = catalog.empty() ? GroupNodes() : nodes_for_catalog(nodes);
    const GroupNodes data_nodes = nodes_for_tables(nodes);
    // No kind of group waits for a repair while another is merely being balanced.
    for (const Aim aim : {Aim::kRepair, Aim::kImprove}) {
        std::optional<GroupMove> move = plan_table_move(catalog, masters, blocked, aim, policy);
        if (!move) move = plan_table_move(tables, data_nodes, blocked, aim, policy);
        if (!move) move = plan_shard_move(shards, nodes, blocked, aim);
        if (move) return move;
    }
    return std::nullopt;
}

std::vector<GroupMove> plan_group_moves(std::vector<pb::Group> groups, const GroupNodes& nodes, size_t moves_max,
                                        const RangePolicy& policy) {
    for (pb::Group& group : groups) {
        settle(group.mutable_replicas());
        group.set_begins(false);
    }
    std::vector<GroupMove> moves;
    while (moves.size() < moves_max) {
        std::optional<GroupMove> move = plan_group_move(groups, nodes, {}, policy);
        if (!move) break;
        pb::Group& moved = *std::ranges::find(groups, move->change.id(), &pb::Group::id);
        *moved.mutable_replicas() = move->change.replicas();
        settle(moved.mutable_replicas());
        moves.push_back(std::move(*move));
    }
    return moves;
}

}  // namespace sandstore
