// sandstore cluster members, add, remove and the other commands that change membership or leadership.
#include <gflags/gflags.h>
#include <json/json.h>

#include <algorithm>
#include <cstdio>
#include <functional>

#include "actors/cluster/member_record.h"
#include "apps/cluster/cluster_tools.h"
#include "apps/cluster/index_labels.h"
#include "apps/common/client_flags.h"
#include "apps/operator/cluster_operator.h"
#include "apps/terminal/repair_view.h"
#include "apps/terminal/table.h"
#include "apps/terminal/units.h"
#include "net/channel.h"
#include "net/gate.h"
#include "runtime/flags.h"
#include "runtime/json/strict_json.h"
#include "runtime/node_profile.h"
#include "runtime/replica_condition.h"
#include "runtime/text.h"
#include "runtime/tolerance.h"
#include "services/status/readiness.h"
#include "services/status/status_json.h"

DEFINE_bool(learner, false, "keep the node as a learner, which replicates the log but does not vote");
DEFINE_bool(force_removal, false,
            "remove the node even if its chunks cannot be moved; data stored only on that node is lost");
DEFINE_bool(check_redundancy, false, "only report whether redundancy would fall below what is configured");
DEFINE_bool(shrink, false,
            "declare that the smaller cluster is intended, so that /health accepts its lower redundancy");
DEFINE_bool(undo, false, "cancel the drain, so that the node receives chunks again");
DEFINE_string(change_timeout, "10m",
              "timeout for the whole command; unless it is given, it starts again whenever data has moved");

namespace sandstore {

namespace {

const FlagRule kChangeTimeoutRule("change_timeout", duration_between(100'000, 86'400'000'000));

constexpr std::string_view kMembersNotes = "Exit status: 0 success, 1 failure, 2 usage error.";
constexpr std::string_view kNotes =
    "Running the command again is safe and resumes the change. Exit status: 0 success, 1 failure, 2 usage error.";

CommandSpec spec_of(std::string_view name, std::string_view summary, std::string_view usage, size_t least, size_t most,
                    std::string_view positionals, std::vector<std::string_view> options = {}) {
    CommandSpec spec;
    spec.name = name;
    spec.summary = summary;
    spec.usage = usage;
    options.push_back("json");
    spec.groups = {with_security({"Cluster", {"servers", "timeout=change_timeout"}}), {"Options", std::move(options)}};
    spec.positionals_min = least;
    spec.positionals_max = most;
    spec.positionals_name = positionals;
    spec.notes = kMembersNotes;
    return spec;
}

// --- Showing --------------------------------------------------------------------------------------------------------

struct MemberLine {
    const pb::NodeStatus* node;
    Standing standing;
    const pb::RaftPeerStatus* peer;  // As the leader sees it; null for the leader itself, or without one.
};

std::vector<MemberLine> member_lines(const pb::ClusterStatus& status) {
    const pb::NodeStatus* informed = best_informed(status);
    std::vector<MemberLine> lines;
    for (const pb::NodeStatus& node : status.nodes()) {
        MemberLine line{&node, Standing::kNone, nullptr};
        if (informed != nullptr) {
            line.standing = standing_of(informed->raft().configuration(), node.id());
            for (const pb::RaftPeerStatus& peer : informed->raft().peers()) {
                if (peer.node_id() == node.id()) line.peer = &peer;
            }
        }
        lines.push_back(line);
    }
    return lines;
}

std::string progress_text(const pb::RaftPeerStatus& peer) {
    if (peer.state() != pb::RaftPeerStatus::SNAPSHOT) {
        return str_cat(peer_state_name(peer.state()), peer.owed_index() == 0 ? "" : ", lost entries");
    }
    const uint64_t percent = peer.snapshot_bytes() == 0 ? 0 : 100 * peer.snapshot_sent_bytes() / peer.snapshot_bytes();
    return str_cat("snapshot ", percent, " %");
}

std::string remark(const pb::ClusterStatus& status, const pb::NodeStatus& node) {
    if (!node.detail().empty()) return node.detail();
    const std::string unready = not_ready_remark(node);
    return unready.empty() ? drain_remark(status, node.id()) : unready;
}

void print_members(const pb::ClusterStatus& status) {
    const pb::NodeStatus* informed = best_informed(status);
    const uint64_t last = informed == nullptr ? 0 : informed->raft().last_index();
    std::printf("cluster %s   leader %s   term %llu%s\n\n", status.cluster_id().c_str(),
                status.leader_id().empty() ? "none" : status.leader_id().c_str(),
                static_cast<unsigned long long>(status.term()),
                informed != nullptr && !informed->raft().configuration().old_voters().empty()
                    ? "   membership change in progress"
                    : "");
    std::vector<std::vector<std::string>> rows = {
        {"NODE", "ADDRESS", "MEMBER", "ROLE", "UP", "BEHIND", "STATE", "PRIORITY", ""}};
    for (const MemberLine& line : member_lines(status)) {
        const pb::NodeStatus& node = *line.node;
        const bool known = node.up() && node.has_raft();
        const bool seen = line.peer != nullptr;
        rows.push_back(
            {node.id(), node.address(), std::string(standing_name(line.standing)),
             std::string(known ? role_name(node) : "-"),
             node.up()     ? "yes"
             : node.slow() ? "slow"
                           : "no",
             seen && is_lag_known(*line.peer) ? str_cat(last - std::min(last, line.peer->match_index())) : "-",
             seen ? progress_text(*line.peer) : "-", known ? str_cat(node.raft().election_priority()) : "-",
             remark(status, node)});
    }
    print_table(rows);
    if (const std::string hint = feature_hint(status); !hint.empty()) std::printf("\n%s\n", hint.c_str());
}

void print_members_json(const pb::ClusterStatus& status) {
    Json::Value json = status_json(status);
    json["members"] = Json::Value(Json::arrayValue);
    for (const MemberLine& line : member_lines(status)) {
        Json::Value member(Json::objectValue);
        member["id"] = line.node->id();
        member["address"] = line.node->address();
        member["member"] = std::string(standing_name(line.standing));
        member["role"] = std::string(role_name(*line.node));
        member["up"] = line.node->up();
        if (line.peer != nullptr) {
            member["match_index"] = static_cast<Json::UInt64>(line.peer->match_index());
            member["state"] = std::string(peer_state_name(line.peer->state()));
            member["reachable"] = line.peer->reachable();
        }
        member["detail"] = line.node->detail();
        member["ready"] = not_ready(*line.node).empty();
        member["not_ready"] = not_ready(*line.node);
        json["members"].append(std::move(member));
    }
    json.removeMember("nodes");
    Json::StreamWriterBuilder builder;
    builder["indentation"] = "  ";
    std::printf("%s\n", Json::writeString(builder, json).c_str());
}

void show(const pb::ClusterStatus& status) {
    if (FLAGS_json) return print_members_json(status);
    print_members(status);
}

// --- Doing ----------------------------------------------------------------------------------------------------------

using Operation = std::function<std::string(ClusterOperator&, const std::vector<std::string>& words)>;

// Node names come first, an address last. Empty when all are well formed.
std::string words_problem(const std::vector<std::string>& words, size_t names) {
    for (size_t i = 0; i < words.size(); ++i) {
        if (i >= names) {
            if (std::string problem = address_problem(words[i]); !problem.empty()) return problem;
        } else if (!is_node_name(words[i])) {
            return str_cat("\"", words[i], "\" is not a valid node ID: use letters, digits, '-', '_' and '.'");
        }
    }
    return "";
}

std::string sizes_problem(const std::vector<std::string>& words) {
    for (const std::string& word : words) {
        if (!parse_node_set_size(word)) return str_cat("\"", word, "\" is not NAME=REPLICAS, such as sandstore=3");
    }
    return "";
}

// In place of a number of node names: all words are NAME=REPLICAS.
constexpr size_t kSizesOnly = SIZE_MAX;
constexpr size_t kFailuresOnly = SIZE_MAX - 1;  // Likewise: the word is a number of failures.

std::string failures_problem(const std::vector<std::string>& words) {
    if (words.empty() || parse_tolerance(words[0]) != 0) return "";
    return str_cat("\"", words[0], "\" is not a number of failures from 1 to ", kPromisedFailuresMax);
}

void show_tolerance(const pb::RaftConfiguration& members) {
    if (!FLAGS_json) {
        std::printf("%s\n", tolerance_text(members).c_str());
        return;
    }
    std::printf("%s\n", json_line(tolerance_json(members)).c_str());
}

int run(int argc, char** argv, const CommandSpec& spec, size_t names, const Operation& operation) {
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    const std::string misuse = names == kSizesOnly      ? sizes_problem(parsed.positionals)
                               : names == kFailuresOnly ? failures_problem(parsed.positionals)
                                                        : words_problem(parsed.positionals, names);
    if (!misuse.empty()) return usage_error(spec, misuse);
    const std::string prefix = str_cat("sandstore ", spec.name);
    ClusterOperator cluster(servers_from_flags(), parse_duration_us(FLAGS_change_timeout).value(),
                            [&](const std::string& text) {
                                std::fprintf(stderr, "%s: %s\n", prefix.c_str(), with_index_names(text).c_str());
                                std::fflush(stderr);
                            });
    if (flag_source("timeout") == "default") cluster.wait_while_progressing();
    cluster.set_departure_options({.dry_run = FLAGS_check_redundancy, .shrink = FLAGS_shrink});
    const std::string problem = operation(cluster, parsed.positionals);
    if (problem.empty()) return 0;
    std::fprintf(stderr, "%s: %s\n", prefix.c_str(), with_index_names(problem).c_str());
    return 1;
}

// A change, and then what is there.
int run_change(int argc, char** argv, CommandSpec spec, size_t names, const Operation& operation) {
    spec.notes = kNotes;
    return run(argc, argv, spec, names, [&](ClusterOperator& cluster, const std::vector<std::string>& words) {
        std::string problem = operation(cluster, words);
        if (problem.empty()) problem = cluster.look();
        if (problem.empty()) show(cluster.status());
        return problem;
    });
}

// Runs an operation that removes `node`, and then says what that does not take away from its machine.
std::string retire(ClusterOperator& cluster, const std::string& node, const std::function<std::string()>& operation) {
    if (std::string problem = cluster.look_with_leader(); !problem.empty()) return problem;
    const pb::RaftConfiguration& members = best_informed(cluster.status())->raft().configuration();
    const Standing before = nodes_of_host(members, node).empty() ? standing_of(members, node) : Standing::kVoter;
    // The keys belong to the host, which stays.
    const bool has_sibling = nodes_of_host(members, profile_of(members, node).host()).size() > 1;
    std::string problem = operation();
    if (!problem.empty() || before == Standing::kNone || FLAGS_check_redundancy) return problem;
    std::string text = str_cat(node, " still holds the data on its disks",
                               before == Standing::kHost ? "" : ", with all file metadata and user records", ".\n");
    if (!has_sibling && (program_credentials() || program_security())) {
        text +=
            "Its keys still give full access: its certificate, and any cluster key and CA key.\n"
            "  If you have the machine: run `sandstore leave` there or erase the keys, and wipe its disks.\n"
            "  If it is lost: run `sandstore cluster rotate-keys --overlap=10s` on another node.\n";
    }
    std::fputs(text.c_str(), stderr);
    return "";
}

std::string word(const std::vector<std::string>& words, size_t place) {
    return place < words.size() ? words[place] : "";
}

}  // namespace

int cluster_members(int argc, char** argv) {
    static const CommandSpec kSpec = spec_of("cluster members", "Show voters, learners and their replication progress.",
                                             "sandstore cluster members [flags]", 0, 0, "");
    return run(argc, argv, kSpec, 0, [](ClusterOperator& cluster, const std::vector<std::string>&) {
        std::string problem = cluster.look();
        if (problem.empty()) show(cluster.status());
        return problem;
    });
}

int cluster_add(int argc, char** argv) {
    static const CommandSpec kSpec = spec_of(
        "cluster add",
        "Add a node as a learner, and promote it to voter once it has caught up. If the cluster already has --voters "
        "voters, the node becomes a non-voting data node (host), which stores chunks and tables but not the root "
        "group's log. It remains a learner while its vote would make the cluster depend on one zone or rack. For a "
        "member that is down, the command corrects the address. Start the new node with --join. HOST:PORT is required "
        "unless discovery provides it.",
        "sandstore cluster add NODE [HOST:PORT] [flags]", 1, 2, "NODE [HOST:PORT]", {"learner"});
    return run_change(argc, argv, kSpec, 1, [](ClusterOperator& cluster, const std::vector<std::string>& words) {
        return cluster.add(words[0], word(words, 1), FLAGS_learner);
    });
}

int cluster_remove(int argc, char** argv) {
    static const CommandSpec kSpec =
        spec_of("cluster remove",
                "Remove a node, or all nodes with this --host, from the cluster. Its chunks and table replicas are "
                "first moved to other nodes, and a leader "
                "transfers leadership. After a timeout they continue to move; `sandstore cluster add NODE` cancels the "
                "removal.",
                "sandstore cluster remove NODE|HOST [flags]", 1, 1, "NODE",
                {"force=force_removal", "dry_run=check_redundancy", "shrink"});
    return run_change(argc, argv, kSpec, 1, [](ClusterOperator& cluster, const std::vector<std::string>& words) {
        return retire(cluster, words[0], [&] { return cluster.remove_node_or_host(words[0], FLAGS_force_removal); });
    });
}

int cluster_scale_down(int argc, char** argv) {
    constexpr size_t kSetsMax = 64;
    static const CommandSpec kSpec = spec_of(
        "cluster scale-down",
        "Drain and remove every member named NAME-N whose number N is REPLICAS or higher, before a StatefulSet of that "
        "name is scaled down. Non-voting masters then get the free votes. It succeeds if there is no such member.",
        "sandstore cluster scale-down NAME=REPLICAS... [flags]", 1, kSetsMax, "NAME=REPLICAS",
        {"dry_run=check_redundancy", "shrink"});
    const auto scale_down = [](ClusterOperator& cluster, const std::vector<std::string>& words) {
        std::vector<NodeSetSize> sizes;
        sizes.reserve(words.size());
        for (const std::string& word : words) sizes.push_back(parse_node_set_size(word).value_or(NodeSetSize()));
        return cluster.scale_down(sizes);
    };
    return run_change(argc, argv, kSpec, kSizesOnly, scale_down);
}

int cluster_shrink(int argc, char** argv) {
    static const CommandSpec kSpec = spec_of(
        "cluster shrink",
        "Declare that the cluster is meant to have only its present nodes, without those that are draining. /health "
        "then accepts as many replicas as these nodes can hold. The expected size rises again when nodes are added.",
        "sandstore cluster shrink [flags]", 0, 0, "");
    return run_change(argc, argv, kSpec, 0,
                      [](ClusterOperator& cluster, const std::vector<std::string>&) { return cluster.shrink(); });
}

int cluster_tolerate(int argc, char** argv) {
    static const CommandSpec kSpec = spec_of(
        "cluster tolerate",
        "Show or set how many drives (nodes) may fail at once. For 1, 2 or 3, the root group, tables and buckets get "
        "3, 5 or 7 replicas. The command ends when they have them; if it is interrupted, the cluster continues.",
        "sandstore cluster tolerate [1|2|3] [flags]", 0, 1, "[1|2|3]");
    const auto tolerate = [](ClusterOperator& cluster, const std::vector<std::string>& words) {
        const std::string problem =
            words.empty() ? cluster.look_with_leader() : cluster.tolerate(parse_tolerance(words[0]));
        if (problem.empty()) show_tolerance(best_informed(cluster.status())->raft().configuration());
        return problem;
    };
    return run(argc, argv, kSpec, kFailuresOnly, tolerate);
}

int cluster_replace(int argc, char** argv) {
    static const CommandSpec kSpec = spec_of(
        "cluster replace",
        "Replace a node. The new node catches up as a learner and the old node's data is moved; one membership "
        "change then promotes the new node and removes the old one.",
        "sandstore cluster replace OLD NEW [HOST:PORT] [flags]", 2, 3, "OLD NEW [HOST:PORT]", {"force=force_removal"});
    return run_change(argc, argv, kSpec, 2, [](ClusterOperator& cluster, const std::vector<std::string>& words) {
        if (words[0] == words[1]) return str_cat(words[0], " cannot replace itself: give the new node a different ID");
        return retire(cluster, words[0],
                      [&] { return cluster.replace(words[0], words[1], word(words, 2), FLAGS_force_removal); });
    });
}

int cluster_promote(int argc, char** argv) {
    static const CommandSpec kSpec =
        spec_of("cluster promote", "Promote a learner or non-voting data node (host) to voter once it has caught up.",
                "sandstore cluster promote NODE [flags]", 1, 1, "NODE");
    return run_change(argc, argv, kSpec, 1, [](ClusterOperator& cluster, const std::vector<std::string>& words) {
        return cluster.promote(words[0]);
    });
}

int cluster_demote(int argc, char** argv) {
    static const CommandSpec kSpec =
        spec_of("cluster demote", "Demote a voter to learner, which replicates the log but does not vote.",
                "sandstore cluster demote NODE [flags]", 1, 1, "NODE", {"dry_run=check_redundancy", "shrink"});
    return run_change(argc, argv, kSpec, 1, [](ClusterOperator& cluster, const std::vector<std::string>& words) {
        return cluster.demote(words[0]);
    });
}

int cluster_drain(int argc, char** argv) {
    static const CommandSpec kSpec = spec_of(
        "cluster drain",
        "Move all chunks and table replicas off a node, for disk maintenance or before removal. The node keeps "
        "its membership and vote, and receives no data until --undo. The drain continues after a timeout or a "
        "leader change.",
        "sandstore cluster drain NODE [--undo] [flags]", 1, 1, "NODE", {"undo", "dry_run=check_redundancy", "shrink"});
    return run_change(argc, argv, kSpec, 1, [](ClusterOperator& cluster, const std::vector<std::string>& words) {
        if (FLAGS_undo && (FLAGS_check_redundancy || FLAGS_shrink)) {
            return std::string("--undo cannot be combined with --dry-run or --shrink");
        }
        return FLAGS_undo ? cluster.undrain(words[0]) : cluster.drain(words[0]);
    });
}

int cluster_rejoin(int argc, char** argv) {
    static const CommandSpec kSpec =
        spec_of("cluster rejoin",
                "Readmit a voter that lost its disk: it becomes a learner, catches up and is promoted again. Nodes do "
                "this automatically with --rejoin=auto, the default.",
                "sandstore cluster rejoin NODE [flags]", 1, 1, "NODE");
    return run_change(argc, argv, kSpec, 1, [](ClusterOperator& cluster, const std::vector<std::string>& words) {
        return cluster.rejoin(words[0]);
    });
}

int cluster_dismiss(int argc, char** argv) {
    static const CommandSpec kSpec = spec_of(
        "cluster dismiss",
        "End the health warning about an interrupted restore or recovery that you do not want to resume. What the "
        "command has written stays. `sandstore status` shows the ID.",
        "sandstore cluster dismiss ID [flags]", 1, 1, "ID");
    return run(argc, argv, kSpec, 1, [](ClusterOperator& cluster, const std::vector<std::string>& words) {
        if (std::string problem = cluster.look_with_leader(); !problem.empty()) return problem;
        const auto& records = best_informed(cluster.status())->raft().configuration().unfinished_commands();
        if (std::ranges::count(records, words[0], &pb::UnfinishedCommand::id) == 0)
            return str_cat("no unfinished command has the ID ", words[0], "; see `sandstore status`");
        return cluster.dismiss_command(words[0]);
    });
}

int cluster_raise_features(int argc, char** argv) {
    static const CommandSpec kSpec = spec_of(
        "cluster raise-features",
        "Raise the cluster's feature level: the last step of an upgrade, once all nodes run the new version. Older "
        "versions can no longer participate afterwards. Fails while any member does not support the new level.",
        "sandstore cluster raise-features [flags]", 0, 0, "");
    return run_change(argc, argv, kSpec, 0, [](ClusterOperator& cluster, const std::vector<std::string>&) {
        return cluster.raise_features();
    });
}

int cluster_transfer(int argc, char** argv) {
    static const CommandSpec kSpec =
        spec_of("cluster transfer", "Transfer leadership to NODE, or to the most suitable voter.",
                "sandstore cluster transfer [NODE] [flags]", 0, 1, "NODE");
    return run_change(argc, argv, kSpec, 1, [](ClusterOperator& cluster, const std::vector<std::string>& words) {
        return cluster.transfer(word(words, 0));
    });
}

int cluster_snapshot(int argc, char** argv) {
    static const CommandSpec kSpec = spec_of(
        "cluster snapshot", "Take a Raft snapshot on NODE now, or without NODE on the node that receives the request.",
        "sandstore cluster snapshot [NODE] [flags]", 0, 1, "NODE");
    return run(argc, argv, kSpec, 1, [](ClusterOperator& cluster, const std::vector<std::string>& words) {
        pb::SnapshotSaved saved;
        std::string problem = cluster.snapshot(word(words, 0), &saved);
        if (!problem.empty()) return problem;
        const auto number = [](uint64_t value) { return static_cast<unsigned long long>(value); };
        if (FLAGS_json) {
            std::printf("{\"index\": %llu, \"term\": %llu, \"bytes\": %llu}\n", number(saved.meta().index()),
                        number(saved.meta().term()), number(saved.meta().file_bytes()));
        } else if (saved.meta().index() == 0) {
            std::puts("nothing to snapshot yet");
        } else {
            std::printf("snapshot of everything up to entry %llu (term %llu), %s\n", number(saved.meta().index()),
                        number(saved.meta().term()), format_bytes(saved.meta().file_bytes()).c_str());
        }
        return problem;
    });
}

int cluster_allow_deletions(int argc, char** argv) {
    static const CommandSpec kSpec =
        spec_of("cluster allow-deletions",
                "Allow a node, once, to delete chunks that the namespace does not reference. A node pauses deletion "
                "when there are many such chunks or they predate the namespace, and `sandstore status` reports it. "
                "First make sure that the node is in the right cluster.",
                "sandstore cluster allow-deletions NODE [flags]", 1, 1, "NODE");
    return run(argc, argv, kSpec, 1, [](ClusterOperator& cluster, const std::vector<std::string>& words) {
        const std::string problem = cluster.allow_deletions(words[0]);
        if (problem.empty())
            std::printf("%s will delete the unreferenced chunks in its next repair round\n", words[0].c_str());
        return problem;
    });
}

}  // namespace sandstore
