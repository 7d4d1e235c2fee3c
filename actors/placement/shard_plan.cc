#include "actors/placement/shard_plan.h"

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

#include "actors/table/search_tables.h"
#include "runtime/message.h"
#include "runtime/status_reason.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

using PlannedReplica = pb::GroupReplica;

const GroupNode& node_in(const GroupNodes& nodes, const std::string& id) {
    static const GroupNode kStranger;
    const auto found = nodes.find(id);
    return found == nodes.end() ? kStranger : found->second;
}

Location location_in(const GroupNodes& nodes, const std::string& id) {
    const GroupNode& node = node_in(nodes, id);
    return {id, node.zone, node.rack, node.host};
}

bool stays_member(const GroupNode& node) {
    return node.is_member && !node.is_leaving;
}

// Whether the node's roles allow that kind of replica, and it is not on its way out of the cluster.
bool may_keep(const GroupNode& node, bool witness) {
    return stays_member(node) && (witness ? node.is_master || node.is_data : node.is_data && node.has_search);
}

// The first preferred tier that has a data node. Empty: any node will do.
std::string_view tier_of(const pb::ShardPlacement& placement, const GroupNodes& nodes) {
    for (const std::string& tier : placement.tiers()) {
        for (const auto& [id, node] : nodes) {
            if (node.tier == tier && node.is_home() && may_keep(node, false)) return tier;
        }
    }
    return "";
}

bool is_in_tier(const GroupNode& node, std::string_view tier) {
    return tier.empty() || node.tier == tier;
}

size_t data_replicas_of(const pb::ShardPlacement& placement) {
    return std::clamp<size_t>(placement.data_replicas(), 1, kShardVotersMax);
}

FailureDomains shard_domains(const GroupNodes& nodes) {
    Locations members;
    for (const auto& [id, node] : nodes) {
        if (may_keep(node, true)) members.push_back({id, node.zone, node.rack, node.host});
    }
    return FailureDomains(members);
}

// With the witness that an even number gets.
size_t voters_for(size_t data_replicas) {
    return data_replicas | 1;
}

}  // namespace

// A shard's replicas as a move would leave them.
class ShardPlanner::Draft {
 public:
    Draft(const pb::Group& shard, const ShardPlanner& planner)
        : shard_(shard),
          nodes_(planner.nodes_),
          tier_(tier_of(shard.shard(), nodes_)),
          replicas_(shard.replicas().begin(), shard.replicas().end()) {
        const size_t voters = voters_for(data_replicas_of(shard.shard()));
        rule_ = planner.domains_.rule_for_voters(std::max(voters, kGroupReplicasMin));
    }

    const pb::Group& shard() const { return shard_; }
    const std::vector<PlannedReplica>& replicas() const { return replicas_; }
    bool has(const std::string& node) const { return std::ranges::count(replicas_, node, &PlannedReplica::node) > 0; }

    // Whether that kind of replica belongs on the node.
    bool suits(const GroupNode& node, bool witness) const {
        return node.is_home() && may_keep(node, witness) && (witness || is_in_tier(node, tier_));
    }

    // The nodes of the data replicas or the witnesses that are not going.
    std::vector<std::string> nodes_of(bool witness) const {
        std::vector<std::string> found;
        for (const PlannedReplica& replica : replicas_) {
            if (replica.witness() == witness && replica.phase() != PlannedReplica::GOES)
                found.push_back(replica.node());
        }
        return found;
    }

    // Of one more replica on the node. Replicas that are going or must be replaced do not count.
    Crowding crowding(const std::string& node, bool among_data) const {
        Locations others;
        for (const PlannedReplica& replica : replicas_) {
            const bool counts = replica.phase() != PlannedReplica::GOES && replica.node() != node &&
                                !(among_data && replica.witness()) && node_in(nodes_, replica.node()).is_home();
            if (counts) others.push_back(location_in(nodes_, replica.node()));
        }
        return rule_.crowding(location_in(nodes_, node), others);
    }

    void set(const std::string& node, PlannedReplica::Phase phase, bool witness) {
        const auto known = std::ranges::find(replicas_, node, &PlannedReplica::node);
        PlannedReplica& replica = known == replicas_.end() ? replicas_.emplace_back() : *known;
        replica.set_node(node);
        replica.set_phase(phase);
        replica.set_witness(witness);
    }

    GroupMove move(std::string why) const {
        GroupMove move;
        move.change.set_id(shard_.id());
        move.change.set_epoch(shard_.epoch());
        move.change.mutable_replicas()->Add(replicas_.begin(), replicas_.end());
        move.why = std::move(why);
        return move;
    }

 private:
    const pb::Group& shard_;
    const GroupNodes& nodes_;
    std::string_view tier_;
    std::vector<PlannedReplica> replicas_;
    SpreadRule rule_;
};

ShardTarget shard_target(const pb::ShardPlacement& placement, const GroupNodes& nodes) {
    const std::string_view tier = tier_of(placement, nodes);
    size_t data_nodes = 0;
    size_t voting_nodes = 0;
    for (const auto& [id, node] : nodes) {
        if (may_keep(node, false) && is_in_tier(node, tier)) ++data_nodes;
        if (may_keep(node, true)) ++voting_nodes;
    }
    const size_t data = std::min(data_replicas_of(placement), data_nodes);
    // An index with auto_expand_replicas "0-all" follows the number of nodes, so a smaller cluster is no loss to it
    // while it has three replicas like other data.
    constexpr uint32_t kOnEveryNode = 1024;
    const size_t configured = placement.data_replicas() >= kOnEveryNode ? 3 : data_replicas_of(placement);
    return {data, data > 0 && data % 2 == 0 && voting_nodes > data, configured, tier};
}

std::string shard_exposure(const pb::Group& shard, const GroupNodes& nodes) {
    Locations voters;
    std::vector<bool> are_witnesses;
    for (const PlannedReplica& replica : shard.replicas()) {
        if (replica.phase() == PlannedReplica::COMES) continue;
        voters.push_back(location_in(nodes, replica.node()));
        are_witnesses.push_back(replica.witness());
    }
    size_t count = 0;
    if (kNoSharedDomain.overloaded_domain(voters, &count).empty()) return "";
    const SpreadRule rule = shard_domains(nodes).rule_for_voters(std::max(voters.size(), kGroupReplicasMin));
    const std::string where = rule.overloaded_domain(voters, &count);
    const std::string_view tier = tier_of(shard.shard(), nodes);
    for (size_t i = 0; i < voters.size() && !where.empty(); ++i) {
        Locations others = voters;
        others.erase(others.begin() + static_cast<ptrdiff_t>(i));
        const Crowding now = rule.crowding(voters[i], others);
        for (const auto& [id, node] : nodes) {
            const bool fits = may_keep(node, are_witnesses[i]) && (are_witnesses[i] || is_in_tier(node, tier));
            if (!fits || std::ranges::count(voters, id, &Location::node) > 0) continue;
            if (rule.crowding({id, node.zone, node.rack, node.host}, others) >= now) continue;
            return str_cat(count, " of its ", voters.size(), " replicas are ", where);
        }
    }
    return "";
}

ShardPlanner::ShardPlanner(std::span<const pb::Group* const> shards, const GroupNodes& nodes)
    : nodes_(nodes), domains_(shard_domains(nodes)) {
    for (const auto& [id, node] : nodes) loads_[id];
    for (const pb::Group* shard : shards) {
        for (const PlannedReplica& replica : shard->replicas()) {
            const auto load = loads_.find(replica.node());
            if (load == loads_.end() || replica.phase() == PlannedReplica::GOES) continue;
            if (replica.witness()) {
                ++load->second.witnesses;
            } else {
                ++load->second.data;
                ++load->second.of_index[index_uuid_of(shard->name())];
            }
        }
    }
    for (const auto& [id, node] : nodes) {
        if (node.is_up && may_keep(node, false)) least_data_ = std::min(least_data_, loads_.at(id).data);
        has_metadata_drives_ = has_metadata_drives_ || node.is_metadata_drive;
    }
}

bool ShardPlanner::has_room(const std::string& node) const {
    const GroupNode& known = nodes_.at(node);
    return !known.is_full && (known.max_shards == 0 || loads_.at(node).data < known.max_shards);
}

size_t ShardPlanner::load_of_index(const std::string& node, const pb::Group& shard) const {
    const auto& of_index = loads_.at(node).of_index;
    const auto found = of_index.find(index_uuid_of(shard.name()));
    return found == of_index.end() ? 0 : found->second;
}

// The data replicas are spread among themselves first, because a witness is no copy of the documents.
std::string ShardPlanner::best_data_node(const Draft& draft) const {
    std::string best;
    std::tuple<Crowding, bool, size_t, size_t> best_rank;
    for (const auto& [id, node] : nodes_) {
        if (!node.is_up || !draft.suits(node, false) || !has_room(id) || draft.has(id)) continue;
        const std::tuple rank(draft.crowding(id, true), !node.is_metadata_drive, load_of_index(id, draft.shard()),
                              loads_.at(id).data);
        if (!best.empty() && rank >= best_rank) continue;
        best = id;
        best_rank = rank;
    }
    return best;
}

std::string ShardPlanner::best_witness(const Draft& draft) const {
    std::string best;
    std::tuple<Crowding, bool, bool, bool, size_t> best_rank;
    for (const auto& [id, node] : nodes_) {
        if (!node.is_up || node.is_full || !draft.suits(node, true) || draft.has(id)) continue;
        const std::tuple rank(draft.crowding(id, false), !node.is_metadata_drive, !node.is_master, node.is_data,
                              loads_.at(id).witnesses);
        if (!best.empty() && rank >= best_rank) continue;
        best = id;
        best_rank = rank;
    }
    return best;
}

bool ShardPlanner::fix_witness(Draft* draft) const {
    const bool is_wanted = draft->nodes_of(false).size() % 2 == 0;
    bool has_one = false;
    bool has_changed = false;
    const std::vector<std::string> witnesses = draft->nodes_of(true);
    if (is_wanted && witnesses.size() == 1 && draft->suits(node_in(nodes_, witnesses.front()), true)) return false;
    const std::string successor = is_wanted ? best_witness(*draft) : "";
    for (const std::string& id : witnesses) {
        const GroupNode& node = node_in(nodes_, id);
        // A witness that is only down keeps its place until another node can take it.
        if (is_wanted && !has_one && may_keep(node, true) && (!node.is_away || successor.empty())) {
            has_one = true;
            continue;
        }
        draft->set(id, PlannedReplica::GOES, true);
        has_changed = true;
    }
    if (has_one || successor.empty()) return has_changed;
    draft->set(successor, PlannedReplica::COMES, true);
    return true;
}

pb::Status ShardPlanner::place(const std::string& name, const pb::ShardPlacement& placement, pb::Group* shard) const {
    shard->set_name(name);
    *shard->mutable_shard() = placement;
    Draft draft(*shard, *this);
    for (size_t i = 0; i < data_replicas_of(placement); ++i) {
        const std::string node = best_data_node(draft);
        if (node.empty()) break;
        draft.set(node, PlannedReplica::COMES, false);
    }
    if (!draft.replicas().empty()) {
        fix_witness(&draft);
        shard->mutable_replicas()->Add(draft.replicas().begin(), draft.replicas().end());
        return {};
    }
    constexpr size_t kReasonsMax = 8;
    std::string reasons;
    size_t count = 0;
    bool may_return = false;
    bool is_any_full = false;
    for (const auto& [id, node] : nodes_) {
        if (!may_keep(node, false) || !(node.is_away || draft.suits(node, false))) continue;
        may_return = may_return || has_room(id);
        is_any_full = is_any_full || node.is_full;
        if (++count > kReasonsMax) continue;
        str_append(&reasons, count == 1 ? "" : ", ", id,
                   has_room(id)   ? std::string(" is down")
                   : node.is_full ? str_cat(" is ", legacy_words::kNodeFull, " or disk space")
                                  : str_cat(" has reached ", legacy_words::kShardLimit, "=", node.max_shards));
    }
    if (count == 0)
        reasons = str_cat("the cluster ", legacy_words::kNoDataNode, " with search; start a node with --roles=data");
    const StatusReason cause = count == 0    ? pb::Status::NO_DATA_NODE
                               : is_any_full ? pb::Status::NODES_FULL
                                             : pb::Status::GROUP_LIMIT;
    return make_status(may_return ? pb::STATUS_UNAVAILABLE : pb::STATUS_ENOSPC,
                       may_return ? pb::Status::NO_REASON : cause,
                       str_cat("no node can take another shard: ", reasons));
}

// --- Repairs ---------------------------------------------------------------------------------------------------------

std::optional<GroupMove> ShardPlanner::repair(const pb::Group& shard) const {
    if (is_moving(shard)) return redirect(shard);
    if (std::optional<GroupMove> move = add_data(shard)) return move;
    if (std::optional<GroupMove> move = remove_data(shard)) return move;
    Draft draft(shard, *this);
    if (!fix_witness(&draft)) return std::nullopt;
    return draft.move("the shard needs an odd number of voters");
}

// A move whose new node was lost gets another one, or is taken back.
std::optional<GroupMove> ShardPlanner::redirect(const pb::Group& shard) const {
    const auto lost = std::ranges::find_if(shard.replicas(), [this](const PlannedReplica& replica) {
        const GroupNode& node = node_in(nodes_, replica.node());
        return replica.phase() == PlannedReplica::COMES && !node.is_up && !node.is_home();
    });
    if (lost == shard.replicas().end()) return std::nullopt;
    const bool witness = lost->witness();
    Draft draft(shard, *this);
    draft.set(lost->node(), PlannedReplica::GOES, witness);
    std::string successor;
    if (draft.replicas().size() < 2 * kShardVotersMax)
        successor = witness ? best_witness(draft) : best_data_node(draft);
    for (const PlannedReplica& replica : shard.replicas()) {
        const bool was_going = replica.phase() == PlannedReplica::GOES && replica.witness() == witness;
        if (successor.empty() && was_going && node_in(nodes_, replica.node()).is_up) successor = replica.node();
    }
    if (!successor.empty()) draft.set(successor, PlannedReplica::COMES, witness);
    if (draft.nodes_of(false).empty()) return std::nullopt;
    return draft.move(str_cat(lost->node(), " was lost before it had its replica"));
}

std::optional<GroupMove> ShardPlanner::add_data(const pb::Group& shard) const {
    Draft draft(shard, *this);
    size_t placed = 0;
    std::string misplaced;
    for (const std::string& id : draft.nodes_of(false)) {
        const GroupNode& node = node_in(nodes_, id);
        if (draft.suits(node, false)) {
            ++placed;
        } else if (misplaced.empty() || !node.is_up) {
            misplaced = id;
        }
    }
    const size_t wanted = data_replicas_of(shard.shard());
    if (placed >= wanted) return std::nullopt;
    // A replica that is merely in another tier is still a copy, so it goes only when there are enough.
    const bool is_replaced =
        !misplaced.empty() && (draft.nodes_of(false).size() >= wanted || !node_in(nodes_, misplaced).is_home() ||
                               !may_keep(node_in(nodes_, misplaced), false));
    if (const std::string target = best_data_node(draft); !target.empty()) {
        if (is_replaced) draft.set(misplaced, PlannedReplica::GOES, false);
        draft.set(target, PlannedReplica::COMES, false);
        fix_witness(&draft);
        return draft.move(is_replaced ? str_cat(target, " replaces ", misplaced)
                                      : str_cat(target, " can take an additional data replica"));
    }
    // The only node that could take a data replica has the witness, which must go first.
    for (const std::string& id : draft.nodes_of(true)) {
        const GroupNode& node = node_in(nodes_, id);
        if (!node.is_up || !draft.suits(node, false) || !has_room(id)) continue;
        draft.set(id, PlannedReplica::GOES, true);
        // Without the witness, a lost replica would leave no majority.
        if (!misplaced.empty() && !node_in(nodes_, misplaced).is_up) draft.set(misplaced, PlannedReplica::GOES, false);
        const std::vector<std::string> left = draft.nodes_of(false);
        const auto is_up = [this](const std::string& other) { return node_in(nodes_, other).is_up; };
        if (left.empty() || !std::ranges::all_of(left, is_up)) return std::nullopt;
        return draft.move(str_cat("the witness on ", id, " makes room for a data replica"));
    }
    return std::nullopt;
}

std::optional<GroupMove> ShardPlanner::remove_data(const pb::Group& shard) const {
    Draft draft(shard, *this);
    const std::vector<std::string> data = draft.nodes_of(false);
    if (data.size() < 2) return std::nullopt;
    const std::string& worst = *std::ranges::max_element(data, {}, [&](const std::string& id) {
        const GroupNode& node = node_in(nodes_, id);
        const bool is_known = loads_.contains(id);
        return std::tuple(!may_keep(node, false), !draft.suits(node, false), !node.is_up, draft.crowding(id, true),
                          !node.is_metadata_drive, is_known ? load_of_index(id, shard) : 0,
                          is_known ? loads_.at(id).data : 0);
    });
    // A node that leaves goes without a successor only if the cluster has no node left to be one.
    const bool leaves = !may_keep(node_in(nodes_, worst), false);
    const size_t needed = leaves ? shard_target(shard.shard(), nodes_).data_replicas : data_replicas_of(shard.shard());
    const auto others = static_cast<size_t>(std::ranges::count_if(
        data, [&](const std::string& id) { return id != worst && may_keep(node_in(nodes_, id), false); }));
    const bool is_surplus = data.size() > data_replicas_of(shard.shard());
    if (!is_surplus && (others == 0 || others < needed)) return std::nullopt;
    draft.set(worst, PlannedReplica::GOES, false);
    fix_witness(&draft);
    return draft.move(leaves ? str_cat(worst, " is leaving") : std::string("the index has fewer replicas now"));
}

// --- Improvements ----------------------------------------------------------------------------------------------------

std::optional<GroupMove> ShardPlanner::improve(const pb::Group& shard) const {
    const auto is_well = [this](const PlannedReplica& replica) {
        const GroupNode& node = node_in(nodes_, replica.node());
        return replica.phase() == PlannedReplica::STAYS && node.is_up && node.is_home();
    };
    if (!std::ranges::all_of(shard.replicas(), is_well)) return std::nullopt;
    for (const PlannedReplica& replica : shard.replicas()) {
        if (std::optional<GroupMove> move = relocate(shard, replica)) return move;
    }
    return std::nullopt;
}

// Each move lowers the first of these measures that it changes, so moves come to an end: the crowding of data replicas,
// that of all voters, the excess over --max-shards, the replicas outside metadata drives, the imbalance of the index,
// that of all shards.
std::optional<GroupMove> ShardPlanner::relocate(const pb::Group& shard, const pb::GroupReplica& replica) const {
    const std::string& from = replica.node();
    const bool witness = replica.witness();
    Draft draft(shard, *this);
    draft.set(from, PlannedReplica::GOES, witness);
    const auto crowding = [&](const std::string& node) {
        return std::pair(witness ? Crowding{} : draft.crowding(node, true), draft.crowding(node, false));
    };
    const auto before = crowding(from);
    const size_t load = loads_.at(from).data;
    const size_t index_load = load_of_index(from, shard);
    const uint32_t limit = nodes_.at(from).max_shards;
    const bool is_over_limit = limit != 0 && load > limit;
    // Most replicas are settled here, without a look at the other nodes.
    const bool may_be_uneven =
        !witness && (is_over_limit || index_load >= 2 || load - std::min(load, least_data_) >= 2);
    const bool is_on_metadata_drive = nodes_.at(from).is_metadata_drive;
    const bool is_second_choice = has_metadata_drives_ && !is_on_metadata_drive;
    if (!may_be_uneven && !is_second_choice && before == std::pair(Crowding{}, Crowding{})) return std::nullopt;
    const std::string to = witness ? best_witness(draft) : best_data_node(draft);
    if (to.empty() || crowding(to) > before) return std::nullopt;
    std::string why;
    if (crowding(to) < before) {
        why = str_cat(from, " shares a zone, rack or host with another replica");
    } else if (is_second_choice && nodes_.at(to).is_metadata_drive) {
        why = str_cat(to, " is a metadata drive");
    } else if (!may_be_uneven || (is_on_metadata_drive && !nodes_.at(to).is_metadata_drive && !is_over_limit)) {
        return std::nullopt;
    } else if (is_over_limit) {
        why = str_cat(from, " has more shards than --max-shards=", limit);
    } else {
        const size_t index_to = load_of_index(to, shard);
        const bool evens_all = index_load > index_to && load >= loads_.at(to).data + 2;
        if (index_load < index_to + 2 && !evens_all) return std::nullopt;
        why = str_cat("rebalancing from ", from, " to ", to);
    }
    draft.set(to, PlannedReplica::COMES, witness);
    return draft.move(std::move(why));
}

}  // namespace sandstore
