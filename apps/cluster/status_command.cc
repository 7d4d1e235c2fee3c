// sandstore status: what the cluster is doing. sandstore health: whether one node serves.
#include <gflags/gflags.h>

#include <chrono>
#include <cstdio>
#include <optional>
#include <thread>
#include <vector>

#include "actors/status/status_timeouts.h"
#include "apps/cluster/index_labels.h"
#include "apps/common/alias_setter.h"
#include "apps/common/client_flags.h"
#include "apps/common/commands.h"
#include "apps/common/common_flags.h"
#include "apps/common/known_voters.h"
#include "apps/common/missing_cluster.h"
#include "apps/common/optional_variables.h"
#include "apps/common/saved_settings.h"
#include "apps/common/server_socket.h"
#include "apps/common/variable_aliases.h"
#include "apps/config/config_file.h"
#include "apps/operator/http_call.h"
#include "apps/operator/node_calls.h"
#include "apps/operator/node_endpoints.h"
#include "apps/terminal/repair_view.h"
#include "apps/terminal/table.h"
#include "apps/terminal/units.h"
#include "net/channel.h"
#include "runtime/event_runtime.h"
#include "runtime/flag_environment.h"
#include "runtime/flags.h"
#include "runtime/node_profile.h"
#include "runtime/text.h"
#include "services/status/feed_status.h"
#include "services/status/health.h"
#include "services/status/host_checks.h"
#include "services/status/last_backup.h"
#include "services/status/maintenance.h"
#include "services/status/problems.h"
#include "services/status/readiness.h"
#include "services/status/status_json.h"

DEFINE_bool(disk_usage, false, "also show what takes the space in the data directory of each node");
DEFINE_bool(memory_shares, false, "also show the memory limit of each node and the use of its shares");
DEFINE_bool(state_hash, false, "also compute a hash of each node's replicated state");
DEFINE_string(http, ":9400", "HTTP address of the node");
DEFINE_bool(maintenance, false, "check instead whether the node can be stopped safely now");
DEFINE_bool(whole_host, false, "with --maintenance, check all nodes that have this node's --host");
DEFINE_bool(fault_tolerant, false, "check instead that the cluster is healthy and survives the loss of any one node");
DEFINE_string(health_delay, "0", "time to wait before the first check");
DEFINE_string(health_wait, "0", "repeat a failing check for up to this long; 0: check once");

namespace sandstore {

namespace {

constexpr uint64_t kHealthTimeoutMs = 2'000;
// The node asks all the others first.
constexpr uint64_t kMaintenanceTimeoutMs = StatusTimeouts::of(kStatusNodeTimeoutMaxMs, false).response_us() / 1000;
constexpr uint64_t kHealthWaitMaxUs = 86'400'000'000;
constexpr std::chrono::milliseconds kHealthRetryPause(250);

const FlagRule kHttpRule("http", listen_address());
const FlagRule kHealthDelayRule("health_delay", duration_between(0, kHealthWaitMaxUs));
const FlagRule kHealthWaitRule("health_wait", duration_between(0, kHealthWaitMaxUs));

const CommandSpec& status_spec() {
    static const CommandSpec kSpec = {
        .name = "status",
        .summary = "Show the state of the cluster: leader, term and each node.",
        .usage = "sandstore status [flags]",
        .groups = {cluster_flags(),
                   {"Output", {"json", "state_hash", "memory_shares", "disk_usage", "status_timeout"}}},
        .notes = "Exit status: 0 if a node responded, 1 otherwise.",
    };
    return kSpec;
}

const CommandSpec& health_spec() {
    static const CommandSpec kSpec = {
        .name = "health",
        .summary = "Check whether one node is ready: in contact with the leader, and able to write to its disk.",
        .usage = "sandstore health [flags]",
        .groups = {with_security({"Node",
                                  {"config", "http", "servers", "maintenance", "whole_host", "fault_tolerant",
                                   "delay=health_delay", "wait=health_wait"}})},
        .notes =
            "Exit status: 0 if the node is ready (with --maintenance: safe to stop), 1 otherwise.\n"
            "Inside a node's container no flags are needed. With --servers, every listed node must be ready.\n"
            "SANDSTORE_SERVERS counts only if no node responds on this machine.",
        .command_line_only = {"whole_host", "fault_tolerant", "delay", "wait"},
        .read_config = read_config_file,
        .not_in_config = {"http", "servers", "maintenance", "whole_host", "fault_tolerant", "delay", "wait"},
    };
    return kSpec;
}

// What is out of the ordinary on a node, in a few words.
std::string remarks(const pb::NodeStatus& node) {
    std::string text = node.detail();
    const auto say = [&](bool so, std::string_view what) {
        if (so) str_append(&text, text.empty() ? "" : "; ", what);
    };
    const pb::RaftStatus& raft = node.raft();
    const std::string not_ready = not_ready_remark(node);
    say(!not_ready.empty(), not_ready);
    say(node.memory().full(), "at its memory limit");
    say(!node.repair().problem().empty(), node.repair().problem());
    for (const pb::ChunkDiskStats& disk : node.chunks().disks()) {
        say(!disk.problem().empty(), str_cat("disk ", disk.directory(), " is out of service"));
    }
    say(node.figures().chunks_missing() > 0, str_cat("missing ", node.figures().chunks_missing(), " of its chunks"));
    say(node.figures().etcd() == pb::NodeFigures::LOST, "etcd is unreachable");
    say(!raft.transferring_to().empty(), str_cat("transferring leadership to ", raft.transferring_to()));
    return text;
}

void print_member_summary(const pb::ClusterStatus& status) {
    const pb::NodeStatus* informed = best_informed(status);
    if (informed == nullptr) return;
    const auto list = [](const google::protobuf::RepeatedPtrField<std::string>& names) {
        std::string text;
        for (const std::string& name : names) str_append(&text, text.empty() ? "" : ", ", name);
        return text;
    };
    const pb::RaftConfiguration& members = informed->raft().configuration();
    std::string line =
        str_cat("voters ", list(members.voters().empty() ? informed->raft().voters() : members.voters()));
    if (!members.learners().empty()) str_append(&line, "   learners ", list(members.learners()));
    if (!members.hosts().empty()) str_append(&line, "   hosts ", list(members.hosts()));
    if (!members.old_voters().empty()) str_append(&line, "   changing, from ", list(members.old_voters()));
    std::puts(line.c_str());
}

std::string free_of(uint64_t free_bytes, uint64_t total_bytes) {
    std::string text = format_bytes(free_bytes);
    if (total_bytes == 0) return text;
    const double used = 1 - static_cast<double>(free_bytes) / static_cast<double>(total_bytes);
    return str_cat(text, str_format(" (%.0f%% used)", used * 100));
}

std::string hash_of(const pb::NodeStatus& node) {
    if (node.state_hash_index() == 0) return "-";
    return str_format("%016llx@%llu", static_cast<unsigned long long>(node.state_hash()),
                      static_cast<unsigned long long>(node.state_hash_index()));
}

std::vector<std::string> row_of(const pb::NodeStatus& node, const pb::ClusterStatus& status) {
    const std::optional<uint64_t> lag = lag_of(status, node);
    const bool known = node.up() && node.has_raft();
    const bool chunks = node.up() && node.has_chunks();
    const auto if_known = [](bool is_known, const auto& text) { return is_known ? str_cat(text) : "-"; };
    std::vector<std::string> row = {node.id(), node.address(), std::string(role_or_absence(node))};
    row.push_back(if_known(known, node.raft().term()));
    row.push_back(if_known(known, node.raft().commit_index()));
    row.push_back(if_known(known, node.raft().applied_index()));
    row.push_back(if_known(lag.has_value(), lag.value_or(0)));
    row.push_back(if_known(known, node.raft().snapshot_index()));
    row.push_back(if_known(chunks, node.chunks().chunk_count()));
    row.push_back(if_known(chunks, format_bytes(node.chunks().chunk_bytes())));
    row.push_back(if_known(chunks, free_of(node.chunks().disk_free_bytes(), node.chunks().disk_total_bytes())));
    row.push_back(if_known(node.up(), format_duration(node.uptime_us())));
    // Releases may share a version number, so the commit follows it as build metadata.
    row.push_back(
        if_known(!node.version().empty(), str_cat(node.version(), node.commit().empty() ? "" : "+", node.commit())));
    if (FLAGS_state_hash) row.push_back(hash_of(node));
    row.push_back(remarks(node));
    return row;
}

// Of nodes with --chunk-dirs.
void print_disks(const pb::ClusterStatus& status) {
    std::vector<std::vector<std::string>> rows = {{"NODE", "DISK", "CHUNKS", "STORED", "FREE", ""}};
    for (const pb::NodeStatus& node : status.nodes()) {
        for (const pb::ChunkDiskStats& disk : node.chunks().disks()) {
            rows.push_back({node.id(), disk.directory(), str_cat(disk.chunk_count()), format_bytes(disk.chunk_bytes()),
                            disk.total_bytes() == 0 ? "-" : free_of(disk.free_bytes(), disk.total_bytes()),
                            disk.problem().empty() ? "" : str_cat("out of service: ", disk.problem())});
        }
    }
    if (rows.size() == 1) return;
    std::puts("");
    print_table(rows, {"CHUNKS", "STORED", "FREE"});
}

void print_disk_usage(const pb::ClusterStatus& status) {
    std::vector<std::vector<std::string>> rows = {{"NODE", "DISK", "SIZE"}};
    for (const pb::NodeStatus& node : status.nodes()) {
        if (!node.has_disk()) continue;
        const pb::DiskAccount& disk = node.disk();
        for (const pb::DiskUse& use : disk.uses()) rows.push_back({node.id(), use.use(), format_bytes(use.bytes())});
        rows.push_back({node.id(), "free", format_bytes(disk.free_bytes())});
        rows.push_back({node.id(), "kept free for deletes", format_bytes(disk.delete_reserve_bytes())});
        rows.push_back({node.id(), "kept free for work in progress", format_bytes(disk.reserved_bytes())});
    }
    std::puts("");
    print_table(rows, {"SIZE"});
}

void print_memory(const pb::ClusterStatus& status) {
    std::vector<std::vector<std::string>> rows = {{"NODE", "MEMORY", "USED", "LIMIT"}};
    for (const pb::NodeStatus& node : status.nodes()) {
        if (!node.memory().has_account()) continue;
        const pb::MemoryAccountStatus& account = node.memory().account();
        rows.push_back({node.id(), "all", format_bytes(account.used_bytes()), format_bytes(account.limit_bytes())});
        for (const pb::MemoryAccountStatus::Share& share : account.shares()) {
            rows.push_back(
                {node.id(), share.use(), format_bytes(share.used_bytes()), format_bytes(share.limit_bytes())});
        }
    }
    std::puts("");
    print_table(rows, {"USED", "LIMIT"});
}

// Only if some node has other than the default roles, or holds search shards.
void print_roles(const pb::ClusterStatus& status) {
    std::vector<std::vector<std::string>> rows = {{"NODE", "ROLES", "TIER", "SHARDS", "LIMIT", "WITNESSES"}};
    bool is_of_interest = false;
    for (const pb::NodeStatus& node : status.nodes()) {
        pb::NodeProfile profile = node.node_profile();
        profile.clear_zone();
        profile.clear_rack();
        profile.clear_host();
        is_of_interest = is_of_interest || !have_same_flags(profile, pb::NodeProfile()) || node.groups().shards() > 0;
        rows.push_back({node.id(), roles_text(profile), profile.tier().empty() ? "-" : profile.tier(),
                        node.up() ? str_cat(node.groups().shards()) : "-",
                        profile.max_shards() == 0 ? "-" : str_cat(profile.max_shards()),
                        node.up() ? str_cat(node.groups().witnesses()) : "-"});
    }
    if (!is_of_interest) return;
    std::puts("");
    print_table(rows, {"SHARDS", "LIMIT", "WITNESSES"});
}

void print_feed_lags(const pb::ClusterStatus& status) {
    std::vector<std::vector<std::string>> rows = {{"FEED", "NAME", "NODE", "STATE", "LAG", "BACKLOG", "SET ASIDE"}};
    for (const pb::NodeStatus& node : status.nodes()) {
        for (const pb::FeedStatus& feed : node.feeds()) {
            if (is_relayed_feed(feed)) continue;
            rows.push_back({feed.kind(), feed.name(), node.id(), feed.state(),
                            feed.lag_us() == 0 ? "0" : format_duration(feed.lag_us()), str_cat(feed.backlog()),
                            str_cat(feed.set_aside())});
        }
    }
    if (rows.size() == 1) return;
    std::puts("");
    print_table(rows, {"LAG", "BACKLOG", "SET ASIDE"});
}

void print_last_backup(const pb::ClusterStatus& status) {
    if (last_backup_s(status) == kNoGoodBackupS) {
        std::puts(
            "\nlast good backup: none, because `backup verify` found losses or it was deleted; run `sandstore backup "
            "create`");
        return;
    }
    const uint64_t at_us = last_backup_s(status) * 1'000'000;
    if (at_us == 0) return;
    const uint64_t age_us = std::max(SystemClock().wall_us(), at_us) - at_us;
    std::printf("\nlast good backup: %s ago (%s)\n", format_duration(age_us).c_str(), format_time(at_us).c_str());
}

void print_hosts(const pb::ClusterStatus& status) {
    std::vector<std::vector<std::string>> rows = {{"HOST", "NODES", "MAY STOP", ""}};
    for (const auto& [host, nodes] : labeled_hosts(status)) {
        const Verdict verdict = host_may_be_restarted(status, host);
        std::string names;
        for (const std::string& node : nodes) str_append(&names, names.empty() ? "" : ",", node);
        rows.push_back({host, names, verdict.yes ? "yes" : "no", verdict.yes ? "" : verdict.why});
    }
    if (rows.size() <= 2) return;  // A cluster on one host stops with it.
    std::puts("");
    print_table(rows, {});
}

void print_status(const pb::ClusterStatus& status) {
    const ClusterHealth health = health_of(status);
    std::printf("cluster %s   leader %s   term %llu   %s\n", status.cluster_id().c_str(),
                status.leader_id().empty() ? "none" : status.leader_id().c_str(),
                static_cast<unsigned long long>(status.term()), std::string(health.name()).c_str());
    print_member_summary(status);
    if (health.state != ClusterHealth::State::kUnavailable) std::puts(survives_node_loss(status).why.c_str());
    if (const std::string margin = margin_text(status); !margin.empty()) std::puts(margin.c_str());
    std::puts("");
    std::vector<std::vector<std::string>> rows = {{"NODE", "ADDRESS", "ROLE", "TERM", "COMMITTED", "APPLIED", "LAG",
                                                   "SNAPSHOT", "CHUNKS", "STORED", "FREE", "UPTIME", "VERSION", ""}};
    if (FLAGS_state_hash) rows[0].insert(rows[0].end() - 1, "STATE");
    for (const pb::NodeStatus& node : status.nodes()) rows.push_back(row_of(node, status));
    print_table(rows, {"TERM", "COMMITTED", "APPLIED", "LAG", "SNAPSHOT", "CHUNKS", "STORED", "FREE", "UPTIME"});
    print_disks(status);
    print_hosts(status);
    print_roles(status);
    print_feed_lags(status);
    print_last_backup(status);
    if (FLAGS_memory_shares) print_memory(status);
    if (FLAGS_disk_usage) print_disk_usage(status);
    if (const std::string hint = feature_hint(status); !hint.empty()) std::printf("\n%s\n", hint.c_str());
    std::string verdicts;
    for (const Verdict& verdict : {cluster_serves(status), copies_are_intact(status)}) {
        if (!verdict.yes) str_append(&verdicts, "\n", verdict.why, "\n");
    }
    const std::string problems = problems_text(health.problems, verdicts);
    std::printf("%s%s%s", verdicts.c_str(), verdicts.empty() && !problems.empty() ? "\n" : "", problems.c_str());
    for (const std::string& line : repair_lines(status)) std::printf("%s\n", line.c_str());
}

// A listen address without a host, or for all of them, is asked on this machine.
std::string local_http_address(std::string address) {
    if (address.starts_with(':')) address = "127.0.0.1" + address;
    if (address.starts_with("0.0.0.0:")) address.replace(0, 7, "127.0.0.1");
    if (address.starts_with("[::]:")) address.replace(0, 4, "[::1]");
    return address;
}

HttpAnswer ask_for_health(const std::string& address) {
    const char* question = FLAGS_maintenance ? "/health?maintenance" : "/readyz?verbose";
    if (FLAGS_whole_host) question = "/health?maintenance=host";
    if (FLAGS_fault_tolerant) question = "/health?fault-tolerant";
    const char* scheme = program_security() ? "https://" : "http://";
    return http_call(str_cat(scheme, address, question), "",
                     FLAGS_maintenance || FLAGS_fault_tolerant ? kMaintenanceTimeoutMs : kHealthTimeoutMs);
}

// Every node must be ready: otherwise a healthy one would hide the failure of the one that the caller means.
// With `are_guesses`, those that do not respond are left out, and the code is 0 if none does.
HttpAnswer check_servers(bool are_guesses) {
    const std::vector<std::string> servers = servers_in(FLAGS_servers);
    HttpAnswer all;
    for (const std::string& server : servers) {
        HttpAnswer one;
        const bool any_will_do = FLAGS_fault_tolerant && server == servers.front();
        bool is_denied = false;
        const std::optional<pb::NodeStatus> node =
            endpoints_of(any_will_do ? servers : std::vector{server}, kHealthTimeoutMs * 1000, &one.error, &is_denied);
        if (!node && are_guesses && !is_denied) continue;
        if (node) {
            const std::string address = reachable_address(node->http_address(), node->address());
            one.error = "its HTTP address is unknown; use --http";
            if (!node->http_address().empty()) one = ask_for_health(address);
            one.error = str_cat(address, ": ", one.error);
        }
        if (FLAGS_fault_tolerant && one.code != 0) return one;  // Any node answers for the whole cluster.
        if (servers.size() > 1) str_append(&all.body, server, ":\n");
        all.body += one.code == 0 ? str_cat("sandstore health: ", one.error, "\n") : one.body;
        all.code = one.code == 200 && all.code != 503 ? 200 : 503;
    }
    return all;
}

std::string health_address_alias() {
    return AliasSetter::is_replaceable("http") ? http_address_alias(process_environment()) : "";
}

// Whether the command is about this machine's node, whatever SANDSTORE_SERVERS says, as in a node's container.
bool means_local_node() {
    return !variables_naming_node().empty() || FLAGS_maintenance || flag_source("http") != "default" ||
           !flag_value("config").empty() || !health_address_alias().empty();
}

// Sets `address` to the one that it asked last.
HttpAnswer check_health(std::string* address) {
    const std::string servers = flag_source("servers");
    const bool is_profile = is_saved_flag("servers") && !means_local_node();
    if (servers == "command line" || is_profile) return check_servers(false);
    if (const std::string alias = health_address_alias(); !alias.empty()) {
        const std::string announced = announced_http_address(alias);
        *address = announced.empty() ? alias : local_http_address(announced);
        HttpAnswer answer = ask_for_health(*address);
        if (answer.code != 0 || !announced.empty() || is_announced(kDefaultHttpAlias)) return answer;
        // The node may ignore the variable and be unable to say so: it is of an older release, or of another user.
        const HttpAnswer at_default_port = ask_for_health(local_http_address(FLAGS_http));
        return at_default_port.code == 0 ? answer : at_default_port;
    }
    *address = local_http_address(FLAGS_http);
    HttpAnswer answer = ask_for_health(*address);
    if (answer.code == 0 && flag_source("http") == "default" && flag_source("config") != "command line") {
        if (const std::string server = announced_http_address(""); !server.empty()) {
            *address = local_http_address(server);
            answer = ask_for_health(*address);
        }
    }
    if (answer.code != 0 || means_local_node()) return answer;
    const HttpAnswer guessed = check_servers(servers == "default");
    return guessed.code == 0 ? answer : guessed;
}

// As a client learns them from the leader (NodeAdvice).
std::vector<std::string> voter_addresses(const pb::ClusterStatus& status) {
    std::vector<std::string> addresses;
    const auto leader = std::ranges::find(status.nodes(), status.leader_id(), &pb::NodeStatus::id);
    if (leader == status.nodes().end()) return addresses;
    for (const std::string& id : leader->raft().configuration().voters()) {
        const auto voter = std::ranges::find(status.nodes(), id, &pb::NodeStatus::id);
        if (voter != status.nodes().end() && !voter->address().empty()) addresses.push_back(voter->address());
    }
    return addresses;
}

}  // namespace

int status_command(int argc, char** argv) {
    const ParsedCommandLine parsed = parse_flags(argc, argv, status_spec());
    if (parsed.exit_code) return finish(parsed);
    std::string error;
    NodeCalls calls(servers_from_flags());
    std::optional<pb::ClusterStatus> status = calls.cluster_status(
        FLAGS_state_hash, client_options_from_flags().timeout_us, &error, status_timeout_ms_from_flags());
    const auto is_up = [](const pb::NodeStatus& node) { return node.up(); };
    const bool is_whole = status && !status->leader_id().empty() && std::ranges::all_of(status->nodes(), is_up);
    if (const std::string advice = is_whole ? "" : advice_on_own_address(); !advice.empty())
        std::fprintf(stderr, "sandstore status: warning: %s\n", advice.c_str());
    if (!status) {
        std::fprintf(stderr, "sandstore status: %s\n", calls.why_no_status(error).c_str());
        if (!calls.was_denied()) print_cluster_advice(advice_without_cluster());
        return 1;
    }
    remember_voters(servers_from_flags(), voter_addresses(*status));
    add_index_names(&*status);
    if (FLAGS_json) {
        std::fputs(status_json_text(*status).c_str(), stdout);
    } else {
        print_status(*status);
    }
    return 0;
}

int health_command(int argc, char** argv) {
    const auto needs_servers = [] {
        return !means_local_node() && ask_for_health(local_http_address(FLAGS_http)).code == 0;
    };
    const ParsedCommandLine parsed = parse_with_optional_variables(
        argc, argv, health_spec(), {"SANDSTORE_SERVERS", "SANDSTORE_ADDR"}, needs_servers);
    if (parsed.exit_code) return finish(parsed);
    if (FLAGS_whole_host && !FLAGS_maintenance) return usage_error(health_spec(), "--whole-host needs --maintenance");
    if (FLAGS_maintenance && FLAGS_fault_tolerant)
        return usage_error(health_spec(), "give either --maintenance or --fault-tolerant");
    if (flag_source("servers") == "command line") {
        if (flag_source("http") == "command line") return usage_error(health_spec(), "give either --http or --servers");
        if (FLAGS_maintenance && servers_in(FLAGS_servers).size() != 1)
            return usage_error(health_spec(), "--maintenance needs exactly one node in --servers");
    }
    if (FLAGS_maintenance && names_saved_cluster() && is_saved_flag("servers") && flag_source("http") == "default")
        return usage_error(health_spec(), "--maintenance with a profile needs one node in --servers");
    std::string address;
    std::this_thread::sleep_for(std::chrono::microseconds(parse_duration_us(FLAGS_health_delay).value_or(0)));
    const auto deadline =
        std::chrono::steady_clock::now() + std::chrono::microseconds(parse_duration_us(FLAGS_health_wait).value_or(0));
    HttpAnswer answer = check_health(&address);
    while (answer.code != 200 && std::chrono::steady_clock::now() < deadline) {
        std::this_thread::sleep_for(kHealthRetryPause);
        answer = check_health(&address);
    }
    if (answer.code == 0) {
        if (!means_local_node()) warn_without_cluster();
        std::fprintf(stderr,
                     "sandstore health: request to %s failed: %s; check that the node is running and that --http is "
                     "its --http-listen address\n",
                     address.c_str(), answer.error.c_str());
        return 1;
    }
    std::fputs(answer.body.c_str(), answer.code == 200 ? stdout : stderr);
    return answer.code == 200 ? 0 : 1;
}

}  // namespace sandstore
