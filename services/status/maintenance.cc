#include "services/status/maintenance.h"

#include <algorithm>
#include <set>

#include "runtime/members.h"
#include "runtime/replica_condition.h"
#include "runtime/text.h"
#include "services/status/health.h"
#include "services/status/host_checks.h"
#include "services/status/readiness.h"
#include "services/status/replicated_data.h"

namespace sandstore {
namespace {

const pb::NodeStatus* find(const pb::ClusterStatus& status, std::string_view id) {
    for (const pb::NodeStatus& node : status.nodes()) {
        if (node.id() == id) return &node;
    }
    return nullptr;
}

uint64_t behind(uint64_t ahead, uint64_t index) {
    return ahead > index ? ahead - index : 0;
}

const pb::NodeStatus* leader_of(const pb::ClusterStatus& status) {
    const std::optional<LedCluster> cluster = led_cluster(status);
    return cluster ? &cluster->leader : nullptr;
}

// The first problem that any kind of data has.
template <typename Question>
std::string first_problem(const Question& ask) {
    for (const ReplicatedData* kind : replicated_data()) {
        if (std::string problem = ask(*kind); !problem.empty()) return problem;
    }
    return "";
}

std::string out_of_memory(const LedCluster& cluster) {
    std::string first;
    std::string others;
    for (const pb::NodeStatus& node : cluster.status.nodes()) {
        const std::string why = memory_problem(node);
        if (why.empty() || !members_of(cluster.members()).contains(node.id())) continue;
        if (first.empty()) {
            first = str_cat(node.id(), ": ", why);
        } else {
            str_append(&others, others.empty() ? "; likewise " : ", ", node.id());
        }
    }
    return first + others;
}

}  // namespace

Verdict may_be_stopped(const pb::ClusterStatus& status, std::string_view node_id) {
    const pb::NodeStatus* node = find(status, node_id);
    if (node == nullptr) return {false, str_cat(node_id, " is not a node of this cluster")};
    if (node->slow()) return {false, str_cat(node_id, " is not responding in time, but may still be serving")};
    if (!node->up()) return {true, str_cat(node_id, " is not serving, so it may be stopped")};
    const pb::NodeStatus* leader = leader_of(status);
    if (leader == nullptr) return {false, "the cluster has no leader: do not stop another node"};
    const Stop stop{node->id(), {node->id()}};
    if (std::string problem = why_needed({status, *leader}, stop); !problem.empty()) return {false, problem};
    if (leader == node) {
        return {true,
                str_cat(node_id,
                        " may be stopped; it is the leader: SIGTERM transfers leadership, or transfer it first with ",
                        "`sandstore cluster transfer`")};
    }
    return {true, str_cat(node_id, " may be stopped")};
}

Verdict cluster_serves(const pb::ClusterStatus& status) {
    const pb::NodeStatus* leader = leader_of(status);
    if (leader == nullptr) return {false, "the cluster has no leader"};
    std::string problem = first_problem([&](const ReplicatedData& kind) {
        return kind.unavailable({status, *leader});
    });
    if (problem.empty()) problem = out_of_memory({status, *leader});
    if (!problem.empty()) return {false, problem};
    return {true, str_cat("the cluster is available; ", status.leader_id(), " is the leader in term ", status.term())};
}

Verdict copies_are_intact(const pb::ClusterStatus& status) {
    const pb::NodeStatus* leader = leader_of(status);
    if (leader == nullptr) return {false, "chunk replicas are still being counted: try again shortly"};
    std::string problem = awaited_repairs(status);
    if (const std::string shortage = node_shortage(status); !shortage.empty()) {
        str_append(&problem, problem.empty() ? "" : "; ", shortage,
                   ". Add a node or undo a drain, or run `sandstore cluster shrink` if the smaller size is intended");
    }
    if (!problem.empty()) return {false, problem};
    const uint64_t chunks = leader->copies_report().chunks();
    std::string awaited;  // A host is waited for so long that its absence must not read as full redundancy.
    for (const pb::CopiesReport::Node& node : leader->copies_report().nodes()) {
        const bool is_awaited = !node.counted() && node.places() > 0 &&
                                !host_label_of(status, node.node_id()).empty() &&
                                std::ranges::count(status.groups().lost_nodes(), node.node_id()) == 0;
        if (is_awaited) str_append(&awaited, awaited.empty() ? "" : ", ", node.node_id());
    }
    if (awaited.empty()) return {true, str_cat("all ", chunks, " chunks are fully replicated")};
    return {true, str_cat("none of the ", chunks, " chunks is being rebuilt yet, but the replicas and fragments on ",
                          awaited, " are unreachable until those nodes return or their repair delay has passed")};
}

// Of all kinds, because their repairs run independently.
std::string awaited_repairs(const pb::ClusterStatus& status) {
    const pb::NodeStatus* leader = leader_of(status);
    std::string text;
    if (leader == nullptr) return text;
    for (const ReplicatedData* kind : replicated_data()) {
        const std::string problem = kind->under_replicated({status, *leader});
        if (!problem.empty()) str_append(&text, text.empty() ? "" : "; ", problem);
    }
    return text;
}

std::string node_shortage(const pb::ClusterStatus& status) {
    const pb::NodeStatus* leader = leader_of(status);
    if (leader == nullptr) return "";
    const std::string text =
        shortfalls_text(shortfalls(leader->raft().configuration(), node_demands({status, *leader})));
    return text.empty() ? "" : str_cat("data is under-replicated, because too few nodes remain (", text, ")");
}

uint64_t under_replicated_chunks(const pb::ClusterStatus& status) {
    const pb::NodeStatus* leader = leader_of(status);
    if (leader == nullptr) return 0;
    const pb::CopiesReport& report = leader->copies_report();
    return std::max(report.fewer(), count_short_of_replicas(leader->raft().configuration(), report.demands()));
}

uint64_t under_replicated_ranges(const pb::ClusterStatus& status) {
    const pb::NodeStatus* leader = leader_of(status);
    if (leader == nullptr) return 0;
    const pb::GroupsReport& report = status.groups();
    return std::max(report.under_replicated().count(),
                    count_short_of_replicas(leader->raft().configuration(), report.demands()));
}

Verdict cluster_health(const pb::ClusterStatus& status) {
    const ClusterHealth health = health_of(status);
    return {health.passes, health.summary};
}

Verdict survives_node_loss(const pb::ClusterStatus& status) {
    if (Verdict serves = cluster_serves(status); !serves.yes) return serves;
    for (const pb::NodeStatus& node : status.nodes()) {
        const Verdict stop = may_be_stopped(status, node.id());
        if (!stop.yes) return {false, str_cat("the cluster is not fault tolerant: ", stop.why)};
    }
    const auto hosts = labeled_hosts(status);
    const bool is_one_host =
        hosts.size() == 1 && std::ranges::none_of(status.nodes(), [](const auto& node) { return node.host().empty(); });
    const bool by_host = !hosts.empty() && !is_one_host;
    for (const auto& [host, nodes] : hosts) {
        const Verdict stop = by_host ? host_may_be_stopped(status, host) : Verdict{true, ""};
        if (!stop.yes) return {false, str_cat("the cluster is not fault tolerant: ", stop.why)};
    }
    return {true, str_cat("the cluster survives the loss of any one ", members_down(status).empty() ? "" : "more ",
                          by_host ? "host" : "node")};
}

Verdict is_drained(const pb::ClusterStatus& status, const std::string& node_id) {
    const pb::NodeStatus* leader = leader_of(status);
    if (leader == nullptr) return {false, "the cluster has no leader"};
    if (std::ranges::count(leader->raft().configuration().leaving(), node_id) == 0) {
        return {false, "the node is not drained"};
    }
    const auto remains = [&](const ReplicatedData& kind) { return kind.remains_on({status, *leader}, node_id); };
    if (std::string problem = first_problem(remains); !problem.empty()) return {false, problem};
    return {true, str_cat("no data remains on ", node_id)};
}

std::vector<std::string> members_down(const pb::ClusterStatus& status) {
    std::vector<std::string> down;
    const pb::NodeStatus* leader = leader_of(status);
    if (leader == nullptr) return down;
    for (const std::string& id : members_of(leader->raft().configuration())) {
        const pb::NodeStatus* node = find(status, id);
        if (node == nullptr || !node->up()) down.push_back(id);
    }
    return down;
}

std::string maintenance_warning(const pb::ClusterStatus& status) {
    const auto is_in_maintenance = [](const pb::NodeStatus& node) { return node.copies_report().maintenance(); };
    if (std::ranges::none_of(status.nodes(), is_in_maintenance)) return "";
    return "maintenance mode is on: replicas on unreachable nodes are not replaced (end it with POST "
           "/cluster/maintenance/disable)";
}

std::vector<std::string> warnings(const pb::ClusterStatus& status) {
    std::vector<std::string> found = other_warnings(status);
    if (std::string mode = maintenance_warning(status); !mode.empty()) found.insert(found.begin(), std::move(mode));
    return found;
}

std::vector<std::string> other_warnings(const pb::ClusterStatus& status) {
    std::vector<std::string> found;
    std::set<std::pair<std::string_view, std::string_view>> failures;  // Several nodes may run the same job.
    for (const pb::NodeStatus& node : status.nodes()) {
        for (const pb::JobHealth& job : node.failing_jobs()) {
            if (!failures.emplace(job.job(), job.error()).second) continue;
            found.push_back(str_cat("the background job ", job.job(), " is failing on ", node.id(), ": ", job.error()));
        }
        if (node.repair().deletions_stopped()) found.push_back(node.repair().problem());
    }
    if (const pb::NodeStatus* leader = leader_of(status)) {
        for (const ReplicatedData* kind : replicated_data()) {
            if (std::string why = kind->exposed({status, *leader}); !why.empty()) found.push_back(std::move(why));
        }
    }
    if (std::string why = broken_promise(status); !why.empty()) found.push_back(std::move(why));
    return found;
}

std::optional<uint64_t> lag_of(const pb::ClusterStatus& status, const pb::NodeStatus& node) {
    const pb::NodeStatus* leader = leader_of(status);
    if (leader == nullptr || !node.up() || !node.has_raft()) return std::nullopt;
    if (std::ranges::count(leader->raft().configuration().hosts(), node.id()) > 0)
        return std::nullopt;  // It has no log.
    if (node.id() == leader->id()) return behind(node.raft().commit_index(), node.raft().applied_index());
    const auto& peers = leader->raft().peers();
    const auto peer = std::ranges::find(peers, node.id(), &pb::RaftPeerStatus::node_id);
    return behind(leader->raft().last_index(),
                  peer == peers.end() ? node.raft().last_index() : entries_held(peer->match_index(), node.raft()));
}

}  // namespace sandstore
