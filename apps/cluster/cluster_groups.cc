// sandstore cluster groups: which Raft groups there are, who hosts each, and who leads it.
#include <gflags/gflags.h>
#include <json/json.h>

#include <cstdio>
#include <string>
#include <vector>

#include "actors/groups/table_label.h"
#include "apps/cluster/cluster_tools.h"
#include "apps/cluster/index_labels.h"
#include "apps/common/client_flags.h"
#include "apps/operator/cluster_operator.h"
#include "apps/terminal/table.h"
#include "client/table.h"
#include "runtime/flags.h"
#include "runtime/text.h"
#include "services/status/status_json.h"

namespace sandstore {

namespace {

CommandSpec groups_spec() {
    CommandSpec spec;
    spec.name = "cluster groups";
    spec.summary =
        "Show the Raft groups: the root group, which stores file metadata, and the groups of the tables. + marks a "
        "node that is joining a group, - one that is leaving.";
    spec.usage = "sandstore cluster groups [flags]";
    spec.groups = {cluster_flags(), {"Output", {"json"}}};
    return spec;
}

// One without keys only answers for what it was asked before.
std::string content_of(const Json::Value& group) {
    if (group["kind"] == "files") return "files";
    if (is_search_table(group["table"].asString())) return table_label(group["table"].asString());
    return str_cat("table ", group["table"].asString(), group["merged"].asBool() ? " (merged)" : "");
}

void print_groups(const Json::Value& groups) {
    std::vector<std::vector<std::string>> rows = {{"GROUP", "CONTENT", "LEADER", "NODES"}};
    for (const Json::Value& group : groups) {
        std::string nodes;
        for (const Json::Value& replica : group["replicas"]) {
            str_append(&nodes, nodes.empty() ? "" : " ", replica["phase"] == "comes" ? "+" : "",
                       replica["node"].asString(), replica["phase"] == "goes" ? "-" : "",
                       replica["witness"].asBool() ? "(witness)" : "");
        }
        if (group.isMember("standby")) str_append(&nodes, " ", group["standby"].asString(), "(standby)");
        const std::string leader = group["leader"].asString();
        rows.push_back({group["id"].asString(), with_index_names(content_of(group)), leader.empty() ? "-" : leader,
                        std::move(nodes)});
    }
    print_table(rows, {"GROUP"});
}

void print_groups_json(const Json::Value& json) {
    Json::StreamWriterBuilder builder;
    builder["indentation"] = "  ";
    std::printf("%s\n", Json::writeString(builder, json).c_str());
}

}  // namespace

int cluster_groups(int argc, char** argv) {
    static const CommandSpec kSpec = groups_spec();
    const ParsedCommandLine parsed = parse_flags(argc, argv, kSpec);
    if (parsed.exit_code) return finish(parsed);
    const auto fail = [](const std::string& why) {
        std::fprintf(stderr, "sandstore cluster groups: %s\n", why.c_str());
        return 1;
    };
    ClusterOperator cluster(servers_from_flags(), client_options_from_flags().timeout_us, [](const std::string&) {});
    if (const std::string problem = cluster.look_with_leader(); !problem.empty()) return fail(problem);
    Client client(client_options_from_flags());
    const Result<std::vector<pb::Group>> tables = Table::list(client);
    if (!tables.ok()) return fail(tables.status().text());

    const Json::Value groups = groups_json(cluster.status(), *tables);
    FLAGS_json ? print_groups_json(groups) : print_groups(groups);
    return 0;
}

}  // namespace sandstore
