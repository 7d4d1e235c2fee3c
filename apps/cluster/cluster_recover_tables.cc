// sandstore cluster recover-tables: the last resort for tables, as cluster recover is for the first group. The cluster
// runs, and has a leader.
#include <gflags/gflags.h>
#include <json/json.h>

#include <algorithm>
#include <cstdio>
#include <set>
#include <string>
#include <vector>

#include "apps/backup/namespace_export.h"
#include "apps/cluster/cluster_tools.h"
#include "apps/common/client_flags.h"
#include "apps/operator/cluster_operator.h"
#include "client/table.h"
#include "runtime/flags.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "services/status/status_json.h"

DEFINE_bool(force_tables, false, "perform the recovery; without this flag the command is a dry run");

namespace sandstore {

namespace {

const CommandSpec& recover_tables_spec() {
    static const CommandSpec kSpec = {
        .name = "cluster recover-tables",
        .summary =
            "Recover tables, or key ranges of tables, that have permanently lost a majority of their replicas. Each "
            "continues from its most up-to-date surviving replica and gets new replicas. Acknowledged writes may be "
            "lost.",
        .usage = "sandstore cluster recover-tables [--force] [flags] [TABLE...]",
        .groups = {cluster_flags(), {"Options", {"force=force_tables", "json"}}},
        .positionals_max = 10'000,
        .positionals_name = "TABLE",
        .notes =
            "Without --force nothing is changed. Tables named on the command line are checked even if their nodes "
            "respond,\n"
            "because a node may have lost its disk. Tables that have a majority are left alone.\n"
            "Exit status: 0 success or nothing to do, 1 failure, 2 usage error.",
    };
    return kSpec;
}

struct Lost {
    pb::Group group;
    std::string silent;  // Nodes, for people.
    std::string left;
    std::string survivor;  // Once it goes on.
    std::string problem;
    bool is_fine = false;  // It has a majority after all.
};

void add_name(std::string* names, const std::string& name) {
    str_append(names, names->empty() ? "" : ", ", name);
}

std::vector<Lost> find_lost(const std::vector<pb::Group>& groups, const pb::ClusterStatus& status,
                            const std::set<std::string>& named) {
    std::set<std::string> up;
    for (const pb::NodeStatus& node : status.nodes()) {
        if (node.up()) up.insert(node.id());
    }
    std::vector<Lost> found;
    for (const pb::Group& group : groups) {
        Lost lost;
        lost.group = group;
        int silent = 0;
        int voters = 0;  // Who is only on the way to it helps nobody.
        for (const pb::GroupReplica& replica : group.replicas()) {
            const bool answers = up.contains(replica.node());
            add_name(answers ? &lost.left : &lost.silent, replica.node());
            if (replica.phase() == pb::GroupReplica::COMES) continue;
            ++voters;
            silent += answers ? 0 : 1;
        }
        const bool is_meant = named.empty() ? 2 * silent >= voters : named.contains(group.name());
        if (is_meant) found.push_back(std::move(lost));
    }
    return found;
}

// A node that has just started is waited for: it may have the most.
void recover(Client& client, Lost* lost) {
    constexpr uint64_t kAgainUs = 500'000;
    pb::Mutation mutation;
    mutation.mutable_recover_group()->set_id(lost->group.id());
    mutation.mutable_recover_group()->set_epoch(lost->group.epoch());
    Message reply;
    pb::Status status;
    for (uint64_t waited_us = 0; waited_us < client.options().timeout_us; waited_us += kAgainUs) {
        reply = ask_cluster(client, message_of(mutation));
        status = reply->has_mutation_result() ? reply->mutation_result().status() : reply->request_failed().status();
        if (status.code() != pb::STATUS_EBUSY) break;
        client.run_until([] { return false; }, kAgainUs);
    }
    lost->is_fine = status.code() == pb::STATUS_EEXIST;
    if (lost->is_fine) return;
    if (status.code() != pb::STATUS_OK) {
        lost->problem = status.message().empty() ? pb::StatusCode_Name(status.code()) : status.message();
    } else {
        lost->survivor = reply->mutation_result().groups(0).replicas(0).node();
    }
}

std::string sentence_for(const Lost& lost) {
    const std::string name = str_cat("table ", lost.group.name(), ", group ", lost.group.id(), ": ");
    if (lost.is_fine) return str_cat(name, "a majority of its nodes respond; no recovery is needed");
    if (!lost.problem.empty()) return str_cat(name, "not recovered: ", lost.problem);
    if (!lost.survivor.empty())
        return str_cat(name, "recovered from the replica on ", lost.survivor, "; new replicas will be added");
    if (lost.left.empty()) return str_cat(name, "lost: none of its nodes (", lost.silent, ") respond");
    return str_cat(name, lost.silent.empty() ? "all nodes respond" : str_cat(lost.silent, " not responding"),
                   "; would recover from the replica on ", lost.left);
}

void print_json(const std::vector<Lost>& found) {
    Json::Value json(Json::arrayValue);
    for (const Lost& lost : found) {
        Json::Value line(Json::objectValue);
        line["group"] = lost.group.id();
        line["table"] = lost.group.name();
        line["silent"] = lost.silent;
        line["left"] = lost.left;
        line["goes_on_with"] = lost.survivor;
        line["problem"] = lost.problem;
        json.append(std::move(line));
    }
    Json::StreamWriterBuilder builder;
    builder["indentation"] = "  ";
    std::printf("%s\n", Json::writeString(builder, json).c_str());
}

constexpr std::string_view kTableRecoveryWarning =
    "\n"
    "Nothing was changed. With --force, acknowledged writes that only the lost nodes stored are lost, and some\n"
    "unacknowledged writes may become committed. If a lost node can be restarted, do that instead.";

}  // namespace

int cluster_recover_tables(int argc, char** argv) {
    const ParsedCommandLine parsed = parse_flags(argc, argv, recover_tables_spec());
    if (parsed.exit_code) return finish(parsed);
    const auto fail = [](const std::string& why) {
        std::fprintf(stderr, "sandstore cluster recover-tables: %s\n", why.c_str());
        return 1;
    };
    ClusterOperator cluster(servers_from_flags(), client_options_from_flags().timeout_us, [](const std::string&) {});
    if (const std::string problem = cluster.look_with_leader(); !problem.empty()) return fail(problem);
    Client client(client_options_from_flags());
    const Result<std::vector<pb::Group>> groups = Table::list(client);
    if (!groups.ok()) return fail(groups.status().text());
    const std::set<std::string> named(parsed.positionals.begin(), parsed.positionals.end());
    for (const std::string& name : named) {
        if (std::ranges::count(*groups, name, &pb::Group::name) == 0) return fail(str_cat("no such table: ", name));
    }
    std::vector<Lost> found = find_lost(*groups, cluster.status(), named);
    if (FLAGS_force_tables) {
        for (Lost& lost : found) recover(client, &lost);
    }
    if (FLAGS_json) {
        print_json(found);
    } else {
        for (const Lost& lost : found) std::puts(sentence_for(lost).c_str());
        if (found.empty()) std::puts("all tables have a majority of their nodes");
        if (!found.empty() && !FLAGS_force_tables) std::puts(std::string(kTableRecoveryWarning).c_str());
    }
    return std::ranges::all_of(found, [](const Lost& lost) { return lost.problem.empty(); }) ? 0 : 1;
}

}  // namespace sandstore
