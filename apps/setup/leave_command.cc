// sandstore leave: takes this machine out of its cluster, and erases the keys that `init` or `join` gave it.
//
// The keys go last, because they are needed to bring the node back if it turns out to hold a last replica.
#include <fcntl.h>
#include <gflags/gflags.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <thread>

#include "apps/common/files.h"
#include "apps/common/key_flags.h"
#include "apps/common/settings_file.h"
#include "apps/operator/cluster_operator.h"
#include "apps/operator/node_calls.h"
#include "apps/setup/node_installer.h"
#include "apps/setup/own_cluster.h"
#include "apps/setup/service_limits.h"
#include "apps/setup/setup_commands.h"
#include "apps/terminal/units.h"
#include "runtime/members.h"
#include "runtime/text.h"
#include "services/status/maintenance.h"
#include "services/status/status_json.h"

DECLARE_string(settings_file);
DEFINE_string(leave_timeout, "1h",
              "how long to wait for this node's data to move; unless it is given, it starts again whenever some has");
DEFINE_bool(leave_shrink, false, "declare that the smaller cluster is intended, as `cluster remove --shrink` does");
DEFINE_bool(leave_force, false, "erase the keys of a removed, cut-off or last member without moving its data");

namespace sandstore {
namespace {

constexpr std::string_view kPendingLeave = "leave.pending";  // The data is safe, and some keys may be gone.
constexpr uint64_t kLeaveContactUs = 10'000'000;
constexpr auto kLeavePause = std::chrono::milliseconds(500);

const FlagRule kLeaveTimeoutRule("leave_timeout", duration_between(100'000, 7 * 86'400'000'000));

void report_leaving(const std::string& text) {
    std::fprintf(stderr, "sandstore leave: %s\n", text.c_str());
}

bool has_drives_at_own_address(const pb::ClusterStatus& status, const NodeSettings& settings) {
    const std::string host = settings.get("node_id"), advertised = settings.get("advertise");
    const pb::RaftConfiguration& members = best_informed(status)->raft().configuration();
    const std::vector<std::string> nodes = nodes_of_host(members, host);
    const auto is_here = [&](const pb::NodeStatus& line) {
        return std::ranges::count(nodes, line.id()) > 0 &&
               line.address().starts_with(advertised.substr(0, advertised.rfind(':') + 1));
    };
    if (std::ranges::any_of(status.nodes(), is_here)) return true;
    if (nodes.empty() || std::ranges::count(members.removed(), settings.first_node(), &pb::RaftStorage::id) > 0)
        return false;
    throw std::runtime_error(str_cat("the host ", host, " is not at ", advertised,
                                     ". If it is this machine, first run ", "`sandstore cluster remove ", host, "`"));
}

// False also if a newer host has this one's name. That host must not be removed in its place.
bool is_this_host_a_member(const pb::ClusterStatus& status, const NodeSettings& settings) {
    const std::string id = settings.get("node_id");
    const pb::RaftConfiguration& members = best_informed(status)->raft().configuration();
    if (!settings.drives().empty()) return has_drives_at_own_address(status, settings);
    if (standing_of(members, id) == Standing::kNone) return false;
    const auto line = std::ranges::find(status.nodes(), id, &pb::NodeStatus::id);
    if (line == status.nodes().end() || line->address() == settings.get("advertise")) return true;
    if (std::ranges::count(members.removed(), id, &pb::RaftStorage::id) > 0) return false;
    throw std::runtime_error(str_cat("the member ", id, " is at ", line->address(), ", not at ",
                                     settings.get("advertise"), ". If that is this machine, first run `sandstore ",
                                     "cluster remove ", id, "`; otherwise use --force"));
}

// The removal may have been forced, so that this disk has the last replica of something.
void await_repairs_elsewhere(ClusterOperator* cluster, uint64_t timeout_us) {
    const auto end = std::chrono::steady_clock::now() + std::chrono::microseconds(timeout_us);
    std::string reported;
    while (true) {
        throw_if_problem(cluster->look_with_leader());
        const Verdict serves = cluster_serves(cluster->status());
        const std::string problem = serves.yes ? awaited_repairs(cluster->status()) : serves.why;
        if (problem.empty()) return;
        if (std::chrono::steady_clock::now() >= end)
            throw std::runtime_error(str_cat("the cluster may still need this node's data: ", problem,
                                             ". The keys were kept; --force erases them anyway"));
        if (std::exchange(reported, problem) != problem) report_leaving("waiting: " + problem);
        std::this_thread::sleep_for(kLeavePause);
    }
}

// Stopping a member without removing it can cost the others their majority, and without keys it cannot restart.
// --force exists for a host that gets no response, so only a response refuses it.
void refuse_if_serving_with_others(const NodeSettings& settings) {
    if (!exists(settings.get("tls_ca")) || !exists(settings.get("cluster_key_file"))) return;
    use_keys_of_node(settings);
    ClusterOperator cluster(servers_of_own_cluster(settings),
                            std::min(parse_duration_us(FLAGS_leave_timeout).value(), kLeaveContactUs), report_leaving);
    if (!cluster.look_with_leader().empty()) return;
    const std::string id = settings.get("node_id");
    const pb::ClusterStatus& status = cluster.status();
    const std::set<std::string> members = members_of(best_informed(status)->raft().configuration());
    const auto line = std::ranges::find(status.nodes(), id, &pb::NodeStatus::id);
    const size_t own_drives =
        settings.drives().empty() ? 0 : nodes_of_host(best_informed(status)->raft().configuration(), id).size();
    const bool is_at_this_address = line != status.nodes().end() && line->address() == settings.get("advertise");
    if ((members.size() > 1 && members.contains(id) && is_at_this_address) ||
        (own_drives != 0 && own_drives < members.size()))
        throw std::runtime_error(str_cat(id, " is still a member, which the others may need. Nothing was changed. ",
                                         "Omit --force, or first run `sandstore cluster remove ", id, " --force`"));
}

void hand_over_data(const NodeSettings& settings) {
    use_keys_of_node(settings);
    const std::vector<std::string> servers = servers_of_own_cluster(settings);
    const uint64_t timeout_us = parse_duration_us(FLAGS_leave_timeout).value();
    ClusterOperator contact(servers, std::min(timeout_us, kLeaveContactUs), report_leaving);
    if (const std::string problem = contact.look_with_leader(); !problem.empty()) {
        const char* remedy = contact.was_denied()
                                 ? "If this member has missed a key rotation, first run `sandstore join --refresh-keys`"
                                 : "Start the nodes that are down";
        throw std::runtime_error(str_cat(problem, ". Nothing was changed. ", remedy, ". Use --force only if this ",
                                         "node was removed and the cluster's keys were replaced"));
    }
    ClusterOperator cluster(servers, timeout_us, report_leaving);
    if (!is_this_host_a_member(contact.status(), settings)) return await_repairs_elsewhere(&cluster, timeout_us);
    if (flag_source("timeout") == "default") cluster.wait_while_progressing();
    cluster.set_departure_options({.shrink = FLAGS_leave_shrink});
    // A host that has gained its drives later has the name of its first node, which the name then stands for.
    const std::string id = settings.get("node_id");
    const pb::RaftConfiguration& members = best_informed(contact.status())->raft().configuration();
    const size_t own_nodes = settings.drives().empty() ? 0 : nodes_of_host(members, id).size();
    const bool has_two_steps = own_nodes > 1 && members_of(members).contains(id);
    if (has_two_steps && own_nodes == members_of(members).size())
        throw std::runtime_error(str_cat(id, " is the only host; nothing was changed"));
    std::string problem = cluster.remove_node_or_host(id, false);
    if (problem.empty() && has_two_steps) problem = cluster.remove_node_or_host(id, false);
    if (!problem.empty())
        str_append(&problem, " (a removal is forced with `sandstore cluster remove ", settings.get("node_id"),
                   "`, not with `leave`)");
    throw_if_problem(problem);
}

// The content stays if the file has another name, which may be somebody's only copy.
void erase_key_file(const std::filesystem::path& path) {
    const FileDescriptor file(::open(path.c_str(), O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
    struct stat facts {};
    if (file.open() && ::fstat(file.number(), &facts) == 0 && S_ISREG(facts.st_mode) && facts.st_nlink == 1) {
        const std::string zeros(std::min(static_cast<size_t>(facts.st_size), kKeyInputBytesMax), '\0');
        if (write_all(file.number(), zeros) != 0 || ::fsync(file.number()) != 0)
            report_leaving(str_cat("warning: cannot overwrite ", path.string(), " before deleting it"));
    }
    std::filesystem::remove(path);
}

void erase_keys(NodeInstaller* installer) {
    const NodeSettings& settings = installer->settings();
    const std::string own_directory = std::filesystem::canonical(installer->path_of(""));
    std::vector<std::string> paths = {installer->path_of("root.secret")};
    for (const char* flag : {"cluster_key_file", "tls_ca_key_file", "tls_key", "tls_cert", "tls_ca", "members_file"})
        paths.push_back(settings.get(flag));
    for (const std::string& path : paths) {
        if (path.empty()) continue;
        // A file elsewhere may be shared with other machines.
        const std::filesystem::path target = behind_link(path);
        if (is_within_directory(std::filesystem::weakly_canonical(target.parent_path()), own_directory)) {
            erase_key_file(target);
            std::filesystem::remove(path);
        }
    }
    for (const char* flag :
         {"cluster_key_file", "tls_ca_key_file", "tls_key", "root_secret_key_file", "encryption_key_file"}) {
        if (exists(settings.get(flag)))
            std::printf("Kept %s, which you provided. Erase it if nothing else needs it.\n",
                        settings.get(flag).c_str());
    }
    if (!settings.get("root_secret_key").empty() || !settings.get("encryption_key").empty())
        std::printf("The files %s.* contain secrets that you provided. Erase them too.\n", settings.path().c_str());
    if (!exists(settings.path())) throw_if_problem(replace_file(settings.path(), "", 0600));
    std::filesystem::rename(settings.path(), settings.path() + ".left");
}

void leave_cluster(const std::vector<std::string>& /*arguments*/) {
    const std::string path = FLAGS_settings_file.empty() ? default_settings_path() : FLAGS_settings_file;
    if (NodeSettings found(path); !found.is_complete() && !found.recover_from_key_files()) {
        if (!exists(path + ".left"))
            throw std::runtime_error(str_cat(path, " is not from `sandstore init` or `join`; remove other nodes with ",
                                             "`sandstore cluster remove NODE`"));
        std::puts("This machine has already left its cluster. Nothing was changed.");
        return;
    }
    NodeInstaller installer;
    if (!installer.settings().is_complete()) installer.settings().recover_from_key_files();
    const NodeSettings& settings = installer.settings();
    const std::string pending = installer.path_of(kPendingLeave);
    // The mark holds the node's certificate, so that a leftover one says nothing about a later membership.
    std::string ignored;
    const std::string certificate = read_settings_text(settings.get("tls_cert"), &ignored).value_or("");
    const bool resumes = exists(pending) && (certificate.find("CERTIFICATE") == std::string::npos ||
                                             read_settings_text(pending, &ignored) == certificate);
    if (!resumes && FLAGS_leave_force) refuse_if_serving_with_others(settings);
    if (!resumes && !FLAGS_leave_force) hand_over_data(settings);
    const bool is_stopped = installer.control_service({"disable", "--now"});
    throw_if_problem(replace_file(pending, certificate, 0644));
    erase_keys(&installer);
    std::filesystem::remove(pending);
    const std::string cluster = settings.get("cluster_id");
    std::printf("Erased this machine's keys for the cluster%s%s. %s\n", cluster.empty() ? "" : " ", cluster.c_str(),
                is_stopped ? "The service is stopped and disabled." : "Stop the node if it is still running.");
    std::printf("%s and any chunk directories still hold data; wipe them before you give the disks away.\n",
                settings.get(settings.drives().empty() ? "data_dir" : "drives").c_str());
    std::puts("Mounts that use these keys store their data and unmount within seconds.");
    if (is_stopped && exists("/etc/systemd/system/timers.target.wants/sandstore-backup.timer"))
        std::puts("This machine ran the scheduled backups. Move sandstore-backup.timer to another node.");
    if (FLAGS_leave_force)
        std::printf("If this node is still a member, run `sandstore cluster remove %s` on another.\n",
                    settings.get("node_id").c_str());
}

}  // namespace

int leave_command(int argc, char** argv) {
    const CommandSpec spec = {
        .name = "leave",
        .summary = "Move this machine's data to the other nodes, remove it from the cluster and erase its keys.",
        .usage = "sandstore leave [flags]",
        .groups = {{"Options", {"shrink=leave_shrink", "timeout=leave_timeout", "force=leave_force", "settings_file"}}},
        .notes = "It also stops and disables the service. Run it again to resume. It does not wipe the data directory.",
        .command_line_only = {"shrink", "timeout", "force"},
    };
    return run_setup_command(spec, argc, argv, leave_cluster);
}

}  // namespace sandstore
