#include "services/status/replicated_data.h"

#include <algorithm>
#include <array>
#include <set>
#include <vector>

#include "runtime/failure_margin.h"
#include "runtime/members.h"
#include "runtime/node_condition.h"
#include "runtime/node_pools.h"
#include "runtime/node_profile.h"
#include "runtime/planted.h"
#include "runtime/replica_condition.h"
#include "runtime/status_reason.h"
#include "runtime/text.h"
#include "runtime/tolerance.h"
#include "services/status/readiness.h"
#include "services/status/standby_status.h"

namespace sandstore {
namespace {

using Names = google::protobuf::RepeatedPtrField<std::string>;

constexpr const char* kChunksUncounted = "chunk replicas are still being counted: try again shortly";

const pb::RaftPeerStatus* find_peer(const pb::NodeStatus& leader, std::string_view id) {
    for (const pb::RaftPeerStatus& peer : leader.raft().peers()) {
        if (peer.node_id() == id) return &peer;
    }
    return nullptr;
}

// Why the root replica of a node that is up does not count, by its own account or the leader's.
std::string out_of_sync(const LedCluster& cluster, const pb::NodeStatus& node) {
    const pb::RaftPeerStatus* peer = find_peer(cluster.leader, node.id());
    if (node.raft().forgot() || (peer != nullptr && peer->forgot())) {
        return str_cat(node.id(), " lost the storage that held its Raft vote");
    }
    if (std::ranges::count(cluster.members().rejoining(), node.id()) > 0) {
        return str_cat(node.id(), " is new or lost its storage, and is catching up to get a Raft vote");
    }
    if (!node.raft().state_damage().empty()) {
        return str_cat("the file metadata of ", node.id(), " is damaged on disk (", node.raft().state_damage(), ")");
    }
    if (peer != nullptr && peer->owed_index() != 0) return str_cat(node.id(), " lost acknowledged log entries");
    if (peer != nullptr && peer->state() == pb::RaftPeerStatus::SNAPSHOT) {
        return str_cat(node.id(), " is receiving a snapshot");
    }
    const uint64_t has = peer == nullptr ? node.raft().last_index() : entries_held(peer->match_index(), node.raft());
    const uint64_t committed = cluster.leader.raft().commit_index();
    if (committed > has + kEntriesBehindMax) return str_cat(node.id(), " is ", committed - has, " entries behind");
    return "";
}

// Why this voter would not acknowledge a write soon; empty when it would.
std::string hindrance(const LedCluster& cluster, const std::string& id) {
    const pb::NodeStatus* node = cluster.find(id);
    if (node == nullptr || (!node->up() && !node->slow())) return str_cat(id, " is down");
    if (!node->has_raft()) return str_cat(id, " is not responding");
    if (has_full_log(*node)) return str_cat("the disk of ", id, " is full");
    if (has_stalled_log(*node)) return str_cat("the disk of ", id, " is not responding");
    if (std::string why = out_of_sync(cluster, *node); !why.empty()) return why;
    for (const ReadyCheck& check : ready_checks(*node)) {
        if (!check.passed && check.name != "tables" && check.name != "probation")
            return str_cat(id, " is not ready: ", check.detail);
    }
    return "";
}

// A majority of the voters without `stop` could commit; otherwise the reason.
std::string no_quorum(const LedCluster& cluster, const Names& voters, const Stop& stop) {
    const std::string& leaving = stop.name;
    const int needed = voters.size() / 2 + 1;
    int able = 0;
    std::string hindrances;
    for (const std::string& id : voters) {
        if (stop.nodes.contains(id)) continue;
        const std::string why = hindrance(cluster, id);
        if (why.empty()) ++able;
        if (!why.empty()) str_append(&hindrances, hindrances.empty() ? "" : ", ", why);
    }
    if (able >= needed || planted("quorum-not-needed")) return "";
    std::string text = leaving.empty() ? "only " : str_cat("without ", leaving, ", only ");
    const char* verb = able == 1 ? " is" : " are";
    str_append(&text, able, " of ", voters.size(), voters.size() == 1 ? " voter" : " voters",
               leaving.empty() ? verb : " would be", " up and caught up, and ", needed,
               needed == 1 ? " is needed" : " are needed");
    if (!hindrances.empty()) str_append(&text, ": ", hindrances);
    return text;
}

// Of data that needs `needed` of the `working` nodes.
void lower_to_nodes(const LedCluster& cluster, const std::vector<std::string>& working, size_t needed,
                    std::string_view name, pb::FailureMargin* margin) {
    std::vector<std::string_view> hosts;
    hosts.reserve(working.size());
    for (const std::string& id : working) hosts.push_back(host_or_node(profile_of(cluster.members(), id).host(), id));
    lower_margin(
        spare_domains({working.begin(), working.end()}, needed), spare_domains(std::move(hosts), needed),
        [name] { return std::string(name); }, margin);
}

const pb::CopiesReport::Node* find_count(const pb::CopiesReport& report, std::string_view id) {
    for (const pb::CopiesReport::Node& node : report.nodes()) {
        if (node.node_id() == id) return &node;
    }
    return nullptr;
}

bool is_member(const pb::RaftConfiguration& members, std::string_view id) {
    return members_of(members).contains(std::string(id));
}

// A node that the leader has counted on, and that is down now. Empty: there is none.
std::string lost_since_count(const LedCluster& cluster) {
    for (const pb::CopiesReport::Node& counted : cluster.leader.copies_report().nodes()) {
        const pb::NodeStatus* line = cluster.find(counted.node_id());
        // One that was removed has no line any more.
        if (counted.counted() && line != nullptr && !line->up()) return counted.node_id();
    }
    return "";
}

// The lines of a status are not taken at one moment, so a node can have returned after the leader wrote its own.
// The count also takes a node that is still starting for one that is away, and assumes that it has its replicas.
bool has_returned_since_count(const LedCluster& cluster) {
    constexpr uint64_t kRecentStartUs = 60'000'000;
    for (const pb::CopiesReport::Node& count : cluster.leader.copies_report().nodes()) {
        const pb::NodeStatus* line = cluster.find(count.node_id());
        if (!count.counted() && count.places() > 0 && line != nullptr && line->up() &&
            line->uptime_us() < kRecentStartUs)
            return true;
    }
    return std::ranges::any_of(cluster.leader.view().peers(), [&cluster](const pb::PeerView::Peer& peer) {
        const pb::NodeStatus* line = cluster.find(peer.id());
        return peer.route() == pb::PeerView::DOWN && line != nullptr && line->up() &&
               is_member(cluster.members(), peer.id());
    });
}

// Why no chunk can be known to outlive this node; empty when all can. The leader has counted who holds what. Whatever
// was written since then is on a majority of its copies, and all the nodes that were counted are still there.
std::string last_copies(const LedCluster& cluster, const pb::NodeStatus& node) {
    const pb::NodeStatus& leader = cluster.leader;
    // What a member says of its own chunks may be a moment old; the leader counts those that have a place there.
    const bool holds_none = node.chunks().chunk_count() == 0;
    if (node.copies() == 0 || (holds_none && !is_member(leader.raft().configuration(), node.id()))) return "";
    const pb::CopiesReport& report = leader.copies_report();
    const pb::CopiesReport::Node* own = find_count(report, node.id());
    if (report.rounds() == 0 || !report.current() || own == nullptr || !own->counted()) {
        return kChunksUncounted;
    }
    if (node.copies() == 1 && node.id() != cluster.members().standby() && (own->places() > 0 || !holds_none)) {
        return str_cat("the replication factor is 1, and ", node.id(), " holds the only replica of ",
                       std::max(own->places(), node.chunks().chunk_count()), " chunks");
    }
    if (own->last() > 0) {
        return str_cat(node.id(), report.estimated() ? " may hold" : " holds", " the only reachable intact replica of ",
                       own->last(), own->last() == 1 ? " chunk" : " chunks");
    }
    const std::string lost = lost_since_count(cluster);
    return lost.empty() ? "" : str_cat(lost, " went down after chunk replicas were counted: try again shortly");
}

std::string last_copies_on_host(const LedCluster& cluster, const Stop& stop) {
    for (const std::string& id : stop.nodes) {
        const pb::NodeStatus& node = *cluster.find(id);
        if (std::string problem = node.up() ? last_copies(cluster, node) : ""; !problem.empty()) return problem;
    }
    const pb::CopiesReport& report = cluster.leader.copies_report();
    if (!report.has_margin() || !report.current()) return kChunksUncounted;
    const auto own = std::ranges::find(report.hosts(), stop.host, &pb::CopiesReport::Node::node_id);
    if (own == report.hosts().end()) return "";
    return str_cat("without ", stop.name, ", ", own->last(),
                   own->last() == 1 ? " chunk or stripe" : " chunks or stripes",
                   report.estimated() ? " might" : " would", " be unreadable");
}

// A program from before feature levels has no Mover.
bool counts_no_chunks(const pb::NodeStatus& leader) {
    return !leader.version().empty() && leader.raft().feature_level() == 0;
}

// A new chunk is on a majority of its copies when it is acknowledged: so many nodes must be there that store some.
std::string no_room_for_copies(const LedCluster& cluster, const Stop& stop) {
    const std::string& leaving = stop.name;
    const pb::NodeStatus& leader = cluster.leader;
    const pb::RaftConfiguration& members = leader.raft().configuration();
    std::set<std::string> nodes = data_nodes_of(members);
    // A search cluster with two data nodes must survive the loss of one, which file writes would not.
    const bool has_no_chunks = leader.copies_report().rounds() > 0 && leader.copies_report().chunks() == 0;
    const auto stores_data = [&members](const std::string& id) { return is_data_node(members, id); };
    if (separates_roles(members) && has_no_chunks) return "";
    if (!stop.nodes.empty() && std::ranges::none_of(stop.nodes, stores_data)) return "";
    std::erase_if(nodes, [&](const std::string& id) { return std::ranges::count(members.leaving(), id) > 0; });
    const uint32_t most = std::max(leader.copies(), leader.copies_report().most_copies());
    const size_t copies = std::min<size_t>(most, nodes.size());
    const size_t needed = copies / 2 + 1;
    // Where writes fail already, full disks must not forbid the restart that adds a disk.
    const bool needs_space = leaving.empty() || no_room_for_copies(cluster, {}).empty();
    std::string full;
    const auto able = [&](const std::string& id) {
        const pb::NodeStatus* node = stop.nodes.contains(id) ? nullptr : cluster.find(id);
        if (node != nullptr && needs_space && has_full_chunk_store(*node)) {
            str_append(&full, full.empty() ? "; no free space on " : ", ", id);
            return false;
        }
        return node != nullptr && node->up() && node->chunks().problem().empty();
    };
    const auto count = static_cast<size_t>(std::ranges::count_if(nodes, able));
    if (copies == 0 || count >= needed || planted("quorum-not-needed")) return "";
    return str_cat(leaving.empty() ? "only " : str_cat("without ", leaving, ", only "), count, " of ", nodes.size(),
                   " nodes could store new file data, and ", needed, needed == 1 ? " is needed" : " are needed", full);
}

// A cluster that makes a promise refuses a write that full disks would leave with less (Placement::choose).
std::string no_room_for_promise(const LedCluster& cluster) {
    const pb::RaftConfiguration& members = cluster.members();
    if (promised_failures(members) == 0) return "";
    size_t nodes = 0;
    size_t up = 0;
    size_t roomy = 0;
    std::set<std::string_view> hosts_up;
    std::set<std::string_view> hosts_with_room;
    for (const std::string& id : data_nodes_of(members)) {
        if (std::ranges::count(members.leaving(), id) > 0) continue;
        ++nodes;
        const pb::NodeStatus* node = cluster.find(id);
        if (node == nullptr || !node->up() || !node->chunks().problem().empty()) continue;
        ++up;
        hosts_up.insert(host_or_node(node->host(), node->id()));
        if (has_full_chunk_store(*node)) continue;
        ++roomy;
        hosts_with_room.insert(host_or_node(node->host(), node->id()));
    }
    const size_t copies = cluster.leader.copies();
    if (const size_t needed = std::min({copies, up, (nodes + 1) / 2}); roomy < needed)
        return str_cat("only ", roomy, " of ", nodes, " nodes have free space for file data, and ", needed,
                       " are needed");
    if (copies <= 1 || hosts_with_room.size() != 1 || hosts_up.size() == 1) return "";
    return str_cat("only host ", *hosts_with_room.begin(), " has free space for file data, and two hosts are needed");
}

// Without a report, in a cluster that is partly on an earlier release: judged only by which nodes are up.
std::string ranges_need_by_nodes(const LedCluster& cluster, const pb::NodeStatus& leaving) {
    const auto goes_on = [&](const std::string& id) {
        const pb::NodeStatus* node = cluster.find(id);
        return id != leaving.id() && node != nullptr && node->up() && node->has_raft() && !node->raft().disk_full() &&
               !has_stalled_log(*node);
    };
    for (const pb::GroupsHere::Voters& voters : leaving.groups().voters()) {
        if (std::ranges::count(voters.nodes(), leaving.id()) == 0) continue;
        if (2 * std::ranges::count_if(voters.nodes(), goes_on) > voters.nodes_size()) continue;
        std::string names;
        for (const std::string& id : voters.nodes()) str_append(&names, names.empty() ? "" : ", ", id);
        return str_cat("without ", leaving.id(), ", the tables or buckets replicated on ", names,
                       " would have no majority");
    }
    return "";
}

class RootGroupData final : public ReplicatedData {
 public:
    std::string unavailable(const LedCluster& cluster) const override { return quorum_problem(cluster, {}); }

    NodeDemands demands(const LedCluster& /*cluster*/) const override { return root_group_demands(); }

    std::string under_replicated(const LedCluster& cluster) const override {
        const pb::RaftConfiguration& members = cluster.members();
        for (const std::string& id : members_of(members)) {
            const pb::NodeStatus* node = cluster.find(id);
            if (node == nullptr) continue;
            // It responds, and it is not known yet whether it has kept its data.
            if (!node->up() && node->has_founding()) return str_cat(id, " is starting");
            if (const std::string why = missing_feature_level(*node); !why.empty()) return str_cat(id, ": ", why);
            if (const std::string why = unrecorded_roles(*node, members); !why.empty()) return str_cat(id, ": ", why);
            const bool should_vote =
                std::ranges::count(members.voters(), id) + std::ranges::count(members.rejoining(), id) > 0;
            if (!should_vote || !node->up() || !node->has_raft()) continue;
            const std::string why = out_of_sync(cluster, *node);
            if (!why.empty()) return str_cat("the root group is under-replicated: ", why);
        }
        std::string lost;
        int left = members.voters_size();
        for (const std::string& id : cluster.status.groups().lost_nodes()) {
            if (std::ranges::count(members.voters(), id) == 0) continue;
            str_append(&lost, lost.empty() ? "" : ", ", id);
            --left;
        }
        const int wanted = promised_failures(members) == 0 ? std::min<int>(kRootVotersWanted, members.voters_size())
                                                           : static_cast<int>(root_voters(members));
        if (left >= wanted) return "";
        return str_cat("the root group has ", left, " of ", std::max(wanted, members.voters_size()), " voters",
                       lost.empty() ? "" : "; start or replace ", lost);
    }

    std::string needs(const LedCluster& cluster, const Stop& stop) const override {
        return quorum_problem(cluster, stop);
    }

    std::optional<pb::FailureMargin> margin(const LedCluster& cluster) const override {
        pb::FailureMargin margin;
        for (const Names* voters : {&cluster.members().voters(), &cluster.members().old_voters()}) {
            if (voters->empty()) continue;
            std::vector<std::string> working(voters->begin(), voters->end());
            std::erase_if(working, [&](const std::string& id) { return !hindrance(cluster, id).empty(); });
            lower_to_nodes(cluster, working, static_cast<size_t>(voters->size()) / 2 + 1, "the root group", &margin);
        }
        return margin;
    }

    // A drained node keeps its vote; the membership change that removes it needs a quorum itself.
    std::string remains_on(const LedCluster& /*cluster*/, const std::string& /*node_id*/) const override { return ""; }

    std::string exposed(const LedCluster& cluster) const override {
        if (const std::optional<StandbyStatus> standby = standby_status(cluster)) return standby->text();
        const std::string& exposure = cluster.status.groups().voters_exposure();
        return exposure.empty() ? "" : str_cat("the root group depends on one failure domain: ", exposure);
    }

 private:
    static std::string quorum_problem(const LedCluster& cluster, const Stop& stop) {
        const pb::RaftConfiguration& members = cluster.members();
        const Names& voters = members.voters().empty() ? cluster.leader.raft().voters() : members.voters();
        std::string problem = no_quorum(cluster, voters, stop);
        if (!problem.empty() || members.old_voters().empty()) return problem;
        problem = no_quorum(cluster, members.old_voters(), stop);
        if (problem.empty()) return problem;
        return problem +
               " (a membership change is in progress and needs a majority of both the old and the new voters)";
    }
};

// Replicated chunks and the fragments of stripes, as the leader's Mover has counted them.
class ChunkData final : public ReplicatedData {
 public:
    std::string unavailable(const LedCluster& cluster) const override {
        const std::string problem = no_room_for_copies(cluster, {});
        return problem.empty() ? no_room_for_promise(cluster) : problem;
    }

    NodeDemands demands(const LedCluster& cluster) const override {
        NodeDemands demands = cluster.leader.copies_report().demands();
        if (cluster.leader.copies_report().rounds() == 0) {
            demand_for(pb::NodeDemand::CHUNKS, kDataPool, cluster.leader.copies(), &demands);
        }
        return demands;
    }

    std::string under_replicated(const LedCluster& cluster) const override {
        const pb::CopiesReport& report = cluster.leader.copies_report();
        if (report.rounds() == 0) return counts_no_chunks(cluster.leader) ? "" : kChunksUncounted;
        if (report.fewer() == 0) return report.outdated() || has_returned_since_count(cluster) ? kChunksUncounted : "";
        std::string text =
            str_cat(report.estimated() ? "about " : "", report.fewer(), " of ", report.chunks(),
                    " chunks have fewer than ", report.copies(), report.copies() == 1 ? " replica" : " replicas");
        if (report.none() > 0) {
            str_append(&text, ", and ", report.none(),
                       " of them have no reachable replica: their data is unreadable until a node with a replica "
                       "returns");
        }
        if (!report.problem().empty()) str_append(&text, " (", report.problem(), ")");
        return text;
    }

    std::string needs(const LedCluster& cluster, const Stop& stop) const override {
        if (std::string problem = no_room_for_copies(cluster, stop); !problem.empty()) return problem;
        return stop.host.empty() ? last_copies(cluster, *cluster.find(stop.name)) : last_copies_on_host(cluster, stop);
    }

    std::optional<pb::FailureMargin> margin(const LedCluster& cluster) const override {
        const pb::CopiesReport& report = cluster.leader.copies_report();
        if (!report.has_margin() || !report.current() || report.outdated() || !lost_since_count(cluster).empty())
            return std::nullopt;
        pb::FailureMargin margin = report.margin();
        // What was written since the count survives only what a write is promised.
        const uint32_t promised = promised_failures(cluster.members());
        const auto drives = static_cast<int32_t>(promised != 0 ? promised : cluster.leader.copies() / 2);
        const int32_t hosts = has_host_labels(cluster.members()) ? std::min(drives, 1) : drives;
        if (promised != 0 || cluster.leader.copies() != 0)
            lower_margin(
                drives, hosts, [] { return std::string("new file data"); }, &margin);
        return margin;
    }

    std::string remains_on(const LedCluster& cluster, const std::string& node_id) const override {
        const pb::CopiesReport& report = cluster.leader.copies_report();
        if (!report.current() || report.configuration_index() < cluster.leader.raft().configuration_index()) {
            return "the node's chunks are still being counted";
        }
        const pb::CopiesReport::Node* count = find_count(report, node_id);
        if (count == nullptr || count->places() == 0) return "";
        return str_cat(count->places(), " chunks are still on the node", report.problem().empty() ? "" : ": ",
                       report.problem());
    }

    std::string exposed(const LedCluster& cluster) const override {
        if (counts_no_chunks(cluster.leader))
            return "chunk replicas are not counted while the leader runs release f1eee8d";
        const pb::CopiesReport& report = cluster.leader.copies_report();
        if (!report.exposure().empty()) return report.exposure();
        // A small cluster lowers the default factor silently, but not a higher one that somebody has asked for.
        constexpr uint32_t kDefaultCopies = 3;
        for (const pb::NodeDemand& demand : report.demands()) {
            if (demand.kind() != pb::NodeDemand::CHUNKS || demand.count() == 0 || demand.nodes() <= kDefaultCopies)
                continue;
            const uint32_t nodes = pool_size(expected_nodes(cluster.members()), kDataPool);
            if (demand.nodes() <= nodes) continue;
            return str_cat("the replication factor of ", demand.count(), " chunks is ", demand.nodes(),
                           ", but the number of data nodes is ", nodes, "; add nodes, or lower the factor");
        }
        return "";
    }
};

// The Raft groups of tables, buckets and search shards, as the leader's Balancer has judged them for this status.
class RangeData final : public ReplicatedData {
 public:
    std::string unavailable(const LedCluster& cluster) const override {
        const pb::GroupsReport& report = cluster.status.groups();
        // A shard also needs a data replica with all documents.
        const bool has_shards = report.unavailable().shards() > 0;
        const bool lacks_documents = has_shards && (report.unavailable().examples(0).lacks_documents() ||
                                                    says_documents_are_lacking(report.unavailable().examples(0).why()));
        const std::string dead =
            finding_text(report.unavailable(), lacks_documents ? "is unavailable" : "has no majority");
        if (dead.empty()) return finding_text(report.refusing_writes(), "refuses writes");
        if (is_damaged_single_node(cluster.status)) return finding_text(report.unavailable(), "is damaged") + ".";
        if (std::ranges::any_of(cluster.status.nodes(), has_full_log)) return dead + ". Free some disk space";
        // Forced recovery loses writes, which a node that is merely slow or cut off still has.
        if (report.unavailable().with_live_majority() == report.unavailable().count() ||
            std::ranges::any_of(cluster.status.nodes(), &pb::NodeStatus::slow)) {
            return dead + ". Check the network and the disks of its nodes";
        }
        if (lacks_documents) {
            return str_cat(dead,
                           ". Start the missing nodes. If none has all documents, `sandstore cluster recover-tables` "
                           "shows what survives, and with --force continues from that; an index that has lost all data "
                           "replicas of a shard must be deleted");
        }
        return str_cat(dead,
                       ". Start the missing nodes, or run `sandstore cluster recover-tables` if their data is lost",
                       has_shards ? "; an index that has lost all data replicas of a shard must be deleted" : "");
    }

    NodeDemands demands(const LedCluster& cluster) const override { return cluster.status.groups().demands(); }

    std::string under_replicated(const LedCluster& cluster) const override {
        const pb::GroupsReport& report = cluster.status.groups();
        if (!report.problem().empty()) return report.problem();
        std::string text = finding_text(report.under_replicated(), "is under-replicated");
        return text.empty() ? unready_member(cluster, "") : text;
    }

    std::string needs(const LedCluster& cluster, const Stop& stop) const override {
        if (!stop.host.empty()) return needs_host(cluster.status.groups(), stop);
        const pb::NodeStatus& node = *cluster.find(stop.name);
        if (!cluster.status.has_groups()) {
            const std::string problem = ranges_need_by_nodes(cluster, node);
            return problem.empty() ? unready_member(cluster, node.id()) : problem;
        }
        if (!cluster.status.groups().problem().empty()) return cluster.status.groups().problem();
        const pb::GroupsReport::Finding& needed = ranges_on(cluster.status, node.id()).needed();
        const std::string text =
            finding_text(needed, needed.shards() > 0 ? "would be unavailable" : "would have no majority");
        return text.empty() ? "" : str_cat("without ", node.id(), ", ", text);
    }

    // The root group drops a replica only after its successor has caught up and has been given the vote.
    std::string remains_on(const LedCluster& cluster, const std::string& node_id) const override {
        if (!cluster.status.groups().problem().empty()) return cluster.status.groups().problem();
        const pb::NodeStatus* node = cluster.find(node_id);
        const uint64_t assigned =
            planted("dead-node-counted-as-drained") ? 0 : ranges_on(cluster.status, node_id).replicas();
        const uint64_t left = std::max<uint64_t>(assigned, node == nullptr ? 0 : node->groups().hosted());
        const bool has_shards = ranges_on(cluster.status, node_id).shards() > 0;
        return left == 0 ? "" : str_cat(left, has_shards ? " shard or" : "", " table replicas are still on the node");
    }

    std::string exposed(const LedCluster& cluster) const override {
        const pb::GroupsReport& report = cluster.status.groups();
        const std::string single = finding_text(report.single_copy(), "has all its documents on only one disk");
        const std::string crowded = finding_text(report.exposed(), "depends on one failure domain");
        return str_cat(single, single.empty() || crowded.empty() ? "" : "; ", crowded);
    }

    std::optional<pb::FailureMargin> margin(const LedCluster& cluster) const override {
        const pb::GroupsReport& report = cluster.status.groups();
        return report.has_margin() && report.problem().empty() ? std::optional(report.margin()) : std::nullopt;
    }

 private:
    static std::string needs_host(const pb::GroupsReport& report, const Stop& stop) {
        if (!report.problem().empty()) return report.problem();
        if (!report.has_margin()) return "tables are judged by host only when all nodes run release 0.7 or later";
        const auto own = std::ranges::find(report.hosts(), stop.host, &pb::GroupsReport::Node::node_id);
        if (own == report.hosts().end()) return "";
        return str_cat("without ", stop.name, ", ", finding_text(own->needed(), "would be unavailable"));
    }

    static std::string unready_member(const LedCluster& cluster, std::string_view besides) {
        for (const pb::NodeStatus& node : cluster.status.nodes()) {
            const std::string& why = node.groups().replicas().not_ready();
            if (why.empty() || node.id() == besides || !is_member(cluster.members(), node.id())) continue;
            return str_cat(node.id(), " is not ready: ", why);
        }
        return "";
    }
};

}  // namespace

const pb::NodeStatus* LedCluster::find(std::string_view node_id) const {
    const auto found = std::ranges::find(status.nodes(), node_id, &pb::NodeStatus::id);
    return found == status.nodes().end() ? nullptr : &*found;
}

std::span<const ReplicatedData* const> replicated_data() {
    static const RootGroupData kRoot;
    static const RangeData kRanges;
    static const ChunkData kChunks;
    static const std::array<const ReplicatedData*, 3> kAll = {&kRanges, &kRoot, &kChunks};
    return kAll;
}

std::optional<LedCluster> led_cluster(const pb::ClusterStatus& status) {
    const auto leader = std::ranges::find(status.nodes(), status.leader_id(), &pb::NodeStatus::id);
    if (status.leader_id().empty() || leader == status.nodes().end() || !leader->up() || !leader->has_raft())
        return std::nullopt;
    return LedCluster{status, *leader};
}

std::string why_needed(const LedCluster& cluster, const Stop& stop) {
    for (const ReplicatedData* kind : replicated_data()) {
        if (std::string problem = kind->needs(cluster, stop); !problem.empty()) return problem;
    }
    for (const pb::NodeStatus& other : cluster.status.nodes()) {
        for (const pb::PeerView::Peer& peer : other.view().peers()) {
            if (!stop.nodes.contains(peer.via()) || stop.nodes.contains(other.id()) || stop.nodes.contains(peer.id()))
                continue;
            return str_cat(peer.via(), " relays the messages between ", other.id(), " and ", peer.id(),
                           ", whose link is broken");
        }
    }
    return "";
}

NodeDemands node_demands(const LedCluster& cluster) {
    NodeDemands demands;
    for (const ReplicatedData* kind : replicated_data()) demands.MergeFrom(kind->demands(cluster));
    return demands;
}

std::string finding_text(const pb::GroupsReport::Finding& finding, std::string_view predicate) {
    if (finding.examples().empty()) return "";
    const pb::GroupsReport::Range& first = finding.examples(0);
    std::string text = str_cat(first.table(), " (group ", first.group(), ") ", predicate, ": ", first.why());
    if (finding.count() == 1) return text;
    text += "; likewise";
    for (int i = 1; i < finding.examples_size(); ++i) {
        str_append(&text, i == 1 ? " " : ", ", finding.examples(i).table(), " (group ", finding.examples(i).group(),
                   ")");
    }
    const uint64_t more = finding.count() - static_cast<uint64_t>(finding.examples_size());
    if (more > 0) str_append(&text, finding.examples_size() > 1 ? " and " : " ", more, " more");
    return text;
}

const pb::GroupsReport::Node& ranges_on(const pb::ClusterStatus& status, std::string_view node_id) {
    const auto& nodes = status.groups().nodes();
    const auto found = std::ranges::find(nodes, node_id, &pb::GroupsReport::Node::node_id);
    return found == nodes.end() ? pb::GroupsReport::Node::default_instance() : *found;
}

bool is_damaged_single_node(const pb::ClusterStatus& status) {
    if (status.nodes_size() != 1) return false;
    const pb::NodeStatus& node = status.nodes(0);
    return !node.raft().state_damage().empty() ||
           std::ranges::count(node.groups().replicas().unsound(), pb::REPLICA_DAMAGED,
                              &pb::ReplicasHere::Set::condition) > 0;
}

}  // namespace sandstore
