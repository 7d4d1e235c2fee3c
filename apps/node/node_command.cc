// sandstore node: runs one node until SIGTERM.
#include "apps/node/node_command.h"

#include <gflags/gflags.h>

#include <algorithm>
#include <charconv>
#include <cstdio>
#include <cstdlib>
#include <memory>

#include "actors/chunk/chunk_key.h"
#include "actors/chunk/volume_format.h"
#include "actors/cluster/identity.h"
#include "actors/cluster/member_record.h"
#include "actors/fs/limits.h"
#include "apps/common/commands.h"
#include "apps/common/common_flags.h"
#include "apps/common/files.h"
#include "apps/common/memory_flags.h"
#include "apps/common/modules.h"
#include "apps/common/saved_settings.h"
#include "apps/common/server_socket.h"
#include "apps/common/settings_file.h"
#include "apps/common/variable_aliases.h"
#include "apps/config/config_file.h"
#include "apps/node/link_speed.h"
#include "apps/node/memory_limit.h"
#include "apps/node/memory_sampler.h"
#include "apps/node/minio_data.h"
#include "apps/node/next_start.h"
#include "apps/node/node.h"
#include "apps/node/node_checks.h"
#include "apps/node/node_pool.h"
#include "apps/node/role_flags.h"
#include "apps/node/service_notifier.h"
#include "apps/node/settings_reload.h"
#include "apps/terminal/units.h"
#include "client/client.h"
#include "net/address.h"
#include "net/channel.h"
#include "runtime/event_runtime.h"
#include "runtime/flag_environment.h"
#include "runtime/flag_preview.h"
#include "runtime/flags.h"
#include "runtime/io_pool.h"
#include "runtime/text.h"
#include "runtime/version.h"

DEFINE_string(node_id, "", "ID of this node in the member list");
DEFINE_string(cluster_id, "", "name of the cluster; empty: take it from discovery");
DEFINE_string(listen, ":8080", "listen address for peers and clients");
DEFINE_string(http_listen, ":9400",
              "listen address for the web console, the REST API, /livez, /readyz, /status and /metrics");
DEFINE_string(shutdown_delay, "auto",
              "time to keep serving after SIGTERM while /readyz fails; auto: three checks of a load balancer, if any");
DEFINE_string(data_dir, "/var/lib/sandstore", "directory for this node's data; each node needs its own");
DEFINE_string(drives, "",
              "run a node for each of these directories, comma separated, in place of --data-dir; `sandstore init` and "
              "`join` set it");
DEFINE_string(metadata_drives, "",
              "further directories, on SSDs, that hold metadata and no chunks, comma separated; empty: SSDs that are "
              "among more spinning drives");
DEFINE_bool(pool, false,
            "share --data-dir with identical containers: run as the first of ID-1, ID-2, ... that is not running, in a "
            "subdirectory of that name");
DEFINE_string(peers, "",
              "static list of the founding members: id=host:port,...; a node that it does not name joins them");
DEFINE_string(zones, "", "zone of each member: id=zone,...; replicas of a chunk are spread over zones");
DEFINE_string(racks, "", "rack of each member within its zone: id=rack,...");
DEFINE_bool(keep_copy_on_write, false,
            "on btrfs, keep copy-on-write, checksums and compression for new data and chunk directories");
DEFINE_string(snapshot_log_size, "256MiB",
              "take a Raft snapshot when the log has grown by this size; 0: only on request");
DEFINE_string(disk_reserve, "256MiB",
              "disk space reserved for the log and snapshots, capped at an eighth of the disk; 0: no reserve and no "
              "disk account, so a full disk may refuse deletes");
DEFINE_string(volume_size, "1GiB", "size of the volume files in which chunks are stored");
DEFINE_uint32(vacuum_garbage, 30,
              "percentage of deleted data above which a volume is compacted; 0: never compact, even on a full disk");
DEFINE_string(vacuum_rate, "64MiB", "rate limit for volume compaction, in bytes per second; 0: no limit");
DEFINE_string(scrub_rate, "auto",
              "rate of background checksum verification (scrubbing) of each disk, in bytes per second; auto: all its "
              "data in 14 days, at least 1MiB; 0: no scrubbing");
DEFINE_string(chunk_size, "8MiB", "maximum size of a chunk of file data");
DEFINE_string(inline_size, "4KiB",
              "writes up to this size are stored inline in the Raft log, which saves a round trip; 0: never inline");
DEFINE_string(memory_limit, "auto",
              "memory limit of the node, from which all other memory budgets derive; auto: the cgroup's limit, or else "
              "physical memory");
DEFINE_string(memory_budget, "auto",
              "memory for client traffic: partly received requests, writes in flight and unread responses; auto: "
              "1/8 to 1/16 of --memory-limit");
DEFINE_string(state_cache, "auto",
              "the part of --state-memory that caches replicated state from disk; auto: two thirds; all: keep all "
              "state in memory, and refuse writes at the limit; 0: no cache");
DEFINE_bool(read_damaged_state, false,
            "on a single node whose damaged state stops writes, serve reads although they may be out of date");
DEFINE_string(state_memory, "auto",
              "memory limit for replicated state (metadata, rows, inline content); auto: derive it from "
              "--memory-limit; 0: no limit");
DEFINE_string(recode_after, "1d",
              "how long the data nodes must stay the same before stripes are recoded automatically; 0: no delay");
DEFINE_string(code_after, "1h",
              "how long a file must be unmodified before erasure coding is applied (see `fs setcoding`); 0: no delay");
DEFINE_string(range_size, "512MiB", "split a table's key range when its rows exceed this size; 0: no size limit");
DEFINE_uint64(range_rows, 0, "split a table's key range when it exceeds this number of rows; 0: no row limit");
DEFINE_string(repair_interval, "10s", "pause between rounds of the chunk audit, replica repair and erasure coding");
DEFINE_string(repair_delay, "10m", "how long a node may be down before its chunks are re-replicated on other nodes");
DEFINE_string(host_repair_delay, "4h", "replaces a shorter --repair-delay while all nodes of a --host are down");
DEFINE_string(repair_rate, "auto",
              "rate limit for repair and rebalancing traffic into each node, in bytes per second; auto: 32MiB for each "
              "chunk disk, at least 64MiB, at most half of the network link; 0: no limit");
DEFINE_string(rebalance_after, "1h",
              "how long the nodes may be unevenly filled before chunks are rebalanced automatically; 0: never");
DEFINE_string(chunk_index_memory, "auto",
              "memory limit of the chunk index, which takes up to 20 bytes for each chunk on this node; auto: a third "
              "of --memory-limit; 0: no limit");
DEFINE_string(io_threads, "auto",
              "number of threads for hashes, TLS, checksums and large transfers; auto: none below 4 CPUs, otherwise "
              "half of the CPUs, at most 16; 0: the event loop does this work");
DEFINE_string(spin, "0",
              "how long to busy-poll for work before sleeping, at most 1ms; lowers latency only if CPUs are idle; 0: "
              "do not poll");
DEFINE_string(log_dir, "", "also write the log to <node-id>.log in this directory; empty: no log file");
DEFINE_string(log_file_size, "64MiB", "rotate the log file in --log-dir at this size; 0: never rotate");
DEFINE_uint32(log_files, 5, "number of log files to keep in --log-dir, including the current one");
DEFINE_bool(insecure, false, "confirm that this node may accept unauthenticated clients from other machines");
DEFINE_string(http_hosts, "",
              "domain names (with dots) that browsers may use to reach the HTTP and S3 ports, comma separated");
DEFINE_bool(debug_faults, false,
            "for tests only: let anyone who can reach the HTTP port inject disk and clock faults (POST /debug/faults)");

namespace sandstore {

namespace {

// The modules derive their budgets from the account when the node starts.
void open_memory_account(NodeOptions* options) {
    NodeMemory& memory = node_memory();
    memory.set_limit(machine_memory(options->memory_limit_bytes).process_bytes());
    options->memory_budget_bytes = share_from_flag(MemoryUse::kClients, "memory_budget");
    options->chunk_index_bytes = parse_size(FLAGS_chunk_index_memory).value_or(memory.limit() / 3);
    configure_allocator(options->state_memory_bytes.value_or(0));
}

std::optional<size_t> io_threads_from(std::string_view text) {
    if (text == "auto") return IoPool::default_threads(usable_cpus());
    size_t threads = 0;
    const auto [end, error] = std::from_chars(text.begin(), text.end(), threads);
    if (error != std::errc() || end != text.end() || threads > IoPool::kThreadsMax) return std::nullopt;
    return threads;
}

ValueRule auto_or_rate() {
    return {"auto, or a size of at most 1024GiB", [](std::string_view text) {
                return text == "auto" || parse_size(text).value_or(UINT64_MAX) <= uint64_t{1} << 40;
            }};
}

// Where other nodes reach this one, the most specific first.
std::vector<std::string> own_hosts(const NodeOptions& options) {
    std::vector<std::string> addresses{options.listen, options.address};
    for (const pb::Member& peer : options.peers) {
        if (peer.id() == options.node_id) addresses.push_back(peer.address());
    }
    std::vector<std::string> hosts;
    std::string ignored;
    for (const std::string& address : addresses) {
        if (const std::optional<HostPort> parsed = parse_address(address, &ignored)) hosts.push_back(parsed->host);
    }
    return hosts;
}

const FlagRule kNodeIdRule("node_id", {"letters, digits, '-', '_', '.'; at most 63",
                                       [](std::string_view id) { return id.empty() || is_node_name(id); }});
const FlagRule kClusterIdRule("cluster_id", {"letters, digits, '-', '_', '.'",
                                             [](std::string_view id) { return id.empty() || is_cluster_name(id); }});
const FlagRule kShutdownDelayRule("shutdown_delay", {"auto, or a duration such as 15s", [](std::string_view text) {
                                                         return text == "auto" || parse_duration_us(text).has_value();
                                                     }});
const FlagRule kListenRule("listen", listen_address());
const FlagRule kHttpListenRule("http_listen", listen_address());
const FlagRule kSnapshotLogRule("snapshot_log_size", size_between(0, uint64_t{1} << 40));
const FlagRule kDiskReserveRule("disk_reserve", size_between(0, uint64_t{1} << 40));
const FlagRule kVolumeSizeRule("volume_size", size_between(16 << 20, kVolumeBytesMax));
const FlagRule kVacuumGarbageRule("vacuum_garbage", number_between(0, 95));
const FlagRule kVacuumRateRule("vacuum_rate", size_between(0, uint64_t{1} << 40));
const FlagRule kScrubRateRule("scrub_rate", auto_or_rate());
const FlagRule kChunkSizeRule("chunk_size", size_between(64 << 10, kChunkBytesStored));
const FlagRule kInlineSizeRule("inline_size", size_between(0, kInlineExtentBytesMax));
const FlagRule kMemoryLimitRule("memory_limit", {"auto, or a size of at least 128MiB", [](std::string_view text) {
                                                     return text == "auto" || parse_size(text).value_or(0) >= 128 << 20;
                                                 }});
const FlagRule kMemoryBudgetRule("memory_budget", size_between(64 << 20, uint64_t{1} << 40));
const FlagRule kStateMemoryRule("state_memory", {"auto, 0, or a size of at least 1MiB", [](std::string_view text) {
                                                     const std::optional<uint64_t> bytes = parse_size(text);
                                                     return text == "auto" ||
                                                            (bytes && (*bytes == 0 || *bytes >= 1 << 20));
                                                 }});
const FlagRule kStateCacheRule("state_cache", {"auto, all, or a size", [](std::string_view text) {
                                                   return text == "auto" || text == "all" ||
                                                          parse_size(text).has_value();
                                               }});
const FlagRule kRecodeAfterRule("recode_after", duration_between(0, 365 * 86'400'000'000));
const FlagRule kCodeAfterRule("code_after", duration_between(0, 365 * 86'400'000'000));
const FlagRule kRangeSizeRule("range_size", size_between(0, uint64_t{1} << 40));
const FlagRule kRepairIntervalRule("repair_interval", duration_between(100'000, 600'000'000));
const FlagRule kHostRepairDelayRule("host_repair_delay", duration_between(1'000'000, 7 * 86'400'000'000));
const FlagRule kRepairDelayRule("repair_delay", duration_between(1'000'000, 86'400'000'000));
const FlagRule kRepairRateRule("repair_rate", auto_or_rate());
const FlagRule kRebalanceAfterRule("rebalance_after", duration_between(0, 365 * 86'400'000'000));
const FlagRule kChunkIndexMemoryRule("chunk_index_memory",
                                     {"auto, 0, or a size of at least 1KiB", [](std::string_view text) {
                                          const uint64_t bytes = parse_size(text).value_or(1);
                                          return text == "auto" || bytes == 0 || bytes >= 1024;
                                      }});
const FlagRule kIoThreadsRule("io_threads", {"auto, or a number from 0 to 64",
                                             [](std::string_view text) { return io_threads_from(text).has_value(); }});
const FlagRule kSpinRule("spin", duration_between(0, 1'000));
const FlagRule kLogFileSizeRule("log_file_size", size_between(0, uint64_t{1} << 40));
const FlagRule kLogFilesRule("log_files", number_between(2, 1'000));
const FlagRule kDataDirectoryRule("data_dir", not_empty("directory"));

// The flags of a group, with those that its modules bring along in front.
FlagGroup group(std::string_view title, std::vector<const Module*> brought, std::vector<std::string_view> names) {
    FlagGroup result{title, {}};
    for (const Module* module : brought) {
        result.names.insert(result.names.end(), module->node_flags.begin(), module->node_flags.end());
    }
    result.names.insert(result.names.end(), names.begin(), names.end());
    return result;
}

const CommandSpec& spec() {
    static const CommandSpec kSpec = {
        .name = "node",
        .summary = "Run one node of a cluster.",
        .usage = "sandstore node --node-id=ID [flags]",
        .groups = {{"Node",
                    {"config", "settings_file", "node_id", "cluster_id", "data_dir", "drives", "metadata_drives",
                     "pool", "listen", "http_listen", "status_timeout", "shutdown_delay"}},
                   {"Roles", {"roles", "storage_tier", "max_shards", "masters"}},
                   group("Security", {&tls_module()}, {"insecure", "http_hosts"}),
                   {"S3", tls_module().s3_flags},
                   {"etcd gateway", tls_module().etcd_api_flags},
                   group("Search", {&search_module()}, {}),
                   group("Discovery", {&discovery_module()},
                         {"peers", "advertise", "rejoin_removed", "zone", "rack", "host", "zones", "racks"}),
                   group("Replication", {&replicator_module()}, {}),
                   group("Storage", {&chunk_store_module()},
                         {"snapshot_log_size",
                          "disk_reserve",
                          "chunk_size",
                          "inline_size",
                          "volume_size",
                          "vacuum_garbage",
                          "vacuum_rate",
                          "scrub_rate",
                          "code_after",
                          "recode_after",
                          "range_size",
                          "range_rows",
                          "repair_interval",
                          "repair_delay",
                          "host_repair_delay",
                          "repair_rate",
                          "rebalance_after",
                          "memory_limit",
                          "memory_budget",
                          "state_memory",
                          "state_cache",
                          "read_damaged_state",
                          "spin",
                          "keep_copy_on_write",
                          "chunk_index_memory",
                          "io_threads"}),
                   group("Logging", {&communicator_module(), &trace_module(), &tools_module()},
                         {"log_level", "log_format", "log_dir", "log_file_size", "log_files"}),
                   {"Testing", {"debug_faults"}}},
        .required = {"node_id"},
        .notes = "On SIGTERM the node leaves its load balancer, transfers leadership and finishes its requests.",
        .absent = absent_node_flags(),
        .read_config = read_config_file,
    };
    return kSpec;
}

NodeOptions node_options(std::vector<pb::Member> peers) {
    NodeOptions options;
    options.node_id = FLAGS_node_id;
    options.cluster_id = FLAGS_cluster_id;
    options.new_cluster_id = cluster_name_alias(process_environment());
    options.listen = FLAGS_listen;
    options.http_listen = FLAGS_http_listen;
    options.http_hosts = split_servers(FLAGS_http_hosts);
    options.shutdown_delay_us = parse_duration_us(FLAGS_shutdown_delay);
    options.status_timeout_ms = status_timeout_ms_from_flags();
    options.data_directory = FLAGS_data_dir;
    options.keeps_copy_on_write = FLAGS_keep_copy_on_write;
    options.debug_faults = FLAGS_debug_faults;
    options.peers = std::move(peers);
    options.has_search = false;  // Unless a module brings it.
    read_role_flags(&options);
    for (const Module* module : modules()) {
        if (module->read_flags) module->read_flags(&options);
    }
    options.snapshot_log_bytes = parse_size(FLAGS_snapshot_log_size).value();
    options.disk_reserve_bytes = parse_size(FLAGS_disk_reserve).value();
    options.chunk_bytes_max = parse_size(FLAGS_chunk_size).value();
    options.inline_bytes_max = parse_size(FLAGS_inline_size).value();
    options.volume_bytes = parse_size(FLAGS_volume_size).value();
    options.range_bytes_max = parse_size(FLAGS_range_size).value();
    options.range_rows_max = FLAGS_range_rows;
    options.vacuum_percent = FLAGS_vacuum_garbage;
    if (FLAGS_memory_limit != "auto") options.memory_limit_bytes = parse_size(FLAGS_memory_limit);
    options.state_cache_bytes = parse_size(FLAGS_state_cache);
    options.pages_state = FLAGS_state_cache != "all";
    options.reads_damaged_state = FLAGS_read_damaged_state;
    options.io_threads = io_threads_from(FLAGS_io_threads).value();
    options.spin_us = parse_duration_us(FLAGS_spin).value();
    options.repair_interval_us = parse_duration_us(FLAGS_repair_interval).value();
    return options;
}

std::string discovery_text(const NodeOptions& options) {
    if (options.single_node) return "none (single node)";
    if (!FLAGS_peers.empty()) return str_cat("static ", FLAGS_peers);
    if (!options.masters.empty()) return str_cat("master ", options.masters.front());
    std::string text(discovery_module().value);
    for (const std::string& endpoint : options.etcd_endpoints) str_append(&text, " ", endpoint);
    return text;
}

bool is_reached_from_elsewhere(std::string_view listen) {
    return !listen.empty() && !listen.starts_with("127.") && !listen.starts_with("localhost:") &&
           !listen.starts_with("[::1]:");
}

// In the log, and for whoever looks at stderr only.
int fail(Logger& logger, const std::string& reason) {
    logger.write(LogLevel::kError, SystemClock().wall_us(), "main", reason, {});
    logger.flush();
    std::fprintf(stderr, "sandstore node: %s\n", reason.c_str());
    return 1;
}

std::string read_peers(std::vector<pb::Member>* peers) {
    if (FLAGS_peers.empty()) return "";
    std::string error;
    std::optional<std::vector<pb::Member>> members = parse_peers(FLAGS_peers, &error);
    if (!members) return str_cat("bad value for ", flag_with_source("peers"), ": ", error);
    if (!set_zones(FLAGS_zones, &*members, &error))
        return str_cat("bad value for ", flag_with_source("zones"), ": ", error);
    if (!set_racks(FLAGS_racks, &*members, &error))
        return str_cat("bad value for ", flag_with_source("racks"), ": ", error);
    *peers = std::move(*members);
    return "";
}

std::string problem_of_parsed_flags(std::span<const std::string> running) {
    std::string problem = FLAGS_pool ? name_node_of_pool(running[1], &FLAGS_node_id, &FLAGS_data_dir) : "";
    std::vector<pb::Member> peers;
    if (problem.empty()) problem = read_peers(&peers);
    if (!problem.empty()) return problem;
    NodeOptions options = node_options(std::move(peers));
    options.insecure = FLAGS_insecure;
    const std::vector<std::string> problems = node_problems(options);
    return problems.empty() ? problem_after_options(options, running) : problems.front();
}

Environment variables_of_flags() {
    Environment variables;
    for (const auto& [flag, value] : flag_values()) {
        if (flag_source(flag) != "default" && !value.empty()) variables[variable_of_flag(flag)] = value;
    }
    return variables;
}

std::string problem_with_drives_flags() {
    if (FLAGS_drives.empty()) return FLAGS_metadata_drives.empty() ? "" : "--metadata-drives needs --drives";
    return node_drives_hooks().supervise == nullptr ? "--drives needs TLS=on; this build has off" : "";
}

// The child process of next_start.h. It takes the steps of a start that change nothing.
std::string problem_of_next_start(std::span<const std::string> all_arguments) {
    const auto arguments = all_arguments.subspan(kNextStartArguments);
    try {
        for (const auto& [name, value] : variables_of_settings_file(arguments, process_environment(), spec()))
            ::setenv(name.c_str(), value.c_str(), 1);
        const ParsedCommandLine parsed = parse_flags(arguments, process_environment(), spec());
        if (parsed.exit_code) return parsed.error;
        apply_variable_aliases(spec());
        if (std::string problem = problem_with_drives_flags(); !problem.empty()) return problem;
        if (!FLAGS_drives.empty())
            return node_drives_hooks().problem_of_next_start(variables_of_flags(), all_arguments);
        return problem_of_parsed_flags(all_arguments);
    } catch (const std::runtime_error& problem) {
        return problem.what();
    }
}

int run_with_parsed_flags(SettingsReload settings, StartCommand command) {
    ServiceNotifier notifier;
    notifier.limit_start();
    if (const std::string problem = FLAGS_pool ? claim_node_of_pool(&FLAGS_node_id, &FLAGS_data_dir) : "";
        !problem.empty())
        return usage_error(spec(), problem);
    const std::optional<NodeStart> start = describe_start(std::move(command));
    std::vector<pb::Member> peers;
    if (const std::string problem = read_peers(&peers); !problem.empty()) return usage_error(spec(), problem);
    NodeOptions options = node_options(std::move(peers));
    settings.fill_reloadable(&options);
    options.link_bytes_per_s = link_bytes_per_s(own_hosts(options), network_interfaces());
    options.insecure = FLAGS_insecure;
    options.open_to_all =
        options.identities != IdentityUse::kRequired && !FLAGS_insecure &&
        (is_reached_from_elsewhere(options.listen) || is_reached_from_elsewhere(options.etcd_api_listen) ||
         is_reached_from_elsewhere(options.search_listen));
    const std::vector<std::string> problems = node_problems(options);
    for (const std::string& problem : problems) usage_error(spec(), problem);
    if (!problems.empty()) return 2;
    if (!options.https) options.https = program_security();
    // Earlier releases started in any directory, and such a node must still start.
    if (const std::string refusal = refusal_of_minio_data(options.data_directory);
        !refusal.empty() && !exists(str_cat(options.data_directory, "/", kIdentityFile))) {
        std::fprintf(stderr, "sandstore node: %s\n", refusal.c_str());
        return 1;
    }

    Logger logger(settings.log_options());
    logger.write(LogLevel::kInfo, SystemClock().wall_us(), "main", "Starting",
                 {{"version", version_text()},
                  {"profile", build_profile()},
                  {"listen", FLAGS_listen},
                  {"http", FLAGS_http_listen},
                  {"data_dir", FLAGS_data_dir},
                  {"discovery", discovery_text(options)},
                  {"replicator", options.single_node ? "noop" : "raft"}});
    if (options.open_to_all) {
        logger.write(LogLevel::kWarning, SystemClock().wall_us(), "main",
                     "Authentication is not required: anyone who can connect to this node can read and change all data "
                     "(see docs/operations/authentication.md, or confirm with --insecure)",
                     {});
    }
    const std::string alias = http_address_alias(process_environment());
    if (!alias.empty() && !FLAGS_http_listen.ends_with(alias.substr(alias.rfind(':')))) {
        announce_http_address(alias, FLAGS_http_listen);
    }
    if (FLAGS_http_listen.ends_with(kDefaultHttpAlias)) announce_http_address(kDefaultHttpAlias, FLAGS_http_listen);
    open_memory_account(&options);
    Node node(std::move(options), logger, settings, notifier, start ? &*start : nullptr);
    if (const std::string problem = node.start(); !problem.empty()) return fail(logger, problem);
    if (const std::string reason = node.run(); !reason.empty()) return fail(logger, reason);
    logger.write(LogLevel::kInfo, SystemClock().wall_us(), "main", "Stopped", {});
    return 0;
}

}  // namespace

int node_command(int argc, char** argv) {
    Node::defer_reloads();
    const std::vector<std::string> arguments(argv + 1, argv + argc);
    if (is_next_start_child(arguments)) return std::fputs(problem_of_next_start(arguments).c_str(), stdout) < 0 ? 1 : 0;
    const Environment inherited = process_environment();
    for (const auto& [name, value] : variables_of_settings_file(arguments, inherited, spec()))
        ::setenv(name.c_str(), value.c_str(), 1);
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec());
    if (parsed.exit_code) return finish(parsed);
    apply_variable_aliases(spec());
    const auto parse_again = [&arguments](Environment environment) {
        for (const auto& [name, value] : variables_of_settings_file(arguments, environment, spec()))
            environment[name] = value;
        ParsedCommandLine again = parse_flags(arguments, environment, spec());
        if (!again.exit_code) apply_variable_aliases(environment);
        return again;
    };
    const StartCommand command{"node", arguments, inherited};
    if (const std::string problem = problem_with_drives_flags(); !problem.empty()) return usage_error(spec(), problem);
    if (FLAGS_drives.empty()) return run_with_parsed_flags({inherited, parse_again}, command);
    const Environment host = variables_of_flags();
    return node_drives_hooks().supervise(host, [&](const DeriveVariables& derive) {
        const ParsedCommandLine own = parse_flags(std::span<const std::string>(), derive(host), spec());
        if (own.exit_code) return finish(own);
        const auto parse_for_drive = [&](Environment environment) {
            ParsedCommandLine again = parse_again(std::move(environment));
            if (again.exit_code) return again;
            try {
                return parse_flags(std::span<const std::string>(), derive(variables_of_flags()), spec());
            } catch (const std::invalid_argument& why) {
                throw std::runtime_error(why.what());
            }
        };
        return run_with_parsed_flags({inherited, parse_for_drive}, command);
    });
}

NodeDrivesHooks& node_drives_hooks() {
    static NodeDrivesHooks hooks;
    return hooks;
}

std::string problem_of_next_run(const Environment& environment, std::span<const std::string> running) {
    const ParsedCommandLine parsed = parse_flags(std::span<const std::string>(), environment, spec());
    return parsed.exit_code ? parsed.error : problem_of_parsed_flags(running);
}

int run_node(const Environment& environment, StartCommand command) {
    Node::defer_reloads();
    const auto parse = [](const Environment& variables) {
        return parse_flags(std::span<const std::string>(), variables, spec());
    };
    const ParsedCommandLine parsed = parse(environment);
    for (const std::string& warning : parsed.warnings) std::fprintf(stderr, "%s\n", warning.c_str());
    return parsed.exit_code ? finish(parsed) : run_with_parsed_flags({environment, parse}, std::move(command));
}

}  // namespace sandstore
