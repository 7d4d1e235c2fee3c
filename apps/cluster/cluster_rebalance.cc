// sandstore cluster rebalance: begins the job that moves chunks from fuller to emptier nodes, ends it, or says what it
// would do, and which replicas of tables are about to move.
#include <gflags/gflags.h>
#include <json/json.h>

#include <algorithm>
#include <cstdio>
#include <map>
#include <optional>

#include "actors/placement/balance_plan.h"
#include "actors/placement/group_plan.h"
#include "apps/backup/namespace_export.h"
#include "apps/cluster/cluster_tools.h"
#include "apps/common/client_flags.h"
#include "apps/operator/cluster_operator.h"
#include "apps/terminal/table.h"
#include "apps/terminal/units.h"
#include "client/table.h"
#include "runtime/message_of.h"
#include "runtime/node_profile.h"
#include "runtime/text.h"
#include "services/status/status_json.h"

DEFINE_bool(dry_run, false, "only show what would be moved");
DEFINE_bool(cancel, false, "stop rebalancing; chunks that were already moved are not moved back");

namespace sandstore {

namespace {

int fail(const std::string& why) {
    std::fprintf(stderr, "sandstore cluster rebalance: %s\n", why.c_str());
    return 1;
}

std::string problem_of(const Message& reply) {
    const pb::Status& status = reply->has_mutation_result() ? reply->mutation_result().status()
                               : reply->has_query_result()  ? reply->query_result().status()
                                                            : reply->request_failed().status();
    if (status.code() == pb::STATUS_OK) return "";
    return status.message().empty() ? std::string(pb::StatusCode_Name(status.code())) : status.message();
}

// --- What would be moved ---------------------------------------------------------------------------------------------

std::string signed_bytes(int64_t bytes) {
    const std::string size = format_bytes(static_cast<uint64_t>(std::abs(bytes)));
    return bytes == 0 ? "-" : str_cat(bytes < 0 ? "receives " : "sends ", size);
}

void print_plan(const pb::ClusterStatus& status, const BalancePlan& plan) {
    std::vector<std::vector<std::string>> rows = {{"NODE", "CHUNKS", "TARGET", ""}};
    for (const auto& [name, line] : plan.nodes()) {
        rows.push_back({name, format_bytes(static_cast<uint64_t>(line.share_bytes + line.surplus_bytes)),
                        format_bytes(static_cast<uint64_t>(line.share_bytes)),
                        plan.is_balanced() ? "-" : signed_bytes(line.surplus_bytes)});
    }
    print_table(rows, {"CHUNKS", "TARGET"});
    const uint32_t copies = best_informed(status)->copies();
    if (plan.is_balanced()) {
        std::printf("\nThe nodes are balanced: each is within %d %% of its target\n",
                    static_cast<int>(BalancePlan::kTolerancePercent));
    } else if (plan.nodes().size() <= copies) {
        std::printf("\nNothing can be moved: with replication factor %u, each of the %zu nodes stores every chunk\n",
                    copies, plan.nodes().size());
    } else {
        std::printf("\nUp to %s would be moved\n", format_bytes(plan.left_bytes()).c_str());
    }
}

// --- Which replicas of tables move: that they do by themselves -------------------------------------------------------

constexpr size_t kGroupMovesMax = 1000;

struct GroupPlan {
    std::map<uint32_t, std::string> tables;
    std::vector<GroupMove> moves;
    std::string down;  // Nodes whose replicas get successors only when they stay away.
};

// How long a node has been down only the leader knows: here it is as if it came back soon.
GroupPlan plan_groups(const std::vector<pb::Group>& groups, const pb::ClusterStatus& status) {
    const pb::RaftConfiguration& members = best_informed(status)->raft().configuration();
    GroupPlan plan;
    GroupNodes nodes;
    for (const pb::NodeStatus& line : status.nodes()) {
        GroupNode& node = nodes[line.id()];
        node.is_member =
            standing_of(members, line.id()) != Standing::kNone || std::ranges::count(members.hosts(), line.id()) > 0;
        node.is_leaving = std::ranges::count(members.leaving(), line.id()) > 0;
        node.is_up = line.up();
        node.zone = line.zone();
        node.rack = line.rack();
        node.set_profile(profile_of(members, line.id()));
        if (node.is_member && !node.is_up) str_append(&plan.down, plan.down.empty() ? "" : ", ", line.id());
    }
    for (const pb::Group& group : groups) plan.tables[group.id()] = group.name();
    plan.moves = plan_group_moves(groups, nodes, kGroupMovesMax, range_policy(members));
    return plan;
}

std::string node_that(pb::GroupReplica::Phase phase, const GroupMove& move) {
    const auto replica = std::ranges::find(move.change.replicas(), phase, &pb::GroupReplica::phase);
    return replica == move.change.replicas().end() ? "" : replica->node();
}

void print_group_plan(const GroupPlan& plan) {
    if (plan.tables.empty()) return;
    std::vector<std::vector<std::string>> rows = {{"GROUP", "TABLE", "FROM", "TO", "WHY"}};
    for (const GroupMove& move : plan.moves) {
        const std::string from = node_that(pb::GroupReplica::GOES, move);
        const std::string to = node_that(pb::GroupReplica::COMES, move);
        rows.push_back({str_cat(move.change.id()), plan.tables.at(move.change.id()), from.empty() ? "-" : from,
                        to.empty() ? "-" : to, move.why});
    }
    if (plan.moves.empty()) {
        std::puts("\nTable replicas are balanced");
    } else {
        std::puts("\nTable replicas that will move automatically, in this order:\n");
        print_table(rows, {"GROUP"});
        if (plan.moves.size() == kGroupMovesMax) std::puts("more moves follow");
    }
    if (!plan.down.empty()) {
        std::printf("Down: %s. Data on nodes that are down moves only after --repair-delay\n", plan.down.c_str());
    }
}

Json::Value json_of(const GroupPlan& plan) {
    Json::Value moves(Json::arrayValue);
    for (const GroupMove& move : plan.moves) {
        Json::Value line(Json::objectValue);
        line["group"] = move.change.id();
        line["table"] = plan.tables.at(move.change.id());
        line["from"] = node_that(pb::GroupReplica::GOES, move);
        line["to"] = node_that(pb::GroupReplica::COMES, move);
        line["why"] = move.why;
        moves.append(std::move(line));
    }
    return moves;
}

void print_plan_json(const BalancePlan& plan, const GroupPlan& groups) {
    Json::Value json(Json::objectValue);
    json["balanced"] = plan.is_balanced();
    json["bytes_to_move"] = static_cast<Json::UInt64>(plan.left_bytes());
    json["nodes"] = Json::Value(Json::arrayValue);
    for (const auto& [name, line] : plan.nodes()) {
        Json::Value node(Json::objectValue);
        node["id"] = name;
        node["share_bytes"] = static_cast<Json::Int64>(line.share_bytes);
        node["surplus_bytes"] = static_cast<Json::Int64>(line.surplus_bytes);
        json["nodes"].append(std::move(node));
    }
    json["group_moves"] = json_of(groups);
    Json::StreamWriterBuilder builder;
    builder["indentation"] = "  ";
    std::printf("%s\n", Json::writeString(builder, json).c_str());
}

// Of the chunks that have a place on each node: one that gave some away may hold them for a while yet. How long they
// are is known only of all together.
std::map<std::string, uint64_t> bytes_placed(const pb::ClusterStatus& status) {
    uint64_t chunks = 0;
    uint64_t bytes = 0;
    for (const pb::NodeStatus& node : status.nodes()) {
        chunks += node.chunks().chunk_count();
        bytes += node.chunks().chunk_bytes();
    }
    std::map<std::string, uint64_t> placed;
    for (const pb::CopiesReport::Node& node : best_informed(status)->copies_report().nodes()) {
        placed[node.node_id()] = chunks == 0 ? 0 : node.places() * (bytes / chunks);
    }
    return placed;
}

int show_plan() {
    ClusterOperator cluster(servers_from_flags(), client_options_from_flags().timeout_us, [](const std::string&) {});
    if (const std::string problem = cluster.look_with_leader(); !problem.empty()) return fail(problem);
    const pb::ClusterStatus& status = cluster.status();
    const pb::RaftConfiguration& members = best_informed(status)->raft().configuration();
    const auto& counted = best_informed(status)->copies_report().nodes();
    const bool has_chunks = std::ranges::any_of(counted, [](const auto& node) { return node.places() > 0; });
    const bool have_told =
        std::ranges::any_of(status.nodes(), [](const auto& node) { return node.chunks().chunk_count() > 0; });
    if (best_informed(status)->copies_report().rounds() == 0 || (has_chunks && !have_told)) {
        return fail("chunks are still being counted; try again shortly");
    }
    std::map<std::string, uint64_t> placed = bytes_placed(status);
    std::map<std::string, BalancePlan::Node> nodes;
    for (const pb::NodeStatus& node : status.nodes()) {
        const bool is_home =
            standing_of(members, node.id()) != Standing::kNone && std::ranges::count(members.leaving(), node.id()) == 0;
        if (!is_home || !is_data_node(members, node.id()) || !node.up() || !node.has_chunks()) continue;
        nodes[node.id()] = {placed[node.id()], chunk_space_bytes(node.chunks()), node.zone()};
    }
    Client client(client_options_from_flags());
    const Result<std::vector<pb::Group>> tables = Table::list(client);
    if (!tables.ok()) return fail(tables.status().text());
    const BalancePlan plan(nodes);
    const GroupPlan groups = plan_groups(*tables, status);
    if (FLAGS_json) {
        print_plan_json(plan, groups);
    } else {
        print_plan(status, plan);
        print_group_plan(groups);
    }
    return 0;
}

// --- The job ---------------------------------------------------------------------------------------------------------

int cancel(Client& client) {
    pb::Query query;
    query.mutable_chunks_of_node()->set_every_node(true);
    query.mutable_chunks_of_node()->set_limit(1);
    const Message found = ask_cluster(client, message_of(std::move(query)));
    if (const std::string problem = problem_of(found); !problem.empty()) return fail(problem);
    for (const pb::Job& job : found->query_result().jobs()) {
        if (job.kind() != pb::JOB_REBALANCE) continue;
        pb::Mutation end;
        end.mutable_end_job()->set_job_id(job.id());
        const Message ended = ask_cluster(client, message_of(std::move(end)));
        const bool is_over = ended->mutation_result().status().code() == pb::STATUS_ENOENT;
        if (const std::string problem = problem_of(ended); !problem.empty() && !is_over) return fail(problem);
        std::puts("rebalancing cancelled; chunks that were already moved are not moved back");
        return 0;
    }
    std::puts("no rebalancing is in progress");
    return 0;
}

int start(Client& client) {
    pb::Mutation mutation;
    mutation.mutable_start_job()->set_kind(pb::JOB_REBALANCE);
    const Message reply = ask_cluster(client, message_of(std::move(mutation)));
    const bool goes_on = reply->mutation_result().status().code() == pb::STATUS_EEXIST;
    if (const std::string problem = problem_of(reply); !problem.empty() && !goes_on) return fail(problem);
    std::printf("chunks are %smoved from fuller to emptier nodes; `sandstore repair status` shows the progress\n",
                goes_on ? "being " : "");
    return 0;
}

}  // namespace

int cluster_rebalance(int argc, char** argv) {
    static const CommandSpec kSpec = {
        .name = "cluster rebalance",
        .summary =
            "Move chunks from fuller to emptier nodes in the background until the nodes are balanced. Rebalancing "
            "survives leader changes and stops automatically. Table replicas are balanced without this command; "
            "--dry-run shows which are about to move, and why.",
        .usage = "sandstore cluster rebalance [--dry-run | --cancel] [flags]",
        .groups = {cluster_flags(), {"Options", {"dry_run", "cancel", "json"}}},
        .notes =
            "Each chunk is copied to its new node before the old replica is deleted, within the nodes' --repair-rate.\n"
            "A rebalance also starts automatically after the nodes' --rebalance-after, even if one was cancelled.\n"
            "Exit status: 0 success, 1 failure, 2 usage error.",
    };
    const ParsedCommandLine parsed = parse_flags(argc, argv, kSpec);
    if (parsed.exit_code) return finish(parsed);
    if (FLAGS_dry_run && FLAGS_cancel) return usage_error(kSpec, "--dry-run and --cancel are mutually exclusive");
    if (FLAGS_dry_run) return show_plan();
    Client client(client_options_from_flags());
    return FLAGS_cancel ? cancel(client) : start(client);
}

}  // namespace sandstore
