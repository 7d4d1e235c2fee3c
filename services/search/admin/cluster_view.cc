#include "services/search/admin/cluster_view.h"

#include <algorithm>
#include <set>

#include "actors/table/search_tables.h"
#include "search/base/values.h"
#include "search/index/records.h"
#include "services/cluster/router.h"
#include "services/status/health.h"
#include "services/status/readiness.h"

namespace sandstore::search::admin {
namespace {

constexpr size_t kTablesListedSinglyMax = 8;
constexpr int64_t kNewIndexMs = 30'000;  // For so long, a shard that is still starting is yellow rather than red.
constexpr uint64_t kPollMinUs = 5'000;
constexpr uint64_t kPollMaxUs = 250'000;
constexpr std::string_view kHealthNames[] = {"green", "yellow", "red"};

// What a node that is up reports about its replicas.
struct NodeReplicas {
    uint64_t known_index = 0;
    bool is_full = false;  // Its disk is full, or its replicated state is at the memory limit.
    std::set<uint32_t> not_started;
    std::set<uint32_t> led;
};
using ReplicasByNode = std::map<std::string, NodeReplicas>;

ReplicasByNode replicas_by_node(const pb::ClusterStatus& status) {
    ReplicasByNode nodes;
    for (const pb::NodeStatus& node : status.nodes()) {
        if (!node.up()) continue;
        const pb::ReplicasHere& reported = node.groups().replicas();
        NodeReplicas& replicas = nodes[node.id()];
        replicas.known_index = reported.known_index();
        replicas.is_full = has_full_log(node) || node.memory().full();
        replicas.led.insert(node.groups().led().begin(), node.groups().led().end());
        replicas.not_started.insert(reported.incomplete().begin(), reported.incomplete().end());
        for (const auto& unsound : reported.unsound()) {
            replicas.not_started.insert(unsound.groups().begin(), unsound.groups().end());
        }
    }
    return nodes;
}

// The data replicas on nodes that are up: the leader, the others that are started, and then the rest.
std::vector<ShardCopy> copies_of(const pb::Group& group, const ReplicasByNode& nodes, size_t wanted) {
    size_t voters = 0;
    size_t voters_up = 0;
    for (const pb::GroupReplica& replica : group.replicas()) {
        if (replica.phase() == pb::GroupReplica::COMES) continue;
        ++voters;
        voters_up += nodes.count(replica.node());
    }
    const bool is_led = std::ranges::any_of(group.replicas(), [&](const pb::GroupReplica& replica) {
        return nodes.contains(replica.node()) && nodes.at(replica.node()).led.contains(group.id());
    });
    const bool is_moving = voters != static_cast<size_t>(group.replicas_size());
    const bool has_majority = is_led && (2 * voters_up > voters || is_moving);
    std::vector<ShardCopy> copies;
    std::vector<std::string> starting;
    std::vector<std::string> leaving;
    for (const pb::GroupReplica& replica : group.replicas()) {
        const auto node = nodes.find(replica.node());
        if (replica.witness() || node == nodes.end()) continue;
        const NodeReplicas& reported = node->second;
        if (!has_majority || reported.known_index < replica.since() || reported.not_started.contains(group.id())) {
            starting.push_back(replica.node());
        } else if (replica.phase() == pb::GroupReplica::GOES) {
            leaving.push_back(replica.node());
        } else {
            const auto position = reported.led.contains(group.id()) ? copies.begin() : copies.end();
            copies.insert(position, {ShardCopy::State::kStarted, replica.node(), ""});
        }
    }
    for (std::string& node : leaving) {
        const bool has_successor = !starting.empty();
        copies.push_back({has_successor ? ShardCopy::State::kRelocating : ShardCopy::State::kStarted, std::move(node),
                          has_successor ? starting.back() : ""});
        if (has_successor) starting.pop_back();
    }
    for (std::string& node : starting) copies.push_back({ShardCopy::State::kInitializing, std::move(node), ""});
    copies.resize(wanted);
    return copies;
}

ShardCounts counts_of(const std::vector<ShardCopy>& copies, bool is_new) {
    ShardCounts counts;
    for (const ShardCopy& copy : copies) {
        counts.active += copy.is_active() ? 1 : 0;
        counts.relocating += copy.state == ShardCopy::State::kRelocating ? 1 : 0;
        counts.initializing += copy.state == ShardCopy::State::kInitializing ? 1 : 0;
        counts.unassigned += copy.state == ShardCopy::State::kUnassigned ? 1 : 0;
    }
    counts.active_primaries = counts.active > 0 ? 1 : 0;
    const bool is_starting = is_new && counts.initializing > 0;
    if (counts.active < copies.size())
        counts.health = counts.active > 0 || is_starting ? Health::kYellow : Health::kRed;
    return counts;
}

// Such a shard refuses writes, or has a replica that no longer receives them.
bool has_full_replica(const pb::Group& group, const ReplicasByNode& nodes) {
    return std::ranges::any_of(group.replicas(), [&](const pb::GroupReplica& replica) {
        const auto node = nodes.find(replica.node());
        return node != nodes.end() && node->second.is_full;
    });
}

Task<std::map<std::string, pb::Group>> list_shard_groups(cluster::Router& router, const Indices& indices, bool stale) {
    std::vector<std::string> tables;
    for (const IndexPointer& index : indices) {
        for (uint32_t shard = 0; shard < index->settings().shards && tables.size() <= kTablesListedSinglyMax; ++shard) {
            tables.push_back(shard_table(index->uuid, shard));
        }
    }
    if (tables.size() > kTablesListedSinglyMax) tables = {""};
    std::vector<Task<std::vector<pb::Group>>> lists;
    lists.reserve(tables.size());
    for (const std::string& table : tables) lists.push_back(router.groups(table, stale));
    std::map<std::string, pb::Group> groups;
    for (const Task<std::vector<pb::Group>>& list : lists) {
        std::vector<pb::Group> listed = co_await list;
        for (pb::Group& group : listed) {
            if (is_shard_table(group.name()) && group.gone_at_us() == 0) groups[group.name()].Swap(&group);
        }
    }
    co_return groups;
}

bool matches_node(const ClusterView& view, const pb::NodeStatus& node, std::string_view filter) {
    if (filter == "_all") return true;
    if (filter == "_local") return node.id() == view.self;
    if (filter == "_master" || filter == "_cluster_manager") return node.id() == view.status.leader_id();
    const size_t colon = filter.find(':');
    if (colon == std::string_view::npos)
        return matches_pattern(filter, node.id()) || matches_pattern(filter, node_host(node));
    const std::string_view key = filter.substr(0, colon);
    if (key == "master" || key == "cluster_manager") return !node.node_profile().no_master();
    if (key == "data") return holds_shards(node);
    if (key == "coordinating_only") return node_roles(node).empty();
    const Json attributes = node_attributes(node);
    return attributes.find(key) != nullptr && matches_pattern(filter.substr(colon + 1), attributes.get(key).text());
}

}  // namespace

std::string_view health_name(Health health) {
    return kHealthNames[static_cast<size_t>(health)];
}

Health parse_health(std::string_view name) {
    std::string lower(name);
    for (char& letter : lower) letter = static_cast<char>(letter | 0x20);
    const auto* found = std::ranges::find(kHealthNames, lower);
    if (found == std::end(kHealthNames)) illegal_argument("unknown cluster health status [", name, "]");
    return static_cast<Health>(found - kHealthNames);
}

std::string_view ShardCopy::state_name() const {
    constexpr std::string_view kNames[] = {"STARTED", "RELOCATING", "INITIALIZING", "UNASSIGNED"};
    return kNames[static_cast<size_t>(state)];
}

void ShardCounts::add(const ShardCounts& other) {
    health = std::max(health, other.health);
    active_primaries += other.active_primaries;
    active += other.active;
    relocating += other.relocating;
    initializing += other.initializing;
    unassigned += other.unassigned;
}

double ShardCounts::active_percent() const {
    const uint64_t all = active + initializing + unassigned;
    return all == 0 ? 100.0 : static_cast<double>(active) / static_cast<double>(all) * 100;
}

Json ShardView::routing_json(size_t copy, std::string_view index) const {
    const auto name_or_null = [](const std::string& name) { return name.empty() ? Json() : Json(name); };
    return Json::object({{"state", copies[copy].state_name()},
                         {"primary", copy == 0},
                         {"node", name_or_null(copies[copy].node)},
                         {"relocating_node", name_or_null(copies[copy].relocating_node)},
                         {"shard", number},
                         {"index", index}});
}

// --- The view

static ClusterView view_for_caller(const Call& call, pb::ClusterStatus status) {
    ClusterView view;
    view.self = call.shared.router.world().dispatcher.node_id();
    view.status = std::move(status);
    for (pb::NodeStatus& node : *view.status.mutable_nodes()) node.set_address(call.address_for_client(node.address()));
    return view;
}

Task<ClusterView> load_cluster_view(Call& call) {
    pb::ClusterStatus status = co_await call.shared.router.status(false);
    co_return view_for_caller(call, std::move(status));
}

Task<ClusterView> load_managed_view(Call& call, bool is_local) {
    if (is_local) co_return co_await load_cluster_view(call);
    pb::ClusterStatus status = co_await call.shared.router.status_with_leader();
    ClusterView view = view_for_caller(call, std::move(status));
    view.demand_manager();
    co_return view;
}

Task<ClusterView> load_cluster_view(Call& call, Indices indices) {
    ClusterView view = co_await load_cluster_view(call);
    co_await add_indices(call, std::move(indices), &view);
    co_return view;
}

Task<> add_indices(Call& call, Indices indices, ClusterView* view) {
    // Without a leader any master can list the groups. Without any master the list could only time out.
    if (!indices.empty() && view->select_nodes("cluster_manager:true").empty()) view->demand_manager();
    const auto groups = co_await list_shard_groups(call.shared.router, indices, view->status.leader_id().empty());
    const ReplicasByNode nodes = replicas_by_node(view->status);
    const pb::NodeStatus* leader = view->find_node(view->status.leader_id());
    const std::string standby = leader == nullptr ? "" : leader->raft().configuration().standby();
    const auto takes_shards = [&standby](const pb::NodeStatus& node) {
        return holds_shards(node) && node.id() != standby;
    };
    const auto data_nodes = static_cast<size_t>(std::ranges::count_if(view->status.nodes(), takes_shards));
    for (IndexPointer& definition : indices) {
        IndexView& index = view->indices.emplace_back();
        index.index = std::move(definition);
        const IndexSettings& settings = index.index->settings();
        index.replicas = settings.replicas_wanted(data_nodes);
        const size_t wanted = index.replicas + size_t{1};
        const bool is_restoring = settings.values.contains(kRestoreSetting);
        const bool is_new = is_restoring || wall_ms(call) < settings.creation_date_ms + kNewIndexMs;
        for (uint32_t number = 0; number < settings.shards; ++number) {
            const auto group = groups.find(shard_table(index.index->uuid, number));
            ShardView& shard = index.shards.emplace_back();
            shard.number = number;
            shard.copies =
                group == groups.end() ? std::vector<ShardCopy>(wanted) : copies_of(group->second, nodes, wanted);
            for (ShardCopy& copy : shard.copies) {  // Clients wait for active shards to learn that a restore has ended.
                if (is_restoring && copy.is_active()) copy = {ShardCopy::State::kInitializing, copy.node, ""};
            }
            const auto is_up = [&](const pb::GroupReplica& replica) { return nodes.contains(replica.node()); };
            shard.counts = counts_of(
                shard.copies, is_new && group != groups.end() && std::ranges::all_of(group->second.replicas(), is_up));
            if (group != groups.end() && has_full_replica(group->second, nodes)) {
                shard.counts.health = std::max(shard.counts.health, Health::kYellow);
            }
            index.counts.add(shard.counts);
        }
        view->counts.add(index.counts);
    }
}

const pb::NodeStatus* ClusterView::find_node(std::string_view id) const {
    const auto found = std::ranges::find(status.nodes(), id, &pb::NodeStatus::id);
    return found == status.nodes().end() ? nullptr : &*found;
}

std::vector<const pb::NodeStatus*> ClusterView::select_nodes(std::string_view list) const {
    const std::vector<std::string> filters = split_list(list);
    std::vector<const pb::NodeStatus*> selected;
    for (const pb::NodeStatus& node : status.nodes()) {
        bool is_in = filters.empty();
        for (const std::string& filter : filters) {
            if (matches_node(*this, node, filter)) is_in = !filter.ends_with(":false");
        }
        if (is_in && node.up()) selected.push_back(&node);
    }
    return selected;
}

size_t ClusterView::data_nodes_up() const {
    return select_nodes("data:true").size();
}

Health ClusterView::overall_health() const {
    const ClusterHealth::Color best = health_of(status).search_color();
    if (best == ClusterHealth::Color::kGreen) return counts.health;
    return std::max(counts.health, best == ClusterHealth::Color::kRed ? Health::kRed : Health::kYellow);
}

void ClusterView::demand_manager() const {
    if (!status.leader_id().empty()) return;
    fail(503, "cluster_manager_not_discovered_exception",
         "the cluster has no leader: a majority of the master nodes must be up and reachable");
}

Poller::Poller(Call& call, int64_t timeout_ms)
    : call_(call),
      until_us_(call.shared.router.now_us() + static_cast<uint64_t>(std::max<int64_t>(timeout_ms, 0)) * 1000) {}

Task<bool> Poller::pause() {
    const uint64_t now_us = call_.shared.router.now_us();
    if (now_us >= until_us_) co_return false;
    pause_us_ = std::clamp(pause_us_ + pause_us_ / 2, kPollMinUs, kPollMaxUs);
    co_await call_.shared.router.world().sleep(std::min(pause_us_, until_us_ - now_us));
    if (pause_us_ == kPollMaxUs) call_.demand_client();
    co_return true;
}

// --- Nodes

bool holds_shards(const pb::NodeStatus& node) {
    return !node.node_profile().no_data() && !node.node_profile().no_search();
}

std::vector<std::string> node_roles(const pb::NodeStatus& node) {
    std::vector<std::string> roles;
    if (!node.node_profile().no_master()) roles.emplace_back("cluster_manager");
    if (holds_shards(node)) roles.emplace_back("data");
    return roles;
}

std::string node_host(const pb::NodeStatus& node) {
    const std::string host = node.address().substr(0, node.address().rfind(':'));
    return host.empty() ? "127.0.0.1" : host;
}

// A listener on all addresses is reached at the host by which the other nodes reach the node.
std::string node_http_address(const pb::NodeStatus& node) {
    const std::string& url = node.search_url();
    if (url.empty()) return "";
    const std::string address = url.substr(url.find("//") + 2);
    const size_t colon = address.rfind(':');
    const std::string host = address.substr(0, colon);
    const bool is_any = colon != std::string::npos && (host.empty() || host == "0.0.0.0" || host == "[::]");
    return is_any ? node_host(node) + address.substr(colon) : address;
}

Json node_attributes(const pb::NodeStatus& node) {
    Json attributes = Json::object();
    if (!node.zone().empty()) attributes.add("zone", node.zone());
    if (!node.rack().empty()) attributes.add("rack", node.rack());
    if (!node.node_profile().tier().empty()) attributes.add("tier", node.node_profile().tier());
    return attributes;
}

Json node_summary(const pb::NodeStatus& node) {
    return Json::object({{"name", node.id()},
                         {"ephemeral_id", node.id()},
                         {"transport_address", node.address()},
                         {"attributes", node_attributes(node)}});
}

}  // namespace sandstore::search::admin
