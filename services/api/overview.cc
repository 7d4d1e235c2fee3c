// The console's first page: health, capacity and replication, and for each problem the calls that fix it.
#include <algorithm>

#include "runtime/node_profile.h"
#include "runtime/text.h"
#include "runtime/usable_capacity.h"
#include "services/api/calls.h"
#include "services/status/departure.h"
#include "services/status/feed_status.h"
#include "services/status/health.h"
#include "services/status/last_backup.h"
#include "services/status/maintenance.h"
#include "services/status/problems.h"
#include "services/status/status_json.h"

namespace sandstore::api {
namespace {

struct Remedy {
    const char* label;
    const char* method;
    const char* path;  // Under /cluster/, or under the node's path if the problem has a node.
    const char* permission;
    bool needs_confirmation;
};
constexpr Remedy kDrainRemedy{"Drain the node", "POST", "/drain", "cluster:DrainNode", true};
constexpr Remedy kUndrainRemedy{"Undo the drain", "DELETE", "/drain", "cluster:DrainNode", false};
constexpr Remedy kRemoveRemedy{"Remove the node", "DELETE", "", "cluster:RemoveNode", true};
constexpr Remedy kRepairRemedy{"Repair now", "POST", "/cluster/repair", "cluster:Repair", false};
constexpr Remedy kRebalanceRemedy{"Rebalance", "POST", "/cluster/rebalance", "cluster:Rebalance", true};
constexpr Remedy kShrinkRemedy{"Accept the smaller size", "POST", "/cluster/shrink", "cluster:RemoveNode", true};
constexpr Remedy kEndMaintenanceRemedy{"End maintenance mode", "POST", "/cluster/maintenance/disable",
                                       "cluster:Rebalance", false};

void add_problem(Json::Value* problems, std::string_view kind, const char* severity, const std::string& message,
                 std::string_view advice, const std::vector<const Remedy*>& remedies, const std::string& node = "") {
    Json::Value& problem = problems->append(Json::objectValue);
    problem["kind"] = std::string(kind);
    problem["severity"] = severity;
    problem["message"] = message;
    problem["advice"] = std::string(advice);
    if (!node.empty()) problem["node"] = node;
    problem["actions"] = Json::arrayValue;
    for (const Remedy* remedy : remedies) {
        if (remedy == nullptr) continue;
        Json::Value& action = problem["actions"].append(Json::objectValue);
        const bool is_of_node = !std::string_view(remedy->path).starts_with("/cluster/");
        action["label"] = remedy->label;
        action["method"] = remedy->method;
        action["path"] = is_of_node ? str_cat("/cluster/nodes/", node, remedy->path) : remedy->path;
        action["permission"] = remedy->permission;
        action["confirm"] = remedy->needs_confirmation;
    }
}

// The console shows a problem's advice when it asks to confirm a remedy.
std::string with_warnings(std::string advice, const pb::ClusterStatus& status, const std::string& node) {
    const pb::NodeStatus* informed = best_informed(status);
    if (informed == nullptr) return advice;
    const pb::RaftConfiguration after = after_departure(informed->raft().configuration(), {node}, Departure::kRemove);
    for (const DepartureWarning& warning : departure_warnings(status, {node}, after)) {
        str_append(&advice, " Warning: ", warning.text, ".");
    }
    return advice;
}

// Without a leader no call can help.
std::vector<const Remedy*> remedies_for(const Problem& problem, const pb::ClusterStatus& status) {
    const pb::NodeStatus* leader = best_informed(status);
    if (status.leader_id().empty() || leader == nullptr) return {};
    const bool is_active = std::ranges::count(leader->raft().configuration().leaving(), problem.node) == 0;
    if (problem.kind == "node_down" && is_active) return {&kDrainRemedy};
    if (problem.kind == "low_space") return {&kRebalanceRemedy};
    if (problem.kind == "maintenance") return {&kEndMaintenanceRemedy};
    if (problem.kind != "under_replicated") return {};
    if (problem.message == node_shortage(status)) return {&kShrinkRemedy};
    return {leader->copies_report().maintenance() ? &kEndMaintenanceRemedy : nullptr, &kRepairRemedy};
}

void add_drain_notice(const pb::ClusterStatus& status, const Json::Value& node, Json::Value* problems) {
    const std::string id = node["id"].asString();
    if (node["state"] == "draining") {
        add_problem(problems, "draining", "info", str_cat(id, " is draining: ", node["waits_for"].asString()),
                    "Wait until its data has moved to other nodes.", {&kUndrainRemedy}, id);
    } else if (node["state"] == "drained") {
        add_problem(problems, "drained", "info", id + " is drained",
                    with_warnings("Remove the node, or undo the drain to use it again.", status, id),
                    {&kRemoveRemedy, &kUndrainRemedy}, id);
    }
}

// In bytes of user data with the root directory's erasure coding or replication factor.
Json::Value usable_capacity_of(const pb::ClusterStatus& status, const pb::NodeStatus* informed) {
    const pb::NodeStatus& leader = informed == nullptr ? pb::NodeStatus::default_instance() : *informed;
    const pb::RaftConfiguration& members = leader.raft().configuration();
    const std::set<std::string> data_nodes = data_nodes_of(members);
    UsableCapacity usable;
    for (const pb::NodeStatus& node : status.nodes()) {
        const bool stays = data_nodes.contains(node.id()) && std::ranges::count(members.leaving(), node.id()) == 0;
        if (stays || members.voters().empty())
            usable.add(node.id(), node.up() ? node.chunks() : pb::ChunkStats::default_instance(), members);
    }
    const pb::CodingReport& root = leader.coding_report();
    const auto estimate = usable.estimate(root.coding(), root.copies() != 0 ? root.copies() : leader.copies());
    Json::Value json;
    json["usable_total_bytes"] = estimate.total_bytes;
    json["usable_free_bytes"] = estimate.free_bytes;
    return json;
}

Json::Value overview_of(const pb::ClusterStatus& status, bool is_read_only) {
    const pb::NodeStatus* informed = best_informed(status);
    const pb::CopiesReport& copies =
        informed == nullptr ? pb::CopiesReport::default_instance() : informed->copies_report();
    const bool has_leader = !status.leader_id().empty();
    Json::Value json;
    Json::Value& problems = json["problems"] = Json::arrayValue;
    const ClusterHealth health = health_of(status);
    for (const Problem& problem : health.problems) {
        const std::string advice =
            problem.kind == "node_down" ? with_warnings(problem.advice, status, problem.node) : problem.advice;
        add_problem(&problems, problem.kind, problem.severity(), problem.message, advice, remedies_for(problem, status),
                    problem.node);
    }
    uint64_t nodes = 0, nodes_up = 0, total = 0, free = 0, data = 0;
    for (const Json::Value& node : nodes_of(status)) {
        if (node["state"] == "outside") continue;
        add_drain_notice(status, node, &problems);
        ++nodes;
        nodes_up += node["up"].asUInt();
        if (node["metadata_drive"].asBool()) continue;
        total += node["disk_total_bytes"].asUInt64();
        free += node["disk_free_bytes"].asUInt64();
        data += node["chunk_bytes"].asUInt64();
    }
    json["status"] = std::string(health.name(is_read_only));
    json["leader"] = has_leader ? Json::Value(status.leader_id()) : Json::Value();
    json["nodes"] = nodes;
    json["nodes_up"] = nodes_up;
    Json::Value& capacity = json["capacity"] = usable_capacity_of(status, informed);
    capacity["total_bytes"] = total;
    capacity["used_bytes"] = total - std::min(total, free);
    capacity["free_bytes"] = free;
    capacity["data_bytes"] = data;
    Json::Value& replication = json["replication"];
    replication["intact"] = copies_are_intact(status).yes;
    replication["counted"] = copies.rounds() > 0;
    replication["chunks"] = copies.chunks();
    replication["under_replicated_chunks"] = under_replicated_chunks(status);
    replication["unreadable_chunks"] = copies.none();
    replication["under_replicated_ranges"] = under_replicated_ranges(status);
    replication["unavailable_ranges"] = status.groups().unavailable().count();
    add_feeds(status, &json);
    const uint64_t backup_s = last_backup_s(status);
    if (backup_s > kNoGoodBackupS) json["last_backup_at_ms"] = backup_s * 1000;
    json["backup_has_losses"] = backup_s == kNoGoodBackupS;
    json["maintenance"] = copies.maintenance();
    // The leader's report, because the log cannot be read without a majority.
    Json::Value whole = status_json(status);
    json["jobs"] = whole["copies"].get("jobs", Json::arrayValue);
    json["hosts"] = whole["hosts"];
    json["may_fail"] = whole["may_fail"];
    return json;
}

}  // namespace

Task<bool> serves_only_reads(cluster::Router& router) {
    try {
        const std::string lost = co_await router.lost_partner();
        co_return !lost.empty();
    } catch (const cluster::Error&) {
        co_return false;  // The node cannot even read, which the status shows.
    }
}

Answer get_overview(Call& call) {
    const pb::ClusterStatus status = co_await call.api.named_status();
    const bool is_read_only = co_await serves_only_reads(call.router);
    co_return overview_of(status, is_read_only);
}

// Nobody waits for the rounds, which can take long. Their result shows in the status.
Answer start_repair(Call& call) {
    const pb::ClusterStatus status = co_await call.router.status(false);
    co_await call.permit.confirm();
    Dispatcher& dispatcher = call.router.world().dispatcher;
    for (const pb::NodeStatus& node : status.nodes()) {
        if (!node.up()) continue;
        Message request;
        request->mutable_run_repair()->set_node_id(node.id());
        dispatcher.ask(pb::ACTOR_STATUS, std::move(request), call.router.world().timeout_us, [](const Message&) {});
    }
    call.code = kAccepted;
    co_return Json::objectValue;
}

}  // namespace sandstore::api
