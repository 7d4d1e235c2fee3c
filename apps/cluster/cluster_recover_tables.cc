// sandstore cluster recover-tables: the last resort for tables, as cluster recover is for the first group. The cluster
// runs, and has a leader.
#include <gflags/gflags.h>
#include <json/json.h>

#include <algorithm>
#include <cstdio>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "actors/groups/table_label.h"
#include "actors/objects/object_keys.h"
#include "actors/table/search_tables.h"
#include "apps/backup/bucket_restore.h"
#include "apps/cluster/cluster_tools.h"
#include "apps/cluster/index_labels.h"
#include "apps/cluster/table_recovery.h"
#include "apps/common/client_flags.h"
#include "apps/common/search_tools.h"
#include "apps/operator/cluster_operator.h"
#include "apps/operator/command_record.h"
#include "apps/salvage/damaged_pages.h"
#include "client/table.h"
#include "runtime/event_runtime.h"
#include "runtime/flags.h"
#include "runtime/members.h"
#include "runtime/text.h"
#include "services/status/status_json.h"

DEFINE_bool(force_tables, false, "perform the recovery; without this flag the command is a dry run");
DEFINE_bool(discard_lost_catalog, false,
            "with --force: if no replica of the search catalog survives, continue with an empty one");

namespace sandstore {

namespace {

const CommandSpec& recover_tables_spec() {
    static const CommandSpec kSpec = {
        .name = "cluster recover-tables",
        .summary =
            "Recover tables, or key ranges of tables, that have permanently lost a majority of their replicas. Each "
            "continues from its most up-to-date surviving replica and gets new replicas. Acknowledged writes may be "
            "lost. After `cluster recover`, also adopt the ranges that the nodes have set aside. A search shard whose "
            "replicas all lack documents continues with those that survive.",
        .usage = "sandstore cluster recover-tables [--force] [flags] [TABLE...]",
        .groups = {cluster_flags(), {"Options", {"force=force_tables", "discard_lost_catalog", "json"}}},
        .positionals_max = 10'000,
        .positionals_name = "TABLE",
        .notes =
            "Without --force nothing is changed. Without TABLE all tables, buckets and search shards are checked. "
            "Ranges\n"
            "that have a majority are left alone, and so are shards that also have a replica with all documents.\n"
            "Exit status: 0 success or nothing to do, 1 failure or, with --force, lost keys, 2 usage error.",
    };
    return kSpec;
}

class LiveCluster final : public RecoveryCluster {
 public:
    LiveCluster() : client_(client_options_from_flags()) {}

    Message ask(Message request) override { return ask_cluster(client_, std::move(request)); }
    Result<std::vector<pb::Group>> list_groups() override { return Table::list(client_); }
    ClientStatus make_blob_directory(const std::string& path) override {
        return sandstore::make_blob_directory(client_, path);
    }
    ClientStatus recover_shards(const std::vector<pb::Group>& shards, bool force,
                                std::vector<ShardRecovery>* found) override {
        if (search_tools() == nullptr) return {};
        return search_tools()->recover_shards(client_.options(), shards, force, found);
    }
    uint64_t now_us() override { return SystemClock().monotonic_us(); }
    void pause(uint64_t duration_us) override {
        client_.run_until([] { return false; }, duration_us);
    }

 private:
    Client client_;
};

TableRecoveryOptions recovery_options(const pb::ClusterStatus& status, const std::vector<std::string>& tables) {
    TableRecoveryOptions options;
    options.root = best_informed(status)->raft().configuration();
    const std::set<std::string> members = members_of(options.root);
    for (const pb::NodeStatus& node : status.nodes()) {
        if (node.up() && members.contains(node.id())) options.up.insert(node.id());
    }
    options.tables = {tables.begin(), tables.end()};
    options.force = FLAGS_force_tables;
    options.discards_lost_catalog = FLAGS_discard_lost_catalog;
    options.timeout_us = client_options_from_flags().timeout_us;
    return options;
}

std::string sentence_for(uint32_t group, const RangeOutcome& outcome) {
    const std::string label = is_search_table(outcome.table) ? table_label(outcome.table) : "table " + outcome.table;
    std::string text = str_cat(outcome.table.empty() ? "" : label + ", ", "group ", group, ": ");
    if (!outcome.problem.empty()) {
        return str_cat(text, "not recovered: ", outcome.problem, outcome.loss.empty() ? "" : "; ", outcome.loss);
    }
    str_append(&text, outcome.adoption);
    if (outcome.lacks_documents) {
        if (!outcome.adoption.empty()) text += "; ";
        if (outcome.survivor.empty()) {
            return str_cat(text, "no data replica has all documents (", outcome.loss, "); would continue on ",
                           outcome.left, " with those that survive on any reachable replica");
        }
        return str_cat(text, "recovered on ", outcome.survivor, ": ",
                       outcome.loss.empty() ? "every document survived on some replica" : outcome.loss);
    }
    if (!outcome.is_dead) {
        return outcome.adoption.empty() ? text + "a majority of its nodes respond; no recovery is needed" : text;
    }
    if (!outcome.adoption.empty()) text += "; ";
    const std::string caveat = outcome.caveat.empty() ? "" : str_cat(" (", outcome.caveat, ")");
    if (!outcome.survivor.empty()) {
        return str_cat(text, "recovered from the replica on ", outcome.survivor, caveat,
                       "; new replicas will be added");
    }
    if (outcome.left.empty()) return str_cat(text, "no majority, and its nodes have not started it yet");
    return str_cat(text, outcome.silent.empty() ? "all nodes respond" : str_cat(outcome.silent, " not responding"),
                   ", and too few have its data; would recover from the replica on ", outcome.left, caveat);
}

void print_json(const RangeOutcomes& outcomes) {
    Json::Value json(Json::arrayValue);
    for (const auto& [group, outcome] : outcomes) {
        Json::Value line(Json::objectValue);
        line["group"] = group;
        line["table"] = outcome.table;
        line["silent"] = outcome.silent;
        line["left"] = outcome.left;
        line["goes_on_with"] = outcome.survivor;
        line["adoption"] = outcome.adoption;
        line["loss"] = outcome.loss;
        line["caveat"] = outcome.caveat;
        line["problem"] = outcome.problem;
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
    std::optional<CommandRecord> record;
    if (FLAGS_force_tables) {
        record.emplace(servers_from_flags(), "recover-tables", "`sandstore cluster recover-tables --force`",
                       "If it is no longer running, run it again.");
    }
    LiveCluster live;
    RangeOutcomes outcomes;
    const std::string problem = recover_tables(live, recovery_options(cluster.status(), parsed.positionals), &outcomes);
    if (record && (problem.empty() || outcomes.empty())) record->finish();
    if (!problem.empty() && outcomes.empty()) return fail(problem);
    if (FLAGS_json) {
        print_json(outcomes);
    } else {
        for (const auto& [group, outcome] : outcomes) std::puts(with_index_names(sentence_for(group, outcome)).c_str());
        if (outcomes.empty()) std::puts("all tables have a majority of their nodes");
        if (!outcomes.empty() && !FLAGS_force_tables) std::puts(std::string(kTableRecoveryWarning).c_str());
        const auto is_bucket = [](const auto& entry) { return is_object_table(entry.second.table); };
        if (FLAGS_force_tables && std::ranges::any_of(outcomes, is_bucket)) {
            std::puts("Run `sandstore fsck` to find objects whose content is lost.");
        }
        const auto is_search = [](const auto& entry) { return is_search_table(entry.second.table); };
        if (FLAGS_force_tables && std::ranges::any_of(outcomes, is_search)) {
            std::puts("Run `sandstore fsck` to compare the search indices with their shards.");
        }
    }
    if (!problem.empty()) return fail(problem);
    // A dry run that finds something has done its job.
    const auto is_solved = [](const auto& entry) { return entry.second.problem.empty(); };
    return !FLAGS_force_tables || std::ranges::all_of(outcomes, is_solved) ? 0 : 1;
}

}  // namespace sandstore
